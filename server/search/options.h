#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace redraft::store {
class Store;
}

namespace redraft::search {

// An option of FT.CONFIG. The registry stores those that differ from their defaults. The directives `search-*`
// (replica/settings/settings_table.cc) write the same records.
struct Option {
  std::string_view name;
  std::int64_t initial = 0;
  std::int64_t min = 0;
  std::int64_t max = INT64_MAX;
  std::string_view only_word = {};  // if it is not empty, the option is no integer and has only this value
};

inline constexpr Option kCursorMaxIdle{"CURSOR_MAX_IDLE", 300'000, 1, 86'400'000};
inline constexpr Option kDefaultDialect{"DEFAULT_DIALECT", 1, 1, 4};
inline constexpr Option kDefaultTimeout{"TIMEOUT", 0, 0, 86'400'000};

// Applications raise the limits in this list when they start. Their values are kept and have no effect.
inline constexpr auto kOptions = std::to_array<Option>({
    kCursorMaxIdle,
    kDefaultDialect,
    {"MAXAGGREGATERESULTS", -1, -1},
    {"MAXEXPANSIONS", 200, 1},
    {"MAXPREFIXEXPANSIONS", 200, 1},
    {"MAXSEARCHRESULTS", 1'000'000, -1},
    {"MINPREFIX", 2, 1},
    {.name = "ON_TIMEOUT", .only_word = "fail"},
    kDefaultTimeout,
});

inline constexpr std::string_view kOptionRecord = "option:";

[[nodiscard]] inline std::string option_record(const Option& option) {
  return std::string(kOptionRecord).append(option.name);
}
[[nodiscard]] std::int64_t option_value(const store::Store& store, const Option& option);

}  // namespace redraft::search
