#pragma once

#include <algorithm>
#include <array>
#include <span>
#include <string_view>

#include "server/commands/letter_case.h"

namespace redraft::commands {

// The commands that Redis 8.8, Valkey 9.1 or their bundled modules have, and that the command table lacks.

// The error for these commands says that they are unsupported instead of unknown.
[[nodiscard]] constexpr bool is_unsupported_search_command(std::string_view name) {
  constexpr auto kNames = std::to_array<std::string_view>(
      {"ft.add", "ft.del", "ft.dictadd", "ft.dictdel", "ft.dictdump", "ft.get", "ft.hybrid", "ft.mget", "ft.profile",
       "ft.spellcheck", "ft.sugadd", "ft.sugdel", "ft.sugget", "ft.suglen", "ft.synadd", "ft.syndump", "ft.synupdate"});
  return std::ranges::any_of(kNames, [name](std::string_view one) { return equals_ignoring_case(name, one); });
}

// Requires a request that names no command of the table. Entries of level 7 depend on these lists.
[[nodiscard]] constexpr bool is_missing_command(std::span<const std::string_view> arguments) {
  constexpr auto kFamilies = std::to_array<std::string_view>(
      {"_ft.", "cf.", "cms.", "ft._", "search.", "tdigest.", "timeseries.", "topk.", "ts."});
  constexpr auto kNames = std::to_array<std::string_view>(
      {"bf.debug", "bf.load", "ft.debug", "ft.safeadd", "json.numpowby", "trimslots", "vadd", "vcard", "vdim", "vemb",
       "vgetattr", "vinfo", "vismember", "vlinks", "vrandmember", "vrange", "vrem", "vsetattr", "vsim"});
  constexpr auto kWordPairs = std::to_array<std::array<std::string_view, 2>>({{"cluster", "flushslot"},
                                                                              {"cluster", "migration"},
                                                                              {"cluster", "syncslots"},
                                                                              {"ft.config", "help"},
                                                                              {"ft.cursor", "gc"},
                                                                              {"ft.cursor", "profile"},
                                                                              {"json.debug", "depth"},
                                                                              {"json.debug", "fields"}});
  const std::string_view name = arguments[0];
  const auto is_named = [name](std::string_view one) { return equals_ignoring_case(name, one); };
  const auto is_of_family = [name](std::string_view prefix) {
    return equals_ignoring_case(name.substr(0, prefix.size()), prefix);
  };
  const auto is_subcommand = [&](const auto& words) {
    return is_named(words[0]) && arguments.size() > 1 && equals_ignoring_case(arguments[1], words[1]);
  };
  return is_unsupported_search_command(name) || std::ranges::any_of(kNames, is_named) ||
         std::ranges::any_of(kFamilies, is_of_family) || std::ranges::any_of(kWordPairs, is_subcommand);
}

}  // namespace redraft::commands
