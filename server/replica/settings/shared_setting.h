#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/replica/settings/settings_table.h"

namespace redraft::replica {

// A shared setting is a node setting that CONFIG SET at a proxy port has changed for all nodes of all shards. Its
// record is stored and copied like a cluster setting, under a name that is no directive. No entry's effect depends on
// it.

// Returns false for cluster settings, for those that need a restart, and for those whose value describes one node or
// may not work on another: addresses, files, certificates and secrets.
[[nodiscard]] bool can_be_shared(const Directive& directive);

[[nodiscard]] std::string shared_setting_name(const Directive& directive);
[[nodiscard]] bool is_shared_setting_name(std::string_view name);

// The time makes each record unique, so that repeating a CONFIG SET also resets a node that has changed the value
// itself. An empty record means that the setting is not shared.
[[nodiscard]] std::string shared_setting_record(std::string_view value, std::uint64_t wall_us);
[[nodiscard]] std::string_view shared_setting_value(std::string_view record);

}  // namespace redraft::replica
