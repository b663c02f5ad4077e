#include "server/replica/clients/shared_settings.h"

#include <fmt/core.h>

#include <utility>

#include "server/replica/settings/shared_setting.h"

namespace redraft::replica {

void SharedSettings::adopt(const StateMachine& state) {
  const bool is_just_restored = state.store()->setting(kRestoredSettings) == "yes";
  for (const Directive& directive : all_directives()) {
    if (!can_be_shared(directive)) continue;
    std::string record = state.store()->setting(shared_setting_name(directive)).value_or("");
    const bool is_restored = is_just_restored || shared_setting_time_us(record) == kRestoredTime_us;
    if (is_restored && settings_.configured(directive.name) != nullptr) record.clear();
    if (std::exchange(adopted_[directive.name], record) == record) continue;
    const std::string before = *settings_.find(directive.name);
    use(directive, record, state.replaying());
    if (const std::string& after = *settings_.find(directive.name); after != before) {
      host_.log(LogLevel::kNotice,
                fmt::format("Changed {} from '{}' to '{}', because {}", directive.name, before, after,
                            after == shared_setting_value(record) && !record.empty()
                                ? "CONFIG SET at a proxy port has set it for all nodes"
                                : "this node's configuration applies again"));
    }
    actions_.setting_changed(directive.name);
  }
}

// The record's time is from another node's clock, so it alone does not prove that the record is new.
void SharedSettings::use(const Directive& directive, const std::string& record, bool is_replayed) {
  const std::string_view value = shared_setting_value(record);
  const bool is_old = is_replayed || shared_setting_time_us(record) < started_us_;
  if (record.empty() ||
      (is_old && weakens_durability(directive, value, settings_.configured_or_default(directive.name)))) {
    return settings_.revert(directive.name);
  }
  if (const Status set = settings_.change(directive.name, value); !set) {
    host_.log(LogLevel::kWarning,
              fmt::format("Cannot use '{} {}', which was set for all nodes at a proxy port: {}. Upgrade this node, or "
                          "set another value",
                          directive.name, value, set.error().message));
  }
}

}  // namespace redraft::replica
