#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "server/regex/program.h"

namespace re2 {
class RE2;
}

namespace redraft::regex {

enum class Engine : std::uint8_t { kMatcher, kLegacy };

// The system's RE2, which only log entries without kOwnRegex use. Some of its versions give wrong results, and
// those entries must have the same effect as when release 0.3.0 applied them on this node. It does not yield.
class LegacyRegex {
 public:
  // Returns nullptr if RE2 refuses the pattern.
  [[nodiscard]] static std::shared_ptr<const LegacyRegex> compile(std::string_view pattern, Dialect dialect,
                                                                  std::size_t memory_max);
  explicit LegacyRegex(std::unique_ptr<const re2::RE2> compiled);
  ~LegacyRegex();

  [[nodiscard]] bool occurs_in(std::string_view text) const;

 private:
  std::unique_ptr<const re2::RE2> compiled_;
};

}  // namespace redraft::regex
