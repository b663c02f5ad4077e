#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/result.h"
#include "server/search/aggregate/budget.h"
#include "server/search/aggregate/functions.h"
#include "server/search/rows/value.h"

namespace redraft::search::aggregate {

// An expression of APPLY or a FILTER, compiled to postfix order so that evaluation does not recurse.
class Expression {
 public:
  // Returns the position in a row of the property with this name.
  using Resolver = std::function<Result<std::size_t>(std::string_view name)>;

  // In the legacy grammar, `!` binds more tightly than all operators except `^`, and `-2 ^ 2` is negative.
  enum class Grammar : bool { kRedis, kLegacy };

  [[nodiscard]] static Result<Expression> parse(std::string_view text, const Resolver& resolve,
                                                Grammar grammar = Grammar::kRedis);

  // In the next three functions, `row` must have every position that the resolver returned, and the result is
  // meaningless if the budget has failed.

  // Fails the budget if the result depends on a missing property, or on an operand that its function refuses.
  [[nodiscard]] Value evaluate(const Row& row, Budget& budget) const;
  // Evaluates the FILTER of an index, in which a missing property is false, and so is a comparison with it. Returns
  // nothing for any other failure.
  [[nodiscard]] std::optional<bool> holds_for_key(const Row& row, Budget& budget) const;
  // Evaluates that FILTER as feature level 3 does: a function returns null where it would fail.
  [[nodiscard]] bool holds_by_legacy_rules(const Row& row, Budget& budget) const;

  // `name` is that of a function or an operator.
  [[nodiscard]] bool calls(std::string_view name) const;

 private:
  class Parser;
  struct Property {
    std::size_t slot;
    std::string name;
  };
  struct Call {
    const Function* function;
    std::size_t operands;
  };

  using Instruction = std::variant<Value, Property, Call>;

  // Returns a missing value if the evaluation fails, and sets `cause` to the instruction that is to blame.
  [[nodiscard]] Value run(const Row& row, Budget& budget, bool for_key, const Instruction*& cause) const;
  [[nodiscard]] static Value load(const Instruction& instruction, const Row& row);

  std::vector<Instruction> program_;
};

}  // namespace redraft::search::aggregate
