#include "server/replica/clients/shared_settings.h"

#include <fmt/core.h>

#include <utility>

#include "server/replica/settings/shared_setting.h"

namespace redraft::replica {

void SharedSettings::adopt(const store::Store& store) {
  for (const Directive& directive : all_directives()) {
    if (!can_be_shared(directive)) continue;
    const std::string record = store.setting(shared_setting_name(directive)).value_or("");
    if (record.empty() || std::exchange(adopted_[directive.name], record) == record) continue;
    const std::string_view value = shared_setting_value(record);
    const std::string before = *settings_.find(directive.name);
    if (const Status set = settings_.set(directive.name, value); !set) {
      host_.log(
          LogLevel::kWarning,
          fmt::format("Cannot use '{} {}', which was set for all nodes at a proxy port: {}. Upgrade this node, or "
                      "set another value",
                      directive.name, value, set.error().message));
      continue;
    }
    if (before != value) {
      host_.log(LogLevel::kNotice,
                fmt::format("Changed {} from '{}' to '{}', because CONFIG SET at a proxy port has set it for all nodes",
                            directive.name, before, value));
    }
    actions_.setting_changed(directive.name);
  }
}

}  // namespace redraft::replica
