#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string_view>

#include "base/result.h"
#include "server/json/budget.h"
#include "server/regex/legacy.h"
#include "server/regex/matcher.h"

namespace redraft::json {

// A regular expression of the `=~` operator, in RE2's syntax. A write may depend on it, so it refuses what would need
// the tables of some version of Unicode: Unicode classes, and ignoring the case of uncommon letters. Both engines
// accept the same patterns for the same steps. It is immutable and cheap to copy.
class Pattern {
 public:
  static constexpr std::size_t kWeightMax = 10'000;  // characters and operators, with counted repetitions written out

  // The error has the code kUnsupported if the pattern is refused although it may be well-formed.
  [[nodiscard]] static Result<Pattern> compile(std::string_view text, Budget& budget,
                                               regex::Engine engine = regex::Engine::kMatcher);

 private:
  friend class PatternSearch;

  std::shared_ptr<const regex::Program> program_;
  std::shared_ptr<const regex::LegacyRegex> legacy_;  // instead of the program
  std::size_t weight_ = 0;
};

// Searches the strings of one evaluation of a path for a pattern. `budget` must outlive it.
class PatternSearch {
 public:
  PatternSearch(Pattern pattern, Budget& budget);

  // The result is false if the budget is exhausted.
  [[nodiscard]] bool occurs_in(std::string_view text);

 private:
  Pattern pattern_;
  Budget& budget_;
  std::optional<regex::Matcher> matcher_;
};

}  // namespace redraft::json
