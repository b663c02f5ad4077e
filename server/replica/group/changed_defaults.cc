#include "server/replica/group/changed_defaults.h"

#include <array>

#include "server/commands/feature_level.h"

namespace redraft::replica {
namespace {

struct ChangedDefault {
  std::uint8_t level;
  std::string_view name;
  std::string_view before;
  std::string_view now;
};
constexpr auto kChangedDefaults = std::to_array<ChangedDefault>({
    {commands::kSecondLevel, "script-steps-max", "4000000000", "300000000"},
});

}  // namespace

std::vector<std::string> updated_defaults(const store::Store& store, std::uint8_t level) {
  const std::uint64_t present = store.setting_number(kDefaultsLevel, commands::kFirstLevel);
  if (level <= present) return {};
  std::vector<std::string> words{"0", std::string(kDefaultsLevel), std::to_string(level)};
  for (const ChangedDefault& one : kChangedDefaults) {
    if (one.level <= present || one.level > level || store.setting(one.name) != one.before) continue;
    words.emplace_back(one.name);
    words.emplace_back(one.now);
  }
  return words;
}

}  // namespace redraft::replica
