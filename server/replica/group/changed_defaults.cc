#include "server/replica/group/changed_defaults.h"

#include <algorithm>
#include <array>

#include "server/commands/feature_level.h"
#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/password_hash.h"

namespace redraft::replica {
namespace {

struct ChangedDefault {
  Feature feature;
  std::string_view name;
  std::string_view before;
  std::string_view now;
};
constexpr auto kChangedDefaults = std::to_array<ChangedDefault>({
    {Feature::kFewerScriptSteps, "script-steps-max", "4000000000", "300000000"},
    {Feature::kAtomicScripts, "script-steps-max", "300000000", "-1"},
    {Feature::kAtomicScripts, "script-memory-max", "134217728", "-1"},
});

}  // namespace

std::vector<std::string> updated_defaults(const store::Store& store, std::uint8_t level,
                                          const std::function<bool(std::string_view)>& is_configured) {
  const std::uint64_t present = store.setting_number(kDefaultsLevel, commands::kFirstLevel);
  const std::string password = store.setting("requirepass").value_or("");
  const bool must_hash = has(Feature::kHashedRequirepass, level) && password != local::hashed_requirepass(password);
  if (level <= present && !must_hash) return {};
  std::vector<std::string> words{"0", std::string(kDefaultsLevel),
                                 std::to_string(std::max<std::uint64_t>(level, present))};
  for (const ChangedDefault& one : kChangedDefaults) {
    if (has(one.feature, present) || !has(one.feature, level) || (is_configured && is_configured(one.name))) continue;
    if (words[words.size() - 2] == one.name) {  // the cluster skips a release
      words.back() = one.now;
      continue;
    }
    if (store.setting(one.name) != one.before) continue;
    words.emplace_back(one.name);
    words.emplace_back(one.now);
  }
  return words;
}

std::vector<std::string> restored_settings(const store::Store& store) {
  std::vector<std::string> words{"0", std::string(kRestoredSettings), ""};
  for (const Directive& directive : all_directives()) {
    const std::string name = shared_setting_name(directive);
    const std::string record = store.setting(name).value_or("");
    if (record.empty() || !outlasts_restore(directive)) continue;
    words.insert(words.end(), {name, shared_setting_record(shared_setting_value(record), kRestoredTime_us)});
  }
  return words;
}

}  // namespace redraft::replica
