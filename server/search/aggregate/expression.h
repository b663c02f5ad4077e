#pragma once

#include <cstddef>
#include <functional>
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

  [[nodiscard]] static Result<Expression> parse(std::string_view text, const Resolver& resolve);

  // `row` must have every position that the resolver returned. The result is meaningless if the budget has failed.
  [[nodiscard]] Value evaluate(const Row& row, Budget& budget) const;

  // Returns true if the expression is true by the rules of Redis. There, a comparison with a missing value is false,
  // and a missing or unsuitable operand of any other function fails the whole expression, unless it is never evaluated.
  [[nodiscard]] bool holds_in_redis(const Row& row, Budget& budget) const;

  // `name` is that of a function or an operator.
  [[nodiscard]] bool calls(std::string_view name) const;
  // Makes the expression call `function`, which must outlive it, in place of the function with the same name.
  void replace(const Function& function);

 private:
  class Parser;
  struct Property {
    std::size_t slot;
  };
  struct Call {
    const Function* function;
    std::size_t operands;
  };

  std::vector<std::variant<Value, Property, Call>> program_;
};

}  // namespace redraft::search::aggregate
