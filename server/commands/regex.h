#pragma once

#include <cstddef>
#include <memory>
#include <string_view>

#include "base/result.h"
#include "server/commands/context.h"
#include "server/regex/legacy.h"
#include "server/regex/matcher.h"

namespace redraft::commands {

// A read changes nothing, so it gets the right result at every feature level.
[[nodiscard]] inline regex::Engine regex_engine(const Context& context) {
  return context.applying && !context.has(Feature::kOwnRegex) ? regex::Engine::kLegacy : regex::Engine::kMatcher;
}

// A regular expression in the syntax of ARGREP (regex_syntax.h), for one command. It matches bytes.
class Regex {
 public:
  struct Options {
    regex::Engine engine = regex::Engine::kMatcher;
    bool ignore_case = false;
    std::size_t size_max = 0;
    std::size_t cache_bytes = 0;
  };

  // Fails if the expression is malformed or too large. The message is Redis's, without the error code.
  [[nodiscard]] static Result<Regex> compile(std::string_view pattern, const Options& options,
                                             regex::Matcher::Spend spend);

  // Returns whether any part of `text` matches. The result is false if `spend` has stopped the search.
  [[nodiscard]] bool occurs_in(std::string_view text);
  // The number of byte ranges and operators, with counted repetitions written out.
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  Regex() = default;

  std::size_t size_ = 0;
  std::unique_ptr<const regex::Program> program_;
  std::unique_ptr<regex::Matcher> matcher_;
  // These two replace the matcher for Engine::kLegacy.
  std::shared_ptr<const regex::LegacyRegex> legacy_;
  regex::Matcher::Spend spend_;
};

}  // namespace redraft::commands
