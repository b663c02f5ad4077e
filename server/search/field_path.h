#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/result.h"
#include "server/json/path.h"

namespace redraft::search {

// Parses a path of a definition or a query. One command can have thousands of paths, and parsing does not yield, so
// each gets a small budget: about 6,000 bytes, or a regular expression of 200 characters with repetitions written out.
[[nodiscard]] inline Result<json::Path> parse_field_path(std::string_view text,
                                                         regex::Engine engine = regex::Engine::kMatcher) {
  constexpr std::uint64_t kParseStepsMax = 25'000;
  json::Budget budget(kParseStepsMax);
  Result<json::Path> path = json::Path::parse(text, &budget, engine);
  if (budget.exhausted()) return Error{ErrorCode::kUnsupported, "the path or its regular expressions are too large"};
  // The steps decide whether a key is indexed, and FT.DROPINDEX DD depends on that at apply.
  if (path) path->repeat_root_operands();
  return path;
}

// Returns the steps that the paths of a schema may take together on one document.
[[nodiscard]] constexpr std::uint64_t json_steps_for_key(std::size_t text_size, std::size_t fields) {
  return 10'000 + (text_size + 16) * (256 + 8 * fields);
}

}  // namespace redraft::search
