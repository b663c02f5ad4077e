#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/json/budget.h"
#include "server/json/value.h"
#include "server/regex/legacy.h"

namespace redraft::json {

struct PathSyntax;
struct Segment;

// A parsed path in either language: JSONPath, which begins with `$`, or the legacy form such as `.a.b[0]`. It is
// immutable and cheap to copy. Error messages have no error code.
class Path {
 public:
  static constexpr std::size_t kLengthMax = 64 << 10;  // bytes
  static constexpr std::size_t kMatchesMax = 4'000'000;
  static constexpr std::uint64_t kStepsMax = 200'000'000;  // the budget of one command

  Path() = default;  // `$`
  [[nodiscard]] static Result<Path> parse(std::string_view text, Budget* budget = nullptr,
                                          regex::Engine engine = regex::Engine::kMatcher);

  [[nodiscard]] bool legacy() const { return legacy_; }
  [[nodiscard]] bool is_root() const { return syntax_ == nullptr; }
  // Returns true if the path has only single names and indexes, so that it matches at most one value.
  [[nodiscard]] bool is_static() const;
  [[nodiscard]] std::span<const Segment> segments() const;
  // Returns the path that follows the first `count` segments. Requires that there are more than `count`.
  [[nodiscard]] Path without_first(std::size_t count) const;

  // Makes filters evaluate an operand that begins with `$` for every value, as they do without kJsonRootOperandOnce.
  // The results are the same, but the steps are not.
  void repeat_root_operands() { repeats_root_operands_ = true; }

  // Appends the matches. Fails if the budget is exhausted, there are more than kMatchesMax, or the lists of values need
  // more than `memory_max` bytes.
  [[nodiscard]] Status select(const Value& root, std::vector<Value>& matches, Budget& budget,
                              std::uint64_t memory_max = kNoMemoryMax) const;

  // These two functions require a static path other than the root. The first returns the last step's name as canonical
  // text without quotes, or nothing if that step is an index. The second selects with all steps before the last.
  [[nodiscard]] std::optional<std::string_view> last_name() const;
  [[nodiscard]] Status select_parent(const Value& root, std::vector<Value>& matches, Budget& budget) const;

 private:
  std::shared_ptr<const PathSyntax> syntax_;
  bool legacy_ = false;
  bool repeats_root_operands_ = false;
  regex::Engine engine_ = regex::Engine::kMatcher;
};

}  // namespace redraft::json
