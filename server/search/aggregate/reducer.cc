#include "server/search/aggregate/reducer.h"

#include <algorithm>
#include <cmath>
#include <span>
#include <string>
#include <utility>

#include "base/random.h"
#include "server/search/aggregate/sort_key.h"
#include "server/search/aggregate/sorter.h"
#include "server/search/rows/encoding.h"

namespace redraft::search::aggregate {
namespace {

using Kind = Reduce::Kind;

// COUNT, SUM, AVG and STDDEV. All except COUNT ignore values that are not numbers.
class Statistics final : public Reducer {
 public:
  explicit Statistics(Kind kind) : kind_(kind) {}

  void add(const Value& value, const Value&) override {
    const std::optional<double> number = kind_ == Kind::kCount ? 1.0 : value.to_number();
    if (!number) return;
    totals_.count += 1;
    totals_.sum += *number;
    const double deviation = *number - totals_.mean;  // Welford's method, which avoids cancellation
    totals_.mean += deviation / totals_.count;
    totals_.squared_deviations += deviation * (*number - totals_.mean);
  }

  std::optional<Value> finish() override {
    const Totals totals = std::exchange(totals_, {});
    if (kind_ == Kind::kAverage) return Value(totals.sum / totals.count);
    if (kind_ != Kind::kDeviation) return Value(totals.sum);
    return Value(totals.count < 2 ? 0 : std::sqrt(totals.squared_deviations / (totals.count - 1)));
  }

 private:
  struct Totals {
    double count = 0;
    double sum = 0;
    double mean = 0;
    double squared_deviations = 0;
  };

  Kind kind_;
  Totals totals_;
};

// Replaces a value that a reducer keeps. Each of many reducers may keep a copy of the same long string.
Value replace_kept(Value& kept, Value value, Budget& budget) {
  budget.release(kept.memory() - sizeof(Value));
  budget.hold(value.memory() - sizeof(Value));
  return std::exchange(kept, std::move(value));
}

// MIN and MAX of the numbers, or of the other values if there is no number.
class Extreme final : public Reducer {
 public:
  Extreme(bool smallest, Budget& budget) : smallest_(smallest), budget_(budget) {}

  void add(const Value& value, const Value&) override {
    const std::optional<double> number = value.to_number();
    if (!number) {
      if (compare_for_sort(value, other_, smallest_) < 0) replace_kept(other_, value, budget_);
    } else if (!std::isnan(*number) && compare_for_sort(Value(*number), number_, smallest_) < 0) {
      number_ = Value(*number);
    }
  }

  std::optional<Value> finish() override {
    Value other = replace_kept(other_, {}, budget_);
    return number_.is_null() ? std::move(other) : std::exchange(number_, {});
  }

 private:
  bool smallest_;
  Budget& budget_;
  Value number_;
  Value other_;
};

class FirstValue final : public Reducer {
 public:
  FirstValue(bool ascending, Budget& budget) : ascending_(ascending), budget_(budget) {}

  void add(const Value& value, const Value& by) override {
    if (has_first_ && compare_for_sort(by, by_, ascending_) >= 0) return;
    has_first_ = true;
    replace_kept(first_, value, budget_);
    replace_kept(by_, by, budget_);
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

// COUNT_DISTINCT, QUANTILE, TOLIST and RANDOM_SAMPLE, which sort the group's values. They ignore null.
class Sorting final : public Reducer {
 public:
  Sorting(const Reduce& reduce, Budget& budget) : reduce_(reduce), budget_(budget), sorter_(budget) {}

  void add(const Value& value, const Value&) override {
    if (reduce_.kind == Kind::kQuantile) {
      if (const std::optional<double> number = value.to_number()) keep(Value(*number));
    } else if (value.is_array() && reduce_.kind != Kind::kCountDistinct) {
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
      if (!record) return reset(Value());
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
    if (value.is_null()) return;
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
      return std::make_unique<Statistics>(reduce.kind);
    case Kind::kMin:
    case Kind::kMax:
      return std::make_unique<Extreme>(reduce.kind == Kind::kMin, budget);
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
