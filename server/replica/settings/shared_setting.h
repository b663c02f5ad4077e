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
[[nodiscard]] std::uint64_t shared_setting_time_us(std::string_view record);

// Returns true if acknowledged writes are less durable with `value` than with `configured`.
[[nodiscard]] bool weakens_durability(const Directive& directive, std::string_view value, std::string_view configured);

// A restore keeps the stored values that applications notice, but a node's own configuration overrules them. It sets
// the record kRestoredSettings. The first leader empties that, and gives the kept records the time kRestoredTime_us.
[[nodiscard]] bool outlasts_restore(const Directive& directive);
inline constexpr std::string_view kRestoredSettings = "restored-settings";
inline constexpr std::uint64_t kRestoredTime_us = 1;

// A restore sets this record to "yes". A node that finds it so brings the users of its configuration into force, and
// empties it.
inline constexpr std::string_view kRestoredUsers = "restored-users";

// These records are copied to all shards in the same way. See group/ticket_key.h, and change_times.h, revocations.h and
// former_credentials.h in state/.
inline constexpr std::string_view kTicketKey = "all-nodes:ticket-key";
inline constexpr std::string_view kChangeTimes = "all-nodes:change-times";
inline constexpr std::string_view kRevocations = "all-nodes:revocations";
inline constexpr std::string_view kFormerPasswords = "all-nodes:former-passwords";
inline constexpr std::string_view kFormerUsers = "all-nodes:former-users";

// From feature level 7, setting one of these names changes a record above, and the name itself is not stored. They
// travel as settings because an older release takes any unknown change of users for ACL LOAD.
inline constexpr std::string_view kRevoke = "all-nodes:revoke";
inline constexpr std::string_view kUserEdited = "all-nodes:user-edited";

// `CONFIG SET from-config NAME` takes a directive's value from the configuration again, and removes its stored value.
// As a form of CONFIG SET it needs the same permission, and works at feature level 4.
inline constexpr std::string_view kFromConfig = "from-config";

}  // namespace redraft::replica
