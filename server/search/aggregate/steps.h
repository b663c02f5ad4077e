#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "server/search/aggregate/budget.h"
#include "server/search/aggregate/expression.h"
#include "server/search/aggregate/reducer.h"
#include "server/search/aggregate/sort_key.h"
#include "server/search/rows/value.h"

// The steps of a pipeline. Names are resolved when the command is parsed, so steps refer to positions in a row (slots).
namespace redraft::search::aggregate {

// APPLY if there is a target slot, and FILTER otherwise.
struct Compute {
  Expression expression;
  std::optional<std::size_t> target;

  // Returns false if the row is filtered out.
  [[nodiscard]] bool run(Row& row, Budget& budget) const {
    Value value = expression.evaluate(row, budget);
    if (!target) return is_true(value);
    if (row.size() <= *target) row.resize(*target + 1);
    row[*target] = std::move(value);
    return true;
  }
};

// Rows that compare equal keep their order.
struct Sort {
  struct By {
    std::size_t slot;
    bool ascending;
  };
  std::vector<By> columns;

  [[nodiscard]] std::string key_of(const Row& row) const {
    std::string key;
    for (const By& by : columns) append_sort_key(key, row.at(by.slot), by.ascending);
    return key;
  }
};

// Keeps the rows at the positions from `begin` up to but not including `end`.
struct Limit {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
  bool is_default = false;  // the command gives no count
};

// Produces one row for each group, in ascending order of the properties: the properties, and then the reducers'
// results.
struct Group {
  std::vector<std::size_t> slots;
  std::vector<Reduce> reducers;
};

// Marks the place where the rows are counted for the reply's total.
struct Count {};

using Step = std::variant<Compute, Sort, Limit, Group, Count>;

}  // namespace redraft::search::aggregate
