#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "server/search/aggregate/budget.h"
#include "server/search/rows/value.h"

namespace redraft::search::aggregate {

using Operands = std::span<const Value>;

// A function or an operator of the expression language. It returns a missing value for operands that it refuses, which
// fails the expression. Its caller charges for reading the operands, and the function charges for any work beyond that.
struct Function {
  using Call = Value (*)(Operands operands, Budget& budget);

  std::string_view name;
  std::size_t operands_min;
  std::size_t operands_max;
  Call call;
  // Replaces `call` in `Expression::holds_by_legacy_rules`, where a missing result and null are the same. The results
  // and the steps that it charges decide replicated state, and must not change.
  Call legacy_call = call;
};

// `name` is a name in lower case or an operator. Unary minus is "u-". Returns nullptr if there is no such function.
[[nodiscard]] const Function* find_function(std::string_view name);

// The families that `find_function` searches besides the operators and the numeric functions.
[[nodiscard]] std::span<const Function> string_functions();
[[nodiscard]] std::span<const Function> time_functions();

// Returns false for a missing value, null, 0, and an empty string or array.
[[nodiscard]] bool is_true(const Value& value);

}  // namespace redraft::search::aggregate
