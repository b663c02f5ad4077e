#include "server/redis_link/search_commands.h"

#include <algorithm>
#include <array>

#include "server/commands/letter_case.h"

namespace redraft::redis_link {
namespace {

struct SearchSpelling {
  std::string_view internal;  // in lower case
  std::string_view name;
};

constexpr auto kSearchSpellings = std::to_array<SearchSpelling>({
    {"ft._aliasaddifnx", "FT.ALIASADD"},
    {"ft._aliasdelifx", "FT.ALIASDEL"},
    {"ft._alterifnx", "FT.ALTER"},
    {"ft._createifnx", "FT.CREATE"},
    {"ft._dropifx", "FT.DROPINDEX"},
    {"ft._dropindexifx", "FT.DROPINDEX"},
});

}  // namespace

std::optional<std::vector<std::string_view>> public_search_command(std::span<const std::string_view> words) {
  // The commands of a shard of Redis Cluster have an underscore in front.
  const bool has_prefix = commands::equals_ignoring_case(words[0].substr(0, 4), "_ft.");
  const std::string_view name = words[0].substr(has_prefix ? 1 : 0);
  if (!commands::equals_ignoring_case(name.substr(0, 3), "ft.")) return std::nullopt;
  const auto* const spelling = std::ranges::find_if(
      kSearchSpellings, [&](const SearchSpelling& one) { return commands::equals_ignoring_case(name, one.internal); });
  const bool is_internal = spelling != kSearchSpellings.end();
  if (!is_internal && !has_prefix) return std::nullopt;
  std::vector<std::string_view> result(words.begin(), words.end());
  result[0] = is_internal ? spelling->name : name;
  // These words mean that the documents stay, or that the source sends their deletions separately. Without them, the
  // old command FT.DROP deletes the documents.
  const auto ends_with = [&](std::string_view word) { return commands::equals_ignoring_case(result.back(), word); };
  if (result[0] == "FT.DROPINDEX" && result.size() == 3 && (ends_with("_forcekeepdocs") || ends_with("keepdocs"))) {
    result.pop_back();
  } else if (commands::equals_ignoring_case(name, "ft._dropifx")) {
    if (result.size() == 3 && result.back().empty()) result.pop_back();  // old versions of redis-py send that
    if (result.size() == 2) result.emplace_back("DD");
  }
  return result;
}

}  // namespace redraft::redis_link
