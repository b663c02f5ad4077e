#include "server/search/aggregate/stage.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/search/aggregate/sorter.h"
#include "server/search/rows/encoding.h"

namespace redraft::search::aggregate {
namespace {

class ComputeStage final : public Stage {
 public:
  ComputeStage(const Compute& step, Stage& next, Budget& budget) : step_(step), next_(next), budget_(budget) {}

  void push(Row row) override {
    if (step_.run(row, budget_) && budget_.ok()) next_.push(std::move(row));
  }

 private:
  const Compute& step_;
  Stage& next_;
  Budget& budget_;
};

class LimitStage final : public Stage {
 public:
  LimitStage(Limit limit, Stage& next) : limit_(limit), next_(next) {}

  void push(Row row) override {
    const std::uint64_t position = rows_++;
    if (position >= limit_.begin && position < limit_.end) next_.push(std::move(row));
  }

 private:
  Limit limit_;
  Stage& next_;
  std::uint64_t rows_ = 0;
};

class CountStage final : public Stage {
 public:
  CountStage(std::uint64_t& total, Stage& next) : total_(total), next_(next) {}

  void push(Row row) override {
    ++rows_;
    next_.push(std::move(row));
  }

  bool drain() override {
    total_ = rows_;
    return false;
  }

 private:
  std::uint64_t& total_;
  Stage& next_;
  std::uint64_t rows_ = 0;
};

Row decode_held_row(std::string_view payload, Budget& budget) {
  Row row = RowDecoder(payload).row();
  budget.charge(2 + row.size(), payload.size());
  return row;
}

class SortStage final : public Stage {
 public:
  SortStage(const Sort& step, Stage& next, Budget& budget)
      : step_(step), next_(next), budget_(budget), sorter_(budget) {}

  void push(Row row) override {
    std::string key = step_.key_of(row);
    append_position(key, sorter_.size());
    RowEncoder payload;
    payload.row(row);
    sorter_.add({key, payload.take()});
  }

  bool drain() override {
    const std::optional<Sorter::Record> record = sorter_.next();
    if (!record) {
      sorter_.clear();
      return false;
    }
    next_.push(decode_held_row(record->payload, budget_));
    return true;
  }

 private:
  const Sort& step_;
  Stage& next_;
  Budget& budget_;
  Sorter sorter_;
};

// Sorts the rows by their group, and then reduces one group at a time. A held row has the group's properties, followed
// by the slots that the reducers read.
class GroupStage final : public Stage {
 public:
  GroupStage(const Group& step, Stage& next, Budget& budget)
      : step_(step), next_(next), budget_(budget), sorter_(budget) {
    for (const Reduce& reduce : step.reducers) {
      reducers_.push_back({make_reducer(reduce, budget), hold(reduce.slot), hold(reduce.by_slot)});
    }
  }

  // A row whose property is an array joins one group for each item. A missing property or an empty array counts as
  // null, whose group comes last.
  void push(Row row) override {
    std::vector<std::size_t> choices(step_.slots.size());
    do {
      std::string key;
      RowEncoder payload;
      payload.count(step_.slots.size() + inputs_.size());
      for (std::size_t i = 0; i < choices.size(); ++i) {
        const Value& value = row.at(step_.slots[i]);
        const Value& chosen = !value.is_array() ? value : value.array().empty() ? none_ : value.array()[choices[i]];
        append_sort_key(key, chosen.is_null() ? none_ : chosen);
        chosen.is_missing() ? payload.value(Value(nullptr)) : payload.value(chosen);
      }
      for (const std::size_t slot : inputs_) payload.value(row.at(slot));
      append_position(key, sorter_.size());
      if (!budget_.charge_row(4 + choices.size() + inputs_.size(), key.size() + payload.size())) return;
      sorter_.add({key, payload.take()});
    } while (choose_next(row, choices));
  }

  bool drain() override {
    if (!record_) record_ = sorter_.next();
    if (group_key_ && (!record_ || group_key_of(*record_) != *group_key_)) {
      finish_group();
    } else if (record_) {
      reduce(*std::exchange(record_, std::nullopt));
    } else {
      sorter_.clear();
      return false;
    }
    return true;
  }

 private:
  struct Running {
    std::unique_ptr<Reducer> reducer;
    std::optional<std::size_t> value;  // positions in a held row
    std::optional<std::size_t> by;
  };

  static std::string_view group_key_of(const Sorter::Record& record) {
    return record.key.substr(0, record.key.size() - kPositionSize);
  }

  std::optional<std::size_t> hold(std::optional<std::size_t> slot) {
    if (!slot) return std::nullopt;
    const auto position = static_cast<std::size_t>(std::ranges::find(inputs_, *slot) - inputs_.begin());
    if (position == inputs_.size()) inputs_.push_back(*slot);
    return step_.slots.size() + position;
  }

  // Advances to the next combination of array items, and returns false after the last one.
  bool choose_next(const Row& row, std::vector<std::size_t>& choices) const {
    for (std::size_t i = 0; i < choices.size(); ++i) {
      const Value& value = row[step_.slots[i]];
      if (value.is_array() && ++choices[i] < value.array().size()) return true;
      choices[i] = 0;
    }
    return false;
  }

  void reduce(const Sorter::Record& record) {
    Row row = decode_held_row(record.payload, budget_);
    for (const Running& running : reducers_) {
      const Value& value = running.value ? row.at(*running.value) : none_;
      const Value& by = running.by ? row.at(*running.by) : none_;
      if (!budget_.charge_row(0, value.memory() + by.memory())) return;
      running.reducer->add(value, by);
    }
    if (group_key_) return;
    group_key_ = group_key_of(record);
    result_ = std::move(row);
    result_.resize(step_.slots.size());
    result_bytes_ = memory_of(result_);
  }

  void finish_group() {
    const std::size_t finished = result_.size() - step_.slots.size();
    if (finished == reducers_.size()) {
      group_key_.reset();
      next_.push(std::exchange(result_, {}));
    } else if (std::optional<Value> value = reducers_[finished].reducer->finish()) {
      budget_.check_row_size(result_bytes_ += value->memory());
      result_.push_back(*std::move(value));
    }
  }

  const Group& step_;
  Stage& next_;
  Budget& budget_;
  const Value none_;
  std::vector<std::size_t> inputs_;  // the distinct slots that the reducers read
  std::vector<Running> reducers_;
  Sorter sorter_;
  std::optional<Sorter::Record> record_;       // taken from the sorter, and not yet reduced
  std::optional<std::string_view> group_key_;  // of the group that the reducers are working on
  Row result_;
  std::size_t result_bytes_ = 0;
};

}  // namespace

std::unique_ptr<Stage> make_stage(const Step& step, Stage& next, Budget& budget, std::uint64_t& total) {
  if (const auto* compute = std::get_if<Compute>(&step)) return std::make_unique<ComputeStage>(*compute, next, budget);
  if (const auto* sort = std::get_if<Sort>(&step)) return std::make_unique<SortStage>(*sort, next, budget);
  if (const auto* group = std::get_if<Group>(&step)) return std::make_unique<GroupStage>(*group, next, budget);
  if (const auto* limit = std::get_if<Limit>(&step)) return std::make_unique<LimitStage>(*limit, next);
  return std::make_unique<CountStage>(total, next);
}

}  // namespace redraft::search::aggregate
