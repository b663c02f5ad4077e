// The functions of NodeActions that read and change settings and users, and their files.

#include <array>

#include "server/replica/node/node.h"
#include "server/replica/node/node_actions.h"
#include "server/replica/state/password_hash.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

std::optional<std::string> NodeActions::cluster_setting(std::string_view name) const {
  if (node_.group().state().store() == nullptr) return std::nullopt;
  std::optional<std::string> value = node_.group().state().store()->setting(name);
  if (name != "requirepass" || !value || !local::is_hashed_requirepass(*value)) return value;
  const std::array<const std::string*, 3> known{&accepted_password_, &requested_password_,
                                                &node_.settings().values().require_pass};
  for (const std::string* password : known) {
    if (!local::is_hashed_requirepass(*password) && local::hashed_requirepass(*password) == *value) return *password;
  }
  return value;
}

void NodeActions::password_accepted(std::string_view password) {
  const store::Store* const store = node_.group().state().store();
  if (store == nullptr || password == accepted_password_) return;
  const std::string required = store->setting("requirepass").value_or("");
  if (!required.empty() && local::requirepass_hash(required) == local::password_hash(password)) {
    accepted_password_ = password;
  }
}

Status NodeActions::try_settings(std::span<const std::string_view> changed) {
  return node_.host().try_settings(changed);
}

void NodeActions::setting_changed(std::string_view name) {
  if (node_.group().state().store() != nullptr) node_.group().adopt_memory_settings();
  if (name == "notify-keyspace-events") node_.clients().events().observe_keys();
  if (name == "tracking-table-max-keys") tracking().limit_keys(settings().values().tracking_table_max_keys);
  if (name.starts_with("cluster-announce-") || name == "port" || name == "tls-port") node_.announce();
  if (name.ends_with("tls-port")) publish_leader();
  if (name.starts_with("cluster-secret")) node_.peers().secrets_changed();
  if (is_redraft_secret(name)) node_.clients().secrets_changed();
  if (name.ends_with("-secret")) statistics().secret_set_ms[std::string(name)] = node_.now().monotonic_us / 1000;
  if (name.starts_with("master") || name.starts_with("tls-")) node_.reconnect_source();
  const raft::Raft* raft = node_.group().raft();
  if (name == "read-mode" && settings().values().lease_us() != 0 && raft != nullptr && raft->config().lease_us == 0) {
    node_.host().log(LogLevel::kWarning,
                     "CONFIG SET: 'read-mode lease' needs a restart with that line in the configuration. Until then "
                     "reads use read-index");
  }
  node_.host().setting_changed(name);
}

// ---- Cluster-wide changes

namespace {

// The flags of the internal commands that carry a client's change to settings or users. They are hidden from MONITOR
// and the slow log, because they may contain secrets and the client's own command was already counted and shown.
constexpr std::uint32_t kOwnEntry = commands::kWrite | commands::kSkipMonitor | commands::kSkipSlowlog;

}  // namespace

void NodeActions::change_users(Session& session, std::span<const std::string_view> change) {
  static constexpr Command kAclChange{.name = "acl|setuser", .id = CommandId::kChangeUsers, .flags = kOwnEntry};
  const std::string node = std::to_string(node_.self().node);
  std::vector<std::string_view> arguments{node};
  arguments.insert(arguments.end(), change.begin(), change.end());
  if (node_.shard_services().change_catalog_for(session, kAclChange.id, arguments)) return;
  node_.clients().forwarded_changes().propose_or_forward(session, kAclChange, arguments);
}

void NodeActions::set_cluster_settings(Session& session,
                                       std::span<const std::pair<std::string, std::string>> settings) {
  static constexpr Command kConfigSet{.name = "config|set", .id = CommandId::kSetSetting, .flags = kOwnEntry};
  const std::string node = std::to_string(node_.self().node);
  std::vector<std::string_view> arguments{node};
  for (const auto& [name, value] : settings) {
    arguments.push_back(name);
    arguments.push_back(value);
  }
  // The list of skipped commands belongs to this shard's log, unlike the directives, which all shards share.
  if (settings.front().first == SkippedCommands::kAllowedThrough && node_.shard_services().several()) {
    if (!node_.group().leading())
      return node_.clients().redirects().redirect(session, kConfigSet, {}, session.writer());
    arguments.front() = "0";  // no node has forwarded this change
    return node_.clients().proposer().propose_for(session, kConfigSet.id, kConfigSet, arguments);
  }
  if (node_.shard_services().change_catalog_for(session, kConfigSet.id, arguments)) return;
  node_.clients().forwarded_changes().propose_or_forward(session, kConfigSet, arguments);
}

// ---- Files

Status NodeActions::write_config_file(const std::string& path, const std::string& text) {
  return node_.host().write_config_file(path, text);
}

std::optional<std::string> NodeActions::read_config_file(const std::string& path) {
  return node_.host().read_config_file(path);
}

void NodeActions::config_line_rewritten(std::string_view name, std::string_view before, std::string_view after) {
  node_.clients().config_sync().line_rewritten(name, before, after);
}

void NodeActions::acl_file_saved(std::span<const local::AclLine> lines) {
  node_.clients().config_sync().acl_file_saved(user_lines(lines));
}

void NodeActions::acl_file_read(std::span<const local::AclLine> lines) {
  node_.clients().config_sync().acl_file_read(user_lines(lines));
}

}  // namespace redraft::replica
