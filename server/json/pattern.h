#pragma once

#include <cstddef>
#include <memory>
#include <string_view>

#include "base/result.h"
#include "server/json/budget.h"

namespace re2 {
class RE2;
}

namespace redraft::json {

// A regular expression of the `=~` operator, in RE2's syntax. A write may depend on it, so it refuses what versions of
// RE2 treat differently: Unicode classes, and ignoring the case of letters whose case pairs Unicode may extend.
class Pattern {
 public:
  static constexpr std::size_t kWeightMax = 10'000;  // characters and operators, with counted repetitions written out

  [[nodiscard]] static Result<Pattern> compile(std::string_view text, Budget& budget);
  // Returns whether the pattern occurs in the text. It exhausts the budget instead if the match could take too long.
  [[nodiscard]] bool occurs_in(std::string_view text, Budget& budget) const;

 private:
  std::shared_ptr<const re2::RE2> compiled_;
  std::size_t weight_ = 0;
};

}  // namespace redraft::json
