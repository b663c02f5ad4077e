#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/commands/script_host.h"
#include "server/commands/waiters.h"
#include "server/replica/clients/blocked_clients.h"
#include "server/replica/clients/client_output.h"
#include "server/replica/clients/command_names.h"
#include "server/replica/clients/config_sync.h"
#include "server/replica/clients/dump_file.h"
#include "server/replica/clients/events.h"
#include "server/replica/clients/migrations.h"
#include "server/replica/clients/proposed_ids.h"
#include "server/replica/clients/proxied_clients.h"
#include "server/replica/clients/read_waits.h"
#include "server/replica/clients/redis_replicas.h"
#include "server/replica/clients/users.h"
#include "server/replica/clients/watches.h"
#include "server/replica/group/group.h"
#include "server/replica/group/pieces.h"
#include "server/replica/host.h"
#include "server/replica/local/actions.h"
#include "server/replica/subscribers/monitors.h"
#include "server/replica/subscribers/pubsub.h"
#include "server/replica/subscribers/pushes.h"
#include "server/replica/subscribers/sessions.h"
#include "server/replica/subscribers/tracking.h"

namespace redraft::replica {

// The clients connected to this node. This class parses their input, checks permissions, passes each request to the
// group or to a node-local handler, and returns the replies in request order. It also handles MULTI's queue,
// subscriptions, MONITOR and every kind of waiting. It uses only the group's public functions and knows nothing of the
// log or disks.
class Clients final : public GroupClients, public commands::ScriptHost::Watcher {
 public:
  using Arguments = std::span<const std::string_view>;

  // All references must outlive this object. `actions` is the interface for node-local commands, and `trouble` returns
  // the reason why there is no leader.
  Clients(Settings& settings, Host& host, Group& group, Peers& peers, local::Actions& actions, Statistics& statistics,
          Timings& timings, const Self& self, const Time& now, std::function<std::string()> trouble);

  // ---- Called by the host; in requests.cc
  [[nodiscard]] Session& connected(ClientAddress address);
  [[nodiscard]] std::span<char> input_space(Session& session, std::size_t suggested);
  void input(Session& session, std::size_t size);
  void output_taken(Session& session);
  void closed(Session& session);
  [[nodiscard]] bool admit_admin(const ClientAddress& address) const;
  void call_done(const ServerCallDone& done) { migrations_.call_done(done); }

  // ---- Called by the node in each event loop iteration; in clients.cc
  // Called once the data directory is loaded.
  void start(std::span<const UserChange> user_changes, bool has_cluster);
  // Called when this node joins a cluster that another node bootstrapped.
  void join_cluster() { users_.join_cluster(); }
  [[nodiscard]] const local::Actions& actions() const { return actions_; }
  // Called after committed entries were applied. Runs the reads whose barrier has now passed.
  void run_reads();
  // Resumes the clients that wait for a leader, or refuses their requests if they have waited too long.
  void release_parked(bool leader_is_known);
  void end_waits();
  // The only work of an event loop iteration while the data directory is loading.
  void serve_early();
  // Proposes further fragments of large commands, as far as backpressure allows.
  void propose_fragments();
  void push_events();
  // Called when another node or no node is the leader. `led` is true if this node was the leader until now.
  void follow(bool led);
  void lead();
  // Called when this node has been removed from its cluster.
  void leave();
  void close_all();
  // These return the monotonic time at which there is work next, and whether there is work now.
  [[nodiscard]] std::uint64_t next_step_us() const;
  [[nodiscard]] bool work_is_left() const {
    return !resumed_.empty() || events_.work_is_left() || config_sync_.work_is_left();
  }

  // ---- Called by node-local commands; in clients.cc
  // Writes exactly one reply to a session that was held with Hold::kBlocked, and resumes the session.
  void answer_later(std::uint64_t session, const std::function<void(resp::Writer&)>& write);
  void kill(Session& session);
  [[nodiscard]] bool unblock(Session& session, bool with_error);
  void pause(local::PauseMode mode, std::uint64_t until_monotonic_ms);
  void unpause();
  [[nodiscard]] local::PauseMode pause_mode() const { return pause_.mode; }
  [[nodiscard]] std::uint64_t paused_until_ms() const { return pause_.until_ms; }
  void reset(Session& session);
  void save(Session& session) { waiting_for_snapshot_.push_back(session.id()); }
  [[nodiscard]] bool awaits_snapshot() const {
    return !waiting_for_snapshot_.empty() || redis_replicas_.awaits_snapshot();
  }
  // Logs a cluster-wide change, forwarding it to the leader if necessary. The client is answered when the entry is
  // applied on this node, or gets -INDOUBT if that takes too long.
  void propose_or_forward(Session& session, const commands::Command& command, Arguments arguments);
  [[nodiscard]] bool busy() const { return busy_; }
  [[nodiscard]] bool cluster_enabled() const;
  // On the leader: the replicas that count for min-replicas-to-write.
  [[nodiscard]] std::uint64_t good_replicas() const;
  // Returns true if this node serves the client's reads even as a follower, at the leader's read index. That is so
  // after READONLY, and when cluster mode is off, because no redirect then tells clients where the leader is.
  [[nodiscard]] bool reads_here(const Session& session) const {
    return (session.readonly || (!session.proxied && !cluster_enabled())) && !group_.halted();
  }

  // ---- Called by the components of this class, to handle a connection's requests
  bool take_elsewhere(Session& session, const commands::Command& command, Arguments arguments);
  void redirect(Session& session, const commands::Command& command, Arguments arguments, resp::Writer& reply);
  void redirect(Session& session, const Pending& pending, Arguments arguments, resp::Writer& reply);
  bool refuse_write(Session& session, const commands::Command& command);
  void take_read(Session& session, const commands::Command& command, Arguments arguments, bool tries = false);
  // Logs an internal command on behalf of a session. It becomes the session's newest pending request.
  void propose_for(Session& session, commands::CommandId id, const commands::Command& command, Arguments arguments);
  void log_again(Session& session, const CommandHeader& header, Arguments arguments);
  // Called after the reply to the session's oldest pending write was written. `index` is the log index at which the
  // session's newest applied write took effect.
  void answered_write(Session& session, std::uint64_t index);
  // Writes the replies that are due at the front of the session, in the order of its requests.
  void drain(Session& session);
  void resume(Session& session, Hold hold);
  void restart_read_waits();
  void close_after_replies(Session& session);
  void close_now(Session& session);
  [[nodiscard]] std::uint64_t connection_of(const Session& session) const;
  // Returns the session with this identity in the log, or null if the client is not connected to this node.
  [[nodiscard]] Session* find(const Caller& caller);

  [[nodiscard]] Sessions& sessions() { return sessions_; }
  [[nodiscard]] Users& users() { return users_; }
  [[nodiscard]] ConfigSync& config_sync() { return config_sync_; }
  [[nodiscard]] PubSub& pubsub() { return pubsub_; }
  [[nodiscard]] Pushes& pushes() { return pushes_; }
  [[nodiscard]] Tracking& tracking() { return tracking_; }
  [[nodiscard]] Monitors& monitors() { return monitors_; }
  [[nodiscard]] Events& events() { return events_; }
  [[nodiscard]] ClientOutput& output() { return output_; }
  [[nodiscard]] ProxiedClients& proxied() { return proxied_; }
  [[nodiscard]] RedisReplicas& redis_replicas() { return redis_replicas_; }
  [[nodiscard]] std::size_t waited_for_keys() const { return read_waits_.key_count(); }
  [[nodiscard]] std::uint64_t executing() const { return running_.session; }

  // GroupClients, in replying.cc and outcomes.cc
  void batch_begins(const Batch& batch) override;
  void batch_applied(const Batch& batch) override;
  void batch_lost(const Batch& batch, Outcome outcome) override;
  void term_began() override { blocked_.restart(); }
  void settings_changed() override;
  void caught_up() override;
  void state_replaced() override;
  bool snapshot_taken(const std::optional<Error>& error) override;
  void saved(const std::optional<Error>& error) override;
  void dumped(const BulkDone& done) override;

  // Replies, in replying.cc
  resp::Writer& open(const Applied& command) override;
  void close(const Applied& command, const Ran& ran) override;
  void queued_ran(const commands::Context& transaction, const commands::Command& command, Arguments arguments,
                  std::string_view reply) override;
  void run_on_node(const commands::Command& command, Arguments arguments, resp::Writer& reply) override;
  void denied(const commands::Command& command, Arguments arguments, std::string_view where) override;
  void user_changed(std::string_view name) override { users_.changed(name); }
  void users_replaced(const std::set<std::string>& names) override;
  void change_came(const commands::Context& context, std::string_view reply) override;
  void poisoned(Arguments arguments) override;

  // commands::Surroundings
  resp::Writer* waiting_client(const Caller& caller) override { return blocked_.serve(caller); }
  void notify(commands::Event event, std::string_view name, std::string_view key, std::uint32_t db) override {
    events_.notify(event, name, key, db);
  }
  std::uint64_t publish_applied(std::string_view channel, std::string_view message, bool sharded) override {
    return events_.publish_applied(channel, message, sharded);
  }
  [[nodiscard]] std::string refusal(std::uint32_t user, const commands::Command& command,
                                    Arguments arguments) const override {
    return state_.refusal(user, command, arguments);
  }
  [[nodiscard]] bool reads_every_key(std::uint32_t user, const commands::Command& command,
                                     Arguments arguments) const override {
    return state_.reads_every_key(user, command, arguments);
  }
  void refused(const commands::Command& command, Arguments arguments) override { denied(command, arguments, "lua"); }
  commands::ScriptHost* script_host() override { return &state_.scripts(); }
  commands::Effects* effects() override { return redis_replicas_.effects(); }

  // commands::ScriptHost::Watcher, in scripting.cc
  void script_runs(commands::ScriptHost::Running& running) override;
  void script_begins(const commands::Context& context) override;
  void script_calls(std::uint32_t db, const commands::Command& command, Arguments arguments) override;
  void script_called(const commands::Command& command, Arguments arguments, std::string_view reply) override;
  void script_refused(const commands::Command& command) override {
    if (running_.session != 0) output_.inner_runs().refuse(command);
  }
  void script_ended(bool again) override;
  void script_logs(int level, std::string_view line) override;
  [[nodiscard]] bool script_lacks_memory() const override { return group_.lacks_memory(); }

 private:
  struct Parked {
    std::uint64_t until_us;
    std::uint64_t session;
  };
  struct InPieces {
    std::uint64_t session;
    Pieces pieces;
    commands::MemoryDemand demand = {};
  };
  // A change that was forwarded to the leader because this node is a follower.
  struct Forwarded {
    std::uint64_t session = 0;
    std::uint64_t number = 0;
    std::uint64_t until_us = 0;
  };
  struct Pause {
    local::PauseMode mode = local::PauseMode::kNone;
    std::uint64_t until_ms = 0;
    std::set<SessionId> sessions;  // the sessions that the pause holds
  };
  // The state of the command being applied, from `open` to `close`.
  struct Serving {
    // The clients of the entry's remaining commands, if the entry is this node's own.
    std::span<const SessionId> writers;
    Session* session = nullptr;  // the session that gets the reply
    bool gone = false;           // the client's connection is closed
    std::size_t begin = 0;       // offset of the reply in the session's output
    std::uint64_t began_ns = 0;
    std::string unread;  // buffer for replies that no client reads
    resp::Writer nobody{unread, resp::Writer::Protocol::kResp2};
  };

  // The command that is running for a client of this node, either at apply or as a read.
  struct Running {
    std::uint64_t session = 0;          // 0 if no command runs, or its client is on another node
    bool caching = false;               // CLIENT CACHING preceded the command
    std::uint64_t queued_began_ns = 0;  // start time of the transaction's running command
    std::uint64_t called_began_ns = 0;  // start time of the command that a script has called
  };

  // Stands in for a CLIENT ONCE id that was rejected, so that the command it was meant for does not run without it.
  static constexpr std::string_view kIdRefused = "refused";
  static constexpr std::string_view kUnderNoId = "ERR The id before this command was not taken, so it has not run";
  static constexpr std::string_view kLoadingError = "LOADING Redis is loading the dataset in memory";
  static constexpr std::string_view kNoReplicasError = "NOREPLICAS Not enough good replicas to write.";
  static constexpr std::string_view kDisputedError =
      "MISCONF The nodes' copies of the data differ and no majority agrees: see their logs";

  // requests.cc
  void process(Session& session);
  void take_requests(Session& session);
  [[nodiscard]] bool take_parsed(Session& session);
  [[nodiscard]] bool waits_for_reader(Session& session);
  void give_up(Session& session, std::string_view why);
  bool take(Session& session, Arguments arguments);
  [[nodiscard]] std::string objection(Session& session, const commands::Command* command, Arguments arguments);
  [[nodiscard]] bool out_of_memory(const Session& session, const commands::Command& command);
  bool refuse(Session& session, const commands::Command* command, std::string_view why);
  bool refuse_exec(Session& session, const commands::Command& command, std::string_view why);
  void drop_http(Session& session);
  bool take_local(Session& session, const commands::Command& command, Arguments arguments);
  [[nodiscard]] static bool changes_other_users(const Session& session, const commands::Command& command,
                                                Arguments arguments);
  [[nodiscard]] bool may_follow_change(const Session& session, Arguments arguments) const;
  bool take_caching(Session& session);
  bool take_data(Session& session, const commands::Command& command, Arguments arguments);
  [[nodiscard]] bool changes_count(const Session& session, const commands::Command& command, Arguments arguments) const;
  void place_read(Session& session, Pending pending);
  bool propose(Session& session, commands::CommandId id, const commands::Command& command, Arguments arguments);
  void run_local(Session& session, const commands::Command& command, Arguments arguments, resp::Writer& reply);
  void answer_local(Session& session, const commands::Command& command, Arguments arguments, resp::Writer& reply,
                    bool in_transaction);
  void answer(Session& session, const std::function<void(resp::Writer&)>& write);
  void close_deleted(Session& session);
  void drop_consumed_input(Session& session);
  [[nodiscard]] bool debug_allowed(const Session& session) const;

  // early_clients.cc
  bool take_early(Session& session, const commands::Command& command, Arguments arguments);
  bool wait_once(Session& session);
  void release_early();

  // min_replicas.cc
  [[nodiscard]] bool lacks_replicas(const Session& session) const {
    return settings_.values().needs_replicas() && too_few_replicas(session);
  }
  [[nodiscard]] bool too_few_replicas(const Session& session) const;

  // memory_admission.cc
  // Returns the error for a write that no amount of eviction would make fit, and otherwise an empty string.
  [[nodiscard]] std::string_view size_error(const commands::MemoryDemand& demand, std::size_t encoded_bytes) const;
  // Holds the session if the write must wait, and answers it if it is refused.
  [[nodiscard]] Group::Admission admit_write(Session& session, const commands::Command& command, Arguments arguments,
                                             const commands::MemoryDemand& demand);
  // Reserves memory for the session's most recently logged write.
  void reserve_memory(const Session& session, const commands::MemoryDemand& demand);
  void release_awaiting_memory();

  // once.cc
  bool take_once(Session& session, const commands::Command& command, Arguments arguments);
  [[nodiscard]] std::string_view objection_to_id(const Session& session, const commands::Command& command) const;
  static void set_id(Session& session, std::string_view id);
  static void spend_id(Session& session);
  // Answers a request with `error`, unless the session's id shows that an earlier attempt has run or may still run.
  void answer_error(Session& session, const commands::Command& command, std::string_view error);
  [[nodiscard]] bool id_has_run(const Session& session) const;
  // For a read with an id whose barrier has passed. Returns false if no earlier attempt decides the reply.
  [[nodiscard]] bool answer_as_retry(Session& session, const Pending& head, std::string_view id_text);
  void note_proposed(std::string_view id_text);
  // Returns the arguments with the session's id appended. They are stored in `with_id`.
  static Arguments add_id(const Session& session, Pending& pending, CommandHeader& header, Arguments arguments,
                          std::vector<std::string_view>& with_id);

  // transactions.cc
  [[nodiscard]] static bool transaction_control(commands::CommandId id);
  bool take_transaction_control(Session& session, const commands::Command& command, Arguments arguments);
  bool take_watch(Session& session, const commands::Command& command, Arguments arguments);
  void run_watch(Session& session, Arguments arguments);
  void unwatch(Session& session);
  bool queue(Session& session, const commands::Command& command, Arguments arguments);
  bool take_exec(Session& session, const commands::Command& command);
  void forget_transaction(Session& session);
  // Returns the cluster-wide change to queue in place of the command. The result is empty if the command is queued
  // unchanged and runs on this node when EXEC reaches it.
  [[nodiscard]] std::vector<std::string> change_for_all(Session& session, const commands::Command& command,
                                                        Arguments arguments);

  // writing.cc
  std::uint64_t log(const CommandHeader& header, Arguments arguments, Session* writer);
  // Logs a client's write of any size. It becomes the session's newest pending request.
  void log_for(Session& session, const Pending& pending, const CommandHeader& header, Arguments arguments);
  void add_write(Session& session, const Pending& pending, const CommandHeader& header, Arguments arguments) noexcept;
  void keep_arguments(Session& session, Pending& pending, const CommandHeader& header, Arguments arguments);
  void send_in_pieces(Session& session, Pieces pieces);
  void cancel_fragments();
  void answer_forwarded(std::uint64_t session, std::uint64_t number, std::string_view reply);
  void doubt_forwarded();

  // reading.cc
  void pass_read_rounds();
  std::size_t prefetch_reads(std::span<const SessionId> sessions);
  void cancel_reads();
  [[nodiscard]] static bool read_awaits_write(const Session& session);
  bool run_read(Session& session);
  bool refuse_read(Session& session, const Pending& head, Arguments arguments);
  bool execute_read(Session& session, Pending& head, Arguments arguments, const Once& once);
  [[nodiscard]] bool still_leads(const Pending& read) const;
  void wait_for_entry(Session& session, Pending& read);
  void wait_for_round(Session& session, Pending& read);

  // waiting_reads.cc
  void begin_read_wait(Session& session, Pending& head, commands::ReadWait wait);
  void end_read_wait(Session& session);
  void wake_reads();
  void finish_read_wait(Session& session, bool with_error);
  void time_out_reads();

  // resuming.cc
  bool wait_for_room(Session& session);
  [[nodiscard]] bool wait_for_leader(Session& session);
  void process_resumed();
  void release_back_pressured();
  // CLIENT PAUSE holds clients of this node, never peers (redis-semantics, "Node-local things").
  [[nodiscard]] bool paused(const Session& session, const commands::Command& command) const;
  void end_pause();

  // scripting.cc
  bool take_script(Session& session, const commands::Command& command, Arguments arguments);
  [[nodiscard]] Arguments for_log(const commands::Command& command, Arguments arguments, commands::CommandId& id,
                                  std::vector<std::string_view>& replaced);
  void tell_script_log();
  bool move_to_log(Session& session, Pending& head, Arguments arguments, const Once& once);
  // Returns the error if the command may not run while a script is busy, and otherwise an empty string.
  [[nodiscard]] std::string_view busy_error(const Session& session, const commands::Command& command) const;

  // replying.cc
  void drain_all(std::span<const SessionId> sessions);
  void answer_overtaken(Session& session);
  void settled_write(Session& session, bool might_wait);

  // outcomes.cc
  [[nodiscard]] std::string cluster_down() const;
  void lose_write(Session& session, const CommandHeader& header, Arguments arguments, Outcome outcome);
  [[nodiscard]] static std::size_t place_of(const Session& session, std::uint64_t number);
  static void cancel_readers(Session& session, std::size_t write);

  Settings& settings_;
  Host& host_;
  Group& group_;
  StateMachine& state_;
  Peers& peers_;
  local::Actions& actions_;
  Statistics& statistics_;
  const Self& self_;
  const Time& now_;
  const std::function<std::string()> trouble_;

  CommandNames command_names_;
  Sessions sessions_;
  Users users_;
  ConfigSync config_sync_{settings_, host_, group_, peers_, users_, self_, now_};
  Pushes pushes_;
  PubSub pubsub_;
  Tracking tracking_;
  Monitors monitors_{sessions_, pushes_};
  Watches watches_;
  ClientOutput output_;
  Events events_;
  BlockedClients blocked_;
  ProxiedClients proxied_{*this, group_, peers_, now_};
  Migrations migrations_;
  ReadWaits read_waits_{state_.breather()};
  RedisReplicas redis_replicas_;
  DumpFile dump_file_;
  ProposedIds proposed_ids_;

  // The following queues hold sessions that wait for something other than their own log entries.
  // The sessions in parked_ wait for a leader, and are keyed by the time at which they are refused.
  std::multimap<std::uint64_t, SessionId> parked_;
  std::optional<std::uint64_t> leader_lost_us_;  // since when this node has known no leader
  std::deque<Parked> early_;
  std::deque<std::uint64_t> back_pressured_;
  std::deque<SessionId> awaiting_memory_;
  std::deque<std::uint64_t> resumed_;
  std::deque<InPieces> fragmenting_;
  std::deque<Forwarded> forwarded_;  // oldest first
  std::vector<std::uint64_t> waiting_for_snapshot_;
  Pause pause_;

  Serving serving_;
  Running running_;
  std::vector<std::pair<LogLevel, std::string>> script_log_;  // log lines of the script that is running as a read
  bool leaving_ = false;                                      // this node is shutting down and closing all connections
  bool busy_ = false;                                         // inside Host::serve_busy_clients
  std::vector<std::string_view> lookahead_arguments_;
  std::deque<std::vector<std::string_view>> read_commands_;
  std::size_t read_depth_ = 0;
  std::uint64_t http_logged_us_ = 0;
  std::uint32_t databases_ = settings_.values().databases;  // the count that SELECT has accepted so far
};

}  // namespace redraft::replica
