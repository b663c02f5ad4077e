#include "server/search/aggregate/reducer.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <string>
#include <utility>

#include "base/random.h"
#include "server/search/aggregate/sort_key.h"
#include "server/search/aggregate/sorter.h"
#include "server/search/rows/encoding.h"

namespace redraft::search::aggregate {
namespace {

using Kind = Reduce::Kind;

// COUNT, SUM, AVG, STDDEV, MIN and MAX. All except COUNT ignore values that are not numbers, and STDDEV looks into
// arrays.
class Statistics final : public Reducer {
 public:
  Statistics(Kind kind, Budget& budget) : kind_(kind), budget_(budget) {}

  void add(const Value& value, const Value&) override {
    if (kind_ == Kind::kCount) return add_number(1);
    if (kind_ != Kind::kDeviation || !value.is_array()) return add_number(value.to_number());
    budget_.charge_row(value.array().size());
    for (const Value& item : value.array()) add_number(item.to_number());
  }

  std::optional<Value> finish() override {
    const Totals totals = std::exchange(totals_, {});
    if (kind_ == Kind::kMin) return Value(totals.min);
    if (kind_ == Kind::kMax) return Value(totals.max);
    if (kind_ == Kind::kAverage) return Value(totals.sum / totals.count);
    if (kind_ != Kind::kDeviation) return Value(totals.count == 0 ? std::nan("") : totals.sum);
    return Value(totals.count < 2 ? 0 : std::sqrt(totals.squared_deviations / (totals.count - 1)));
  }

 private:
  struct Totals {
    double count = 0;
    double sum = 0;
    double mean = 0;
    double squared_deviations = 0;
    double min = std::numeric_limits<double>::infinity();
    double max = -std::numeric_limits<double>::infinity();
  };

  void add_number(std::optional<double> number) {
    if (!number) return;
    totals_.count += 1;
    totals_.sum += *number;
    const double deviation = *number - totals_.mean;  // Welford's method, which avoids cancellation
    totals_.mean += deviation / totals_.count;
    totals_.squared_deviations += deviation * (*number - totals_.mean);
    totals_.min = std::min(totals_.min, *number);
    totals_.max = std::max(totals_.max, *number);
  }

  Kind kind_;
  Budget& budget_;
  Totals totals_;
};

// Replaces a value that a reducer keeps. Each of many reducers may keep a copy of the same long string.
Value replace_kept(Value& kept, Value value, Budget& budget) {
  budget.release(kept.memory() - sizeof(Value));
  budget.hold(value.memory() - sizeof(Value));
  return std::exchange(kept, std::move(value));
}

// Rows whose BY value is missing or null come last in both directions.
class FirstValue final : public Reducer {
 public:
  FirstValue(bool ascending, Budget& budget) : ascending_(ascending), budget_(budget) {}

  void add(const Value& value, const Value& by) override {
    if (has_first_ && (by.is_null() || compare_for_sort(by, by_, ascending_) >= 0)) return;
    has_first_ = true;
    replace_kept(first_, value.is_missing() ? Value(nullptr) : value, budget_);
    replace_kept(by_, by.is_null() ? Value() : by, budget_);
  }

  std::optional<Value> finish() override {
    has_first_ = false;
    replace_kept(by_, {}, budget_);
    return replace_kept(first_, {}, budget_);
  }

 private:
  bool ascending_;
  Budget& budget_;
  bool has_first_ = false;
  Value first_;
  Value by_;
};

// COUNT_DISTINCT, QUANTILE, TOLIST and RANDOM_SAMPLE, which sort the group's values. They ignore missing
// values, and only the last two keep null.
class Sorting final : public Reducer {
 public:
  Sorting(const Reduce& reduce, Budget& budget) : reduce_(reduce), budget_(budget), sorter_(budget) {}

  void add(const Value& value, const Value&) override {
    if (value.is_array() && reduce_.kind != Kind::kCountDistinct) {
      for (const Value& item : value.array()) {
        if (budget_.charge_row(4, item.memory())) keep(item);
      }
    } else {
      keep(value);
    }
  }

  std::optional<Value> finish() override {
    const std::optional<Sorter::Record> record = sorter_.next();
    if (reduce_.kind == Kind::kQuantile) {
      if (!record) return reset(Value(std::nan("")));
      const double rank = std::ceil(reduce_.parameter * static_cast<double>(sorter_.size()));
      if (++count_ >= rank) return reset(RowDecoder(record->payload).value());
      return std::nullopt;
    }
    if (!record || (reduce_.kind == Kind::kSample && count_ >= reduce_.parameter)) {
      return reset(reduce_.kind == Kind::kCountDistinct ? Value(count_) : Value(std::exchange(items_, {})));
    }
    if (std::exchange(previous_key_, record->key) == record->key) return std::nullopt;
    ++count_;
    if (reduce_.kind != Kind::kCountDistinct) {
      const std::size_t bytes = items_.emplace_back(RowDecoder(record->payload).value()).memory();
      budget_.charge(1, bytes);
      budget_.hold(bytes);
      budget_.check_row_size(item_bytes_ += bytes);
    }
    return std::nullopt;
  }

 private:
  void keep(const Value& value) {
    if (reduce_.kind == Kind::kQuantile) {
      if (const std::optional<double> number = value.to_number()) add_to_sorter(Value(*number));
    } else if (reduce_.kind == Kind::kCountDistinct ? value.has_content() : !value.is_missing()) {
      add_to_sorter(value);
    }
  }

  void add_to_sorter(const Value& value) {
    std::string key;
    if (reduce_.kind == Kind::kSample) {
      append_position(key, mix(sorter_.size() + 1));  // a fixed shuffle, so that all nodes draw the same sample
    } else {
      append_sort_key(key, value);
    }
    RowEncoder payload;
    if (reduce_.kind != Kind::kCountDistinct) payload.value(value);
    sorter_.add({key, payload.take()});
  }

  Value reset(Value result) {
    sorter_.clear();
    previous_key_ = {};
    count_ = 0;
    budget_.release(std::exchange(item_bytes_, 0));
    return result;
  }

  const Reduce& reduce_;
  Budget& budget_;
  Sorter sorter_;
  std::string_view previous_key_;
  double count_ = 0;
  Value::Array items_;
  std::size_t item_bytes_ = 0;
};

}  // namespace

std::unique_ptr<Reducer> make_reducer(const Reduce& reduce, Budget& budget) {
  switch (reduce.kind) {
    case Kind::kCount:
    case Kind::kSum:
    case Kind::kAverage:
    case Kind::kDeviation:
    case Kind::kMin:
    case Kind::kMax:
      return std::make_unique<Statistics>(reduce.kind, budget);
    case Kind::kFirstValue:
      return std::make_unique<FirstValue>(reduce.ascending, budget);
    case Kind::kCountDistinct:
    case Kind::kQuantile:
    case Kind::kToList:
    case Kind::kSample:
      break;
  }
  return std::make_unique<Sorting>(reduce, budget);
}

}  // namespace redraft::search::aggregate
