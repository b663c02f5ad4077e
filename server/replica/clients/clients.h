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
#include "server/replica/listeners/monitors.h"
#include "server/replica/listeners/pubsub.h"
#include "server/replica/listeners/pushes.h"
#include "server/replica/listeners/sessions.h"
#include "server/replica/listeners/tracking.h"
#include "server/replica/local/actions.h"

namespace redraft::replica {

// The clients that are connected to this node: from their bytes to permitted requests, to the group or to the node's
// own commands, and back in the order of the requests. MULTI's queue, subscriptions, MONITOR and all waiting ends here.
// Knows the group by its public functions, and neither the log nor disks.
class Clients final : public GroupClients, public commands::ScriptHost::Watcher {
 public:
  using Arguments = std::span<const std::string_view>;

  // All outlive this. `actions` is what node-local commands may ask for, `trouble` says why there is no leader.
  Clients(Settings& settings, Host& host, Group& group, Peers& peers, local::Actions& actions, Statistics& statistics,
          Timings& timings, const Self& self, const Time& now, std::function<std::string()> trouble);

  // ---- For the host, requests.cc
  [[nodiscard]] Session& connected(ClientAddress address);
  [[nodiscard]] std::span<char> input_space(Session& session, std::size_t suggested);
  void input(Session& session, std::size_t size);
  void output_taken(Session& session);
  void closed(Session& session);
  [[nodiscard]] bool admit_admin(const ClientAddress& address) const;
  void call_done(const ServerCallDone& done) { migrations_.call_done(done); }

  // ---- For the node's turns, clients.cc
  // The directory is loaded.
  void start(std::span<const UserChange> user_changes, bool has_cluster);
  // This node belongs to a cluster that others founded.
  void join_cluster() { users_.join_cluster(); }
  [[nodiscard]] const local::Actions& actions() const { return actions_; }
  // What was committed is applied: reads whose barrier that was.
  void run_reads();
  // Clients that waited for a leader go on, or are told that there is none.
  void release_parked(bool leader_is_known);
  void end_waits();
  // All that a turn has to do while the directory loads.
  void serve_early();
  // Large commands go on, as far as there is room.
  void propose_fragments();
  void push_events();
  // Another node leads, or none. `led`: this one did until now.
  void follow(bool led);
  void lead();
  // This node was removed from its cluster.
  void leave();
  void close_all();
  // Monotonic; and whether something is to be done now.
  [[nodiscard]] std::uint64_t next_step_us() const;
  [[nodiscard]] bool work_is_left() const {
    return !resumed_.empty() || events_.work_is_left() || config_sync_.work_is_left();
  }

  // ---- For node-local commands, clients.cc
  // Exactly one reply to a session that was held with Hold::kBlocked, which goes on.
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
  // By the leader's log; answered when the entry is applied here, or in doubt when that takes too long.
  void propose_or_forward(Session& session, const commands::Command& command, Arguments arguments);
  [[nodiscard]] bool busy() const { return busy_; }
  [[nodiscard]] bool cluster_enabled() const;
  // On the leader: the replicas that count for min-replicas-to-write.
  [[nodiscard]] std::uint64_t good_replicas() const;
  // This client's reads are answered by this node, whoever leads, at the leader's read index: after READONLY, and where
  // no redirect tells plain clients of the leader.
  [[nodiscard]] bool reads_here(const Session& session) const {
    return (session.readonly || (!session.proxied && !cluster_enabled())) && !group_.halted();
  }

  // ---- For its parts: the requests of a connection
  bool take_elsewhere(Session& session, const commands::Command& command, Arguments arguments);
  void redirect(Session& session, const commands::Command& command, Arguments arguments, resp::Writer& reply);
  void redirect(Session& session, const Pending& pending, Arguments arguments, resp::Writer& reply);
  bool refuse_write(Session& session, const commands::Command& command);
  void take_read(Session& session, const commands::Command& command, Arguments arguments, bool tries = false);
  // An entry of the node itself on behalf of a session, whose newest request it is.
  void propose_for(Session& session, commands::CommandId id, const commands::Command& command, Arguments arguments);
  void log_again(Session& session, const CommandHeader& header, Arguments arguments);
  // The reply to the write at the session's front is written. `index`: where the newest one that is applied took
  // effect.
  void answered_write(Session& session, std::uint64_t index);
  // Writes the replies that are due at the front of the session, in the order of its requests.
  void drain(Session& session);
  void resume(Session& session, Hold hold);
  void restart_read_waits();
  void close_after_replies(Session& session);
  void close_now(Session& session);
  [[nodiscard]] std::uint64_t connection_of(const Session& session) const;
  // The client that the log names so, if it is connected here.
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
  // Sent to the leader, since this node was none.
  struct Forwarded {
    std::uint64_t session = 0;
    std::uint64_t number = 0;
    std::uint64_t until_us = 0;
  };
  struct Pause {
    local::PauseMode mode = local::PauseMode::kNone;
    std::uint64_t until_ms = 0;
    std::set<SessionId> sessions;  // whom it holds
  };
  // The command that is applied, from `open` to `close`.
  struct Serving {
    std::span<const SessionId> writers;  // of it and those behind it in its entry, where that is this node's own
    Session* session = nullptr;          // who gets the reply
    bool gone = false;                   // the connection is closed
    std::size_t begin = 0;               // of the reply in its output
    std::uint64_t began_ns = 0;
    std::string unread;  // replies for nobody
    resp::Writer nobody{unread, resp::Writer::Protocol::kResp2};
  };

  // The command that runs for a client here, applied or read.
  struct Running {
    std::uint64_t session = 0;          // 0: none, or another node's
    bool caching = false;               // CLIENT CACHING came before it
    std::uint64_t queued_began_ns = 0;  // the one of a transaction that runs
    std::uint64_t called_began_ns = 0;  // the one that a script has called
  };

  // In place of an id that was not taken: what it was for must not run without it.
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
  // The error for a write that no amount of eviction would make fit; empty for any other.
  [[nodiscard]] std::string_view size_error(const commands::MemoryDemand& demand, std::size_t encoded_bytes) const;
  // Holds the session if the write must wait, and answers it if it is refused.
  [[nodiscard]] Group::Admission admit_write(Session& session, const commands::Command& command, Arguments arguments,
                                             const commands::MemoryDemand& demand);
  // For the session's write that was logged last.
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
  // The arguments with the session's id behind them, in `with_id`.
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
  // What is to be queued in the command's place; empty when it stays as it is, and answers in its turn on this node.
  [[nodiscard]] std::vector<std::string> change_for_all(Session& session, const commands::Command& command,
                                                        Arguments arguments);

  // writing.cc
  std::uint64_t log(const CommandHeader& header, Arguments arguments, Session* writer);
  // A client's, of any size, which is its newest request from now on.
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
  // Why the command may not run beside the script under way, as an error line; empty when it may.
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

  // Sessions that wait for something other than their own log entries.
  std::multimap<std::uint64_t, SessionId> parked_;  // waiting for a leader, by when they are refused
  std::optional<std::uint64_t> leader_lost_us_;     // since when this node has known no leader
  std::deque<Parked> early_;
  std::deque<std::uint64_t> back_pressured_;
  std::deque<SessionId> awaiting_memory_;
  std::deque<std::uint64_t> resumed_;
  std::deque<InPieces> fragmenting_;
  std::deque<Forwarded> forwarded_;  // the oldest first
  std::vector<std::uint64_t> waiting_for_snapshot_;
  Pause pause_;

  Serving serving_;
  Running running_;
  std::vector<std::pair<LogLevel, std::string>> script_log_;  // what the script that runs as a read has to say
  bool leaving_ = false;                                      // this node ends, and with it all connections
  bool busy_ = false;                                         // inside Host::serve_busy_clients
  std::vector<std::string_view> lookahead_arguments_;
  std::deque<std::vector<std::string_view>> read_commands_;
  std::size_t read_depth_ = 0;
  std::uint64_t http_logged_us_ = 0;
  std::uint32_t databases_ = settings_.values().databases;  // the count that SELECT has accepted so far
};

}  // namespace redraft::replica
