#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "server/commands/acl.h"
#include "server/commands/feature_level.h"
#include "server/replica/local/key_sizes.h"
#include "server/replica/local/node_view.h"
#include "server/replica/local/shards.h"
#include "server/replica/metrics/command_log.h"
#include "server/replica/metrics/hot_keys.h"
#include "server/replica/session.h"
#include "server/replica/settings/settings.h"
#include "server/replica/state/revocations.h"
#include "server/replica/statistics.h"
#include "server/store/breather.h"

namespace redraft::replica {
class SwitchMaster;
class PubSub;
class Tracking;
}  // namespace redraft::replica
namespace redraft::commands {
class ScriptHost;
}

namespace redraft::replica::local {

class AclLog;
class LatencyMonitor;
class ShardCommands;

enum class PauseMode : std::uint8_t { kNone, kWrite, kAll };

// Every save takes a snapshot, and may then convert it to an RDB file.
enum class SavedFile : std::uint8_t { kSnapshot, kRdb };

struct ShutdownOptions {
  enum class Save : std::uint8_t { kDefault, kSave, kNoSave } save = Save::kDefault;
  bool now = false;       // do not wait until another node leads
  bool force = false;     // even if the snapshot fails
  bool safe = false;      // only if the other voters keep their quorum
  bool failover = false;  // transfer leadership even with `now`
};

// What CLUSTER FORGET, PROMOTE and DEMOTE do to nodes.
enum class MemberChange : std::uint8_t { kForget, kPromote, kDemote };

struct WaitRequest {
  std::uint64_t local = 0;     // WAITAOF's numlocal: 0 or 1
  std::uint64_t replicas = 0;  // nodes besides this one
  std::uint64_t timeout_ms = 0;
  bool aof = false;  // WAITAOF's reply: an array of two
};

// What a Redis that comes back has of a stream: its name, and the first byte that it lacks, counted from 1.
struct StreamPosition {
  std::string_view stream;
  std::uint64_t next = 0;
};

struct AclLine;

// A CLIENT KILL that has closed the clients of this node.
struct Kill {
  KillScope scope;
  std::string reply = {};  // for the caller; empty in a transaction, whose reply cannot wait
  bool closes_caller = false;
};

// All that node-local commands ask of the node they run on. NodeActions implements it; tests have a small one. Called
// from the loop thread, inside the handler only.
//
// "Answers later" means: the handler writes no reply; the implementation holds the session (Hold::kBlocked or kOrder)
// and writes exactly one reply when it knows the outcome. Never used when LocalContext::in_transaction is set.
class Actions {
 public:
  virtual ~Actions() = default;

  // Facts. Those of `view` cost the same however many clients and data there are; many handshakes ask for them.
  [[nodiscard]] virtual NodeView view() const = 0;
  virtual void add_usage(NodeView& view) = 0;
  // Returns all shards of the cluster. Requires NodeView::sharded.
  [[nodiscard]] virtual ClusterLayout layout(const NodeView& /*view*/) const { return {}; }
  [[nodiscard]] virtual Settings& settings() = 0;
  [[nodiscard]] virtual Statistics& statistics() = 0;
  [[nodiscard]] virtual CommandLog& command_log(CommandLog::Kind kind) = 0;
  [[nodiscard]] virtual LatencyMonitor& latency() = 0;
  [[nodiscard]] virtual HotKeys& hot_keys() = 0;
  // The replicated value of a setting with Scope::kCluster; nothing while the store has none, then the file's counts.
  [[nodiscard]] virtual std::optional<std::string> cluster_setting(std::string_view name) const = 0;

  // Returns nullptr unless this group is a member of a sharded cluster.
  [[nodiscard]] virtual ShardCommands* shard_commands() { return nullptr; }

  // Returns false if the user may not read all keys of the search index that the command uses.
  [[nodiscard]] virtual bool may_use_index(const commands::AclUser& user, const commands::Command& command,
                                           std::span<const std::string_view> arguments,
                                           commands::AclDatabases databases) = 0;

  // For loops that a client can make long.
  [[nodiscard]] virtual store::Breather& breather() = 0;

  // Sessions, ascending by id. Those already closed by the host are left out.
  virtual void each_session(const std::function<void(Session&)>& visit) = 0;
  // By Session::client_id.
  [[nodiscard]] virtual Session* find_session(std::uint64_t id) = 0;
  // Closes the connection. For the caller's own session the reply still goes out first. A waiter of the session is
  // withdrawn through the log (redis-semantics, "Blocking").
  virtual void kill(Session& session) = 0;
  // Carries a CLIENT KILL to the other nodes, and to the proxied clients that no node has at the moment. Returns false,
  // and does nothing, if no login depends on that.
  [[nodiscard]] virtual bool revoke_logins(Session& /*caller*/, const Kill& /*kill*/) { return false; }
  // Ends the wait of a blocked client as if timed out, or with "UNBLOCKED client unblocked via CLIENT UNBLOCK". False
  // when it does not wait in a command that may be unblocked.
  [[nodiscard]] virtual bool unblock(Session& session, bool with_error) = 0;
  // Holds proposing (kWrite) or all commands of normal clients (kAll) on this node until then; ends at step-down.
  virtual void pause(PauseMode mode, std::uint64_t until_monotonic_ms) = 0;
  virtual void unpause() = 0;
  // RESET: drops the transaction, watched keys, subscriptions, tracking and MONITOR of the session, and its login.
  virtual void forget_connection_state(Session& session) = 0;

  // Proxied connections (clients/proxy/proxied_clients.h): answers CLIENT PROXIED, and notes that an existing client
  // has become the target of CLIENT TRACKING REDIRECT.
  virtual void serve_proxy(Session& /*session*/, std::span<const std::string_view> /*arguments*/, resp::Writer& reply) {
    reply.error("ERR syntax error");
  }
  virtual void redirect_tracking_to(std::uint64_t /*client_id*/) {}
  // Returns the values of INFO proxies.
  [[nodiscard]] virtual std::vector<std::string> standalone_proxies() { return {}; }

  // What clients of this node are told unasked.
  [[nodiscard]] virtual PubSub& pubsub() = 0;
  [[nodiscard]] virtual SwitchMaster& switch_master() = 0;
  [[nodiscard]] virtual Tracking& tracking() = 0;
  // To the subscribers on all nodes; returns how many got it on this one.
  virtual std::uint64_t publish(std::string_view channel, std::string_view message, bool sharded) = 0;
  // From now on the session gets a line for every command.
  virtual void start_monitor(Session& session) = 0;

  // Users. `log_in` after the password was found right.
  [[nodiscard]] virtual const commands::AclUsers& users() const = 0;
  [[nodiscard]] virtual AclLog& acl_log() = 0;
  virtual void log_in(Session& session, std::string_view user) = 0;
  // The state holds only the hash of requirepass. These report the passwords of CONFIG SET requirepass and of the
  // default user's logins, so that `cluster_setting` can return the password itself if this node has seen it.
  virtual void password_requested(std::string_view password) = 0;
  virtual void password_accepted(std::string_view password) = 0;
  // For passwords, from the operating system.
  virtual void random_bytes(std::span<char> into) = 0;

  // Later answers.
  // AclUsers::change as one entry, on whatever node this is called; its reply when applied.
  virtual void change_users(Session& session, std::span<const std::string_view> change) = 0;
  // CONFIG SET of names with Scope::kCluster, checked already: one entry; +OK when applied.
  virtual void set_cluster_settings(Session& session,
                                    std::span<const std::pair<std::string, std::string>> settings) = 0;
  // WAIT, WAITAOF: until that many nodes have this connection's writes durable.
  virtual void wait(Session& session, const WaitRequest& request) = 0;
  // How many nodes besides this one have the connection's last write durable now; for WAIT inside a transaction.
  [[nodiscard]] virtual std::uint64_t durable_replicas(const Session& session) const = 0;
  [[nodiscard]] virtual bool durable_here(const Session& session) const = 0;
  // CLUSTER MEET: +OK when the node there is a member, by what is committed here.
  virtual void meet(Session& session, const std::string& host, std::uint16_t port, std::uint16_t peer_port) = 0;
  // All these nodes at once; +OK when that is committed. `force`: also if no healthy majority would be left.
  virtual void change_members(Session& session, MemberChange change, std::span<const std::uint64_t> nodes,
                              bool force) = 0;
  // CLUSTER BOOTSTRAP, with the arguments after its name.
  virtual void bootstrap(Session& /*session*/, std::span<const std::string_view> /*arguments*/) {}
  // The following commands require NodeView::sharded. Nodes are named by their 40 digits.
  virtual void add_slots(Session& /*session*/, const store::SlotSet& /*slots*/) {}
  virtual void change_named_members(Session& /*session*/, MemberChange /*change*/,
                                    const std::vector<std::string>& /*names*/, bool /*force*/) {}
  virtual void replicate(Session& /*session*/, std::string_view /*name*/) {}
  virtual void reset_removed_node(Session& /*session*/) {}
  // SAVE, DEBUG RELOAD: +OK when the file of the save that starts now is durable, an error when it failed.
  virtual void save_and_answer(Session& session, SavedFile file) = 0;
  // DEBUG SLEEP: applies nothing for that long but serves peers (Host::pump), then +OK.
  virtual void sleep(Session& session, std::uint64_t microseconds) = 0;
  // DEBUG POPULATE, in slices of the log; +OK when the last is applied.
  virtual void populate(Session& session, std::uint64_t count, std::string_view prefix, std::uint64_t size) = 0;

  // DEBUG POISON, with all its arguments; +OK if this node survives it.
  virtual void log_poison(Session& session, std::span<const std::string_view> arguments) = 0;
  // CLUSTER POISON ALLOW: all members stop refusing reads, and build their suspended indexes again.
  virtual void allow_poison_reads() = 0;
  // CLUSTER POISON SKIP; the reply says what was lost.
  virtual void skip_halting_command(Session& session, std::uint64_t index) = 0;

  // The node. Errors carry the whole error line, "ERR ..." included.
  [[nodiscard]] virtual Status start_save(SavedFile file) = 0;
  // A comparison of all nodes' data begins, if this node leads.
  [[nodiscard]] virtual Status start_audit() = 0;
  // CLUSTER POISON SHOW: the command before which this node is halted, and what skipping it would lose.
  [[nodiscard]] virtual Result<std::string> describe_halt() const = 0;
  // Hands leadership to that node, on whatever node this is called. Returns once it is under way.
  [[nodiscard]] virtual Status transfer_leadership(std::uint64_t to_node) = 0;
  // CLUSTER DRAIN, for any member. Returns once another member has been asked.
  [[nodiscard]] virtual Status drain(std::uint64_t node, bool drained) = 0;
  // Never answers when it succeeds: the process ends.
  [[nodiscard]] virtual Status shutdown(Session& session, const ShutdownOptions& options) = 0;
  // For CLUSTER RECOVER. `status` is one of restart_status.h.
  [[nodiscard]] virtual std::uint64_t last_log_term() const { return 0; }
  virtual void restart(int /*status*/) {}
  // Returns the first address that this function was given in the current Raft term.
  [[nodiscard]] virtual std::string choose_survivor(std::string_view address) { return std::string(address); }
  // The text of MEMORY MALLOC-STATS; empty if the allocator has none.
  [[nodiscard]] virtual std::string allocator_report() const { return {}; }
  // Writes a warning to the server log.
  virtual void warn(std::string_view /*message*/) {}
  // SHUTDOWN ABORT. False when none is in progress.
  [[nodiscard]] virtual bool abort_shutdown() = 0;
  // CONFIG REWRITE's file work. Errors as for the others.
  [[nodiscard]] virtual Status write_config_file(const std::string& path, const std::string& text) = 0;
  // The present text of the file, or nothing if it cannot be read.
  [[nodiscard]] virtual std::optional<std::string> read_config_file(const std::string& path) = 0;
  // These keep the record of the configuration in step with its files (clients/config_sync.h).
  virtual void config_line_rewritten(std::string_view /*name*/, std::string_view /*before*/,
                                     std::string_view /*after*/) {}
  virtual void acl_file_saved(std::span<const AclLine> /*lines*/) {}
  virtual void acl_file_read(std::span<const AclLine> /*lines*/) {}
  // CONFIG SET wants these node settings to be as they are now; an error says why they cannot.
  [[nodiscard]] virtual Status try_settings(std::span<const std::string_view> /*changed*/) { return Done{}; }
  // A node setting was set by CONFIG SET, its typed value is in settings().values(): whoever copied it takes it anew.
  virtual void setting_changed(std::string_view name) = 0;

  // Redis's own replication, of which this node is the master. These write their replies, or none.
  virtual void configure_replica(Session& session, std::span<const std::string_view> options, resp::Writer& reply) = 0;
  virtual void sync_replica(Session& session, std::optional<StreamPosition> has, resp::Writer& reply) = 0;

  // Data, as far as node-local commands show it.
  [[nodiscard]] virtual std::uint64_t count_keys_in_slot(std::uint32_t slot) = 0;
  [[nodiscard]] virtual std::vector<std::string> keys_in_slot(std::uint32_t slot, std::uint64_t count) = 0;
  [[nodiscard]] virtual std::string digest() = 0;  // DEBUG DIGEST: 40 hex digits
  [[nodiscard]] virtual std::string value_digest(std::uint32_t db, std::string_view key) = 0;  // the same for one key
  // DEBUG OBJECT's status line, or nothing for a missing key.
  [[nodiscard]] virtual std::optional<std::string> debug_object(std::uint32_t db, std::string_view key) = 0;
  virtual void set_active_expire(bool on) = 0;
  // Visits every key of the database, so it takes as long as KEYS.
  [[nodiscard]] virtual KeySizes key_sizes(std::uint32_t /*db*/) { return {}; }

  // Scripts: the run under way, and how many libraries and functions there are.
  [[nodiscard]] virtual commands::ScriptHost* script_host() = 0;
  struct LibraryCounts {
    std::size_t libraries = 0;
    std::size_t functions = 0;
  };
  [[nodiscard]] virtual LibraryCounts library_counts() const = 0;
};

}  // namespace redraft::replica::local
