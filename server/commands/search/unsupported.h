#pragma once

#include <algorithm>
#include <array>
#include <string_view>

#include "server/commands/letter_case.h"

namespace redraft::commands {

// Returns true for the search commands of Redis that redraft does not have. They are not in the command table, but
// their error says that they are unsupported instead of unknown.
[[nodiscard]] constexpr bool is_unsupported_search_command(std::string_view name) {
  constexpr auto kNames = std::to_array<std::string_view>(
      {"ft.add", "ft.del", "ft.dictadd", "ft.dictdel", "ft.dictdump", "ft.get", "ft.hybrid", "ft.mget", "ft.profile",
       "ft.spellcheck", "ft.sugadd", "ft.sugdel", "ft.sugget", "ft.suglen", "ft.synadd", "ft.syndump", "ft.synupdate"});
  return std::ranges::any_of(kNames, [name](std::string_view one) { return equals_ignoring_case(name, one); });
}

}  // namespace redraft::commands
