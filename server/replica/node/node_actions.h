#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "server/commands/command.h"
#include "server/replica/local/actions.h"
#include "server/replica/node/node_views.h"
#include "server/replica/subscribers/switch_master.h"

namespace redraft::replica {

class Node;

// Implements the interface of node-local commands by calling the node's components. It also holds the clients that wait
// for replicas to have their writes (WAIT, WAITAOF).
class NodeActions final : public local::Actions {
 public:
  explicit NodeActions(Node& node) : node_(node) {}

  // local::Actions
  [[nodiscard]] local::NodeView view() const override { return views_.view(); }
  void add_usage(local::NodeView& view) override { views_.add_usage(view); }
  [[nodiscard]] local::ClusterLayout layout(const local::NodeView& view) const override { return views_.layout(view); }
  [[nodiscard]] Settings& settings() override;
  [[nodiscard]] Statistics& statistics() override;
  [[nodiscard]] local::CommandLog& command_log(local::CommandLog::Kind kind) override;
  [[nodiscard]] local::LatencyMonitor& latency() override;
  [[nodiscard]] local::HotKeys& hot_keys() override;
  [[nodiscard]] std::optional<std::string> cluster_setting(std::string_view name) const override;
  [[nodiscard]] local::ShardCommands* shard_commands() override;
  [[nodiscard]] bool may_use_index(const commands::AclUser& user, const commands::Command& command,
                                   std::span<const std::string_view> arguments,
                                   commands::AclDatabases databases) override;
  [[nodiscard]] store::Breather& breather() override;
  void each_session(const std::function<void(Session&)>& visit) override;
  [[nodiscard]] Session* find_session(std::uint64_t id) override;
  void kill(Session& session) override;
  [[nodiscard]] bool revoke_logins(Session& caller, const local::Kill& kill) override;
  [[nodiscard]] bool unblock(Session& session, bool with_error) override;
  void pause(local::PauseMode mode, std::uint64_t until_monotonic_ms) override;
  void unpause() override;
  void forget_connection_state(Session& session) override;
  void serve_proxy(Session& session, std::span<const std::string_view> arguments, resp::Writer& reply) override;
  void redirect_tracking_to(std::uint64_t client_id) override;
  [[nodiscard]] std::vector<std::string> standalone_proxies() override;
  [[nodiscard]] PubSub& pubsub() override;
  [[nodiscard]] SwitchMaster& switch_master() override { return switch_master_; }
  [[nodiscard]] Tracking& tracking() override;
  std::uint64_t publish(std::string_view channel, std::string_view message, bool sharded) override;
  void start_monitor(Session& session) override;
  [[nodiscard]] const commands::AclUsers& users() const override;
  [[nodiscard]] local::AclLog& acl_log() override;
  void log_in(Session& session, std::string_view user) override;
  void password_requested(std::string_view password) override { requested_password_ = password; }
  void password_accepted(std::string_view password) override;
  void random_bytes(std::span<char> into) override;
  void change_users(Session& session, std::span<const std::string_view> change) override;
  void set_cluster_settings(Session& session, std::span<const std::pair<std::string, std::string>> settings) override;
  void wait(Session& session, const local::WaitRequest& request) override;
  [[nodiscard]] std::uint64_t durable_replicas(const Session& session) const override;
  [[nodiscard]] bool durable_here(const Session& session) const override;
  void meet(Session& session, const std::string& host, std::uint16_t port, std::uint16_t peer_port) override;
  void change_members(Session& session, local::MemberChange change, std::span<const std::uint64_t> nodes,
                      bool force) override;
  void bootstrap(Session& session, std::span<const std::string_view> arguments) override;
  void add_slots(Session& session, const store::SlotSet& slots) override;
  void change_named_members(Session& session, local::MemberChange change, const std::vector<std::string>& names,
                            bool force) override;
  void replicate(Session& session, std::string_view name) override;
  void reset_removed_node(Session& session) override;
  void save_and_answer(Session& session, local::SavedFile file) override;
  void sleep(Session& session, std::uint64_t microseconds) override;
  void populate(Session& session, std::uint64_t count, std::string_view prefix, std::uint64_t size) override;
  void log_poison(Session& session, std::span<const std::string_view> arguments) override;
  void allow_poison_reads() override;
  void skip_halting_command(Session& session, std::uint64_t index) override;
  [[nodiscard]] Result<std::string> describe_halt() const override;
  [[nodiscard]] Status start_save(local::SavedFile file) override;
  [[nodiscard]] Status start_audit() override;
  [[nodiscard]] Status transfer_leadership(std::uint64_t to_node) override;
  [[nodiscard]] Status drain(std::uint64_t node, bool drained) override;
  [[nodiscard]] Status shutdown(Session& session, const local::ShutdownOptions& options) override;
  [[nodiscard]] std::uint64_t last_log_term() const override;
  void restart(int status) override;
  [[nodiscard]] std::string choose_survivor(std::string_view address) override;
  [[nodiscard]] bool abort_shutdown() override;
  [[nodiscard]] Status write_config_file(const std::string& path, const std::string& text) override;
  [[nodiscard]] std::optional<std::string> read_config_file(const std::string& path) override;
  [[nodiscard]] std::string allocator_report() const override;
  [[nodiscard]] Status try_settings(std::span<const std::string_view> changed) override;
  void config_line_rewritten(std::string_view name, std::string_view before, std::string_view after) override;
  void acl_file_saved(std::span<const local::AclLine> lines) override;
  void acl_file_read(std::span<const local::AclLine> lines) override;
  void setting_changed(std::string_view name) override;
  void configure_replica(Session& session, std::span<const std::string_view> options, resp::Writer& reply) override;
  void sync_replica(Session& session, std::optional<local::StreamPosition> has, resp::Writer& reply) override;
  [[nodiscard]] std::uint64_t count_keys_in_slot(std::uint32_t slot) override;
  [[nodiscard]] std::vector<std::string> keys_in_slot(std::uint32_t slot, std::uint64_t count) override;
  [[nodiscard]] std::string digest() override;
  [[nodiscard]] std::string value_digest(std::uint32_t db, std::string_view key) override;
  [[nodiscard]] std::optional<std::string> debug_object(std::uint32_t db, std::string_view key) override;
  void set_active_expire(bool on) override;
  [[nodiscard]] local::KeySizes key_sizes(std::uint32_t db) override;
  void warn(std::string_view message) override;
  [[nodiscard]] commands::ScriptHost* script_host() override;
  [[nodiscard]] LibraryCounts library_counts() const override;

  // Answers the clients whose WAIT or WAITAOF is over. Call it in each event loop iteration.
  void check_replica_waits();
  // Publishes +switch-master if the leader's address has changed.
  void publish_leader();

 private:
  struct ReplicaWait {
    local::WaitRequest request;
    std::uint64_t session = 0;
    std::uint64_t until_us = 0;
  };

  // Blocks the session, and returns the function that answers it with an error or, given an empty string, with +OK.
  [[nodiscard]] std::function<void(const std::string&)> block(Session& session);
  [[nodiscard]] bool answer_replica_wait(Session& session, const ReplicaWait& waiting);

  Node& node_;
  NodeViews views_{node_};
  std::deque<ReplicaWait> replica_waits_;
  // Passwords that may be the one of requirepass. They exist only in this node's memory.
  std::string requested_password_;
  std::string accepted_password_;
  SwitchMaster switch_master_;
  std::string chosen_survivor_;
  std::optional<std::uint64_t> chosen_in_term_;
};

}  // namespace redraft::replica
