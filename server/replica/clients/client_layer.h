#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/clients/backpressure.h"
#include "server/replica/clients/blocking/blocked_clients.h"
#include "server/replica/clients/blocking/blocked_reads.h"
#include "server/replica/clients/blocking/read_waits.h"
#include "server/replica/clients/client_input.h"
#include "server/replica/clients/client_kills.h"
#include "server/replica/clients/client_output.h"
#include "server/replica/clients/client_pause.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/clients/config_sync.h"
#include "server/replica/clients/dismissal.h"
#include "server/replica/clients/dispatcher.h"
#include "server/replica/clients/events.h"
#include "server/replica/clients/identity_gate.h"
#include "server/replica/clients/leader_wait.h"
#include "server/replica/clients/local_commands.h"
#include "server/replica/clients/proxy/proxied_clients.h"
#include "server/replica/clients/proxy/proxy_sessions.h"
#include "server/replica/clients/rdb_saver.h"
#include "server/replica/clients/reads/reads.h"
#include "server/replica/clients/reads/reply_order.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/clients/redis_replicas.h"
#include "server/replica/clients/refusals.h"
#include "server/replica/clients/running_command.h"
#include "server/replica/clients/script_input_source.h"
#include "server/replica/clients/scripts.h"
#include "server/replica/clients/search/search_dispatch.h"
#include "server/replica/clients/search/searches.h"
#include "server/replica/clients/shared_settings.h"
#include "server/replica/clients/startup_wait.h"
#include "server/replica/clients/users.h"
#include "server/replica/clients/writes/applied_replies.h"
#include "server/replica/clients/writes/forwarded_changes.h"
#include "server/replica/clients/writes/idempotency.h"
#include "server/replica/clients/writes/lost_writes.h"
#include "server/replica/clients/writes/memory_admission.h"
#include "server/replica/clients/writes/migrations.h"
#include "server/replica/clients/writes/min_replicas.h"
#include "server/replica/clients/writes/proposer.h"
#include "server/replica/clients/writes/transactions.h"
#include "server/replica/clients/writes/watched_keys.h"
#include "server/replica/clients/writes/writes.h"
#include "server/replica/group/group.h"
#include "server/replica/host.h"
#include "server/replica/local/actions.h"
#include "server/replica/subscribers/monitors.h"
#include "server/replica/subscribers/pubsub.h"
#include "server/replica/subscribers/pushes.h"
#include "server/replica/subscribers/sessions.h"
#include "server/replica/subscribers/tracking.h"

namespace redraft::replica {

// The clients connected to this node. This class owns the parts that serve them, and passes on the calls of the host,
// the node and the group. The parts use only the group's public functions and know nothing of the log or disks.
//
// A request goes from ClientInput to the Dispatcher, and from there to Writes, Reads, Transactions, Scripts or
// LocalCommands. AppliedReplies and LostWrites answer writes, and ReplyOrder keeps each connection's replies in order.
class ClientLayer final : public GroupClients {
 public:
  using Arguments = std::span<const std::string_view>;

  // All references must outlive this object. `actions` is the interface for node-local commands. `no_leader_reason`
  // completes the sentence "The cluster ..." of a -CLUSTERDOWN error, or returns an empty string.
  ClientLayer(Settings& settings, Host& host, Group& group, Peers& peers, CommitProtocol& commit_protocol,
              local::Actions& actions, Statistics& statistics, Timings& timings, const Self& self, const Time& now,
              std::function<std::string()> no_leader_reason);

  // ---- Called by the host, through Replica
  [[nodiscard]] Session& connected(ClientAddress address);
  [[nodiscard]] ClientInput& input() { return input_; }
  void output_taken(Session& session);
  void closed(Session& session);
  [[nodiscard]] bool admit_admin(const ClientAddress& address) const;
  void call_done(const ServerCallDone& done);

  // ---- Called by the node
  // Must be called before any client connects. `shards` must outlive the clients' last request.
  void reach_other_shards(OtherShards& shards);
  // Called once the data directory is loaded.
  void start(std::span<const UserChange> user_changes, bool has_cluster);
  // Called after committed entries were applied. Runs the reads whose barrier has now passed.
  void run_reads();
  // Resumes the clients that wait for a leader, or refuses their requests if they have waited too long.
  void release_leader_wait();
  // Handles the timeouts of blocked, paused and otherwise held clients, except those that wait for a leader. Then
  // continues to parse the input of the resumed sessions.
  void end_waits();
  // Serves clients while the data directory is loading. An event loop iteration does no other work during that time.
  void serve_while_loading();
  void push_events();
  // Called when this node's Raft role has changed and it is not the leader. `led` is true if it was the leader until
  // now.
  void follow(bool led);
  // Closes the connection after its pending replies, which makes a plain or Sentinel client look for the master again.
  // READONLY clients stay connected, and so do proxied clients and subscribers of +switch-master, which are told.
  void send_to_master(Session& session);
  void lead();
  // Called when this node has been removed from its cluster.
  void leave();
  void close_all();
  // `next_step_us` returns the monotonic time at which the clients next need an event loop iteration. `work_is_left`
  // returns true if they need one immediately.
  [[nodiscard]] std::uint64_t next_step_us() const;
  [[nodiscard]] bool work_is_left() const {
    return !ready_.empty() || events_.work_is_left() || config_sync_.work_is_left() || gate_.work_is_left() ||
           searches_.work_is_left() || identity_gate_.work_is_left() || proxied_.work_is_left() ||
           kills_.work_is_left();
  }

  // ---- Called by node-local commands
  // Writes exactly one reply to a session that was held with Hold::kBlocked, and resumes the session.
  void answer_later(SessionId session_id, const std::function<void(resp::Writer&)>& write);
  // Handles CLIENT UNBLOCK. Returns false if the session is not blocked.
  [[nodiscard]] bool unblock(Session& session, bool with_error) {
    return blocked_reads_.unblock(session, with_error) || blocked_.unblock(session, with_error) ||
           cross_shard_.waits().unblock(session, with_error);
  }
  void reset(Session& session);
  // Called when this node's cluster-secret or proxy-secret, or the second value of one, has changed.
  void secrets_changed();
  [[nodiscard]] bool awaits_snapshot() const { return rdb_saver_.has_clients() || redis_replicas_.awaits_snapshot(); }

  [[nodiscard]] Sessions& sessions() { return sessions_; }
  [[nodiscard]] Users& users() { return users_; }
  [[nodiscard]] ClientKills& kills() { return kills_; }
  [[nodiscard]] RdbSaver& dump_file() { return rdb_saver_; }
  [[nodiscard]] ConfigSync& config_sync() { return config_sync_; }
  [[nodiscard]] PubSub& pubsub() { return pubsub_; }
  [[nodiscard]] Pushes& pushes() { return pushes_; }
  [[nodiscard]] Tracking& tracking() { return tracking_; }
  [[nodiscard]] Monitors& monitors() { return monitors_; }
  [[nodiscard]] Events& events() { return events_; }
  [[nodiscard]] ClientOutput& output() { return output_; }
  [[nodiscard]] Closer& closer() { return closer_; }
  [[nodiscard]] Dismissal& dismissal() { return dismissal_; }
  [[nodiscard]] ClientPause& pause() { return pause_; }
  [[nodiscard]] Redirects& redirects() { return redirects_; }
  [[nodiscard]] Proposer& proposer() { return proposer_; }
  [[nodiscard]] ClientBudget& budget() { return budget_; }
  void tick_budget() { budget_.tick(memory_.any_waiting(), memory_.take_progress()); }
  [[nodiscard]] ForwardedChanges& forwarded_changes() { return forwarded_changes_; }
  [[nodiscard]] ProxiedClients& proxied() { return proxied_; }
  [[nodiscard]] RedisReplicas& redis_replicas() { return redis_replicas_; }
  [[nodiscard]] MinReplicas& min_replicas() { return min_replicas_; }
  [[nodiscard]] ReadWaits& read_waits() { return read_waits_; }
  [[nodiscard]] Scripts& scripts() { return scripts_; }
  [[nodiscard]] Searches& searches() { return searches_; }
  [[nodiscard]] ScriptInputSource& script_inputs() { return script_inputs_; }
  [[nodiscard]] bool awaits_subscribers() const { return proxied_.awaits_subscribers(); }

  // GroupClients
  void batch_begins(const Batch& batch) override { applied_replies_.batch_begins(batch); }
  void batch_applied(const Batch& batch) override { applied_replies_.batch_applied(batch); }
  void batch_lost(const Batch& batch, Outcome outcome) override {
    script_inputs_.forget_logged();
    lost_writes_.batch_lost(batch, outcome);
  }
  void log_script_inputs() override { script_inputs_.log_changes(); }
  void term_began() override {
    restart_blocked();
    proxied_.subscribers().term_began();
  }
  void settings_changed() override;
  void caught_up() override;
  void state_replaced() override;
  void snapshot_over(const std::optional<Error>& error) override;
  void dumped(const BulkDone& done) override;

  // Replies
  resp::Writer& open(const Applied& command) override { return applied_replies_.open(command); }
  void close(const Applied& command, const Ran& ran) override { applied_replies_.close(command, ran); }
  void queued_ran(const commands::Context& transaction, const commands::Command& command, Arguments arguments,
                  std::string_view reply) override {
    applied_replies_.queued_ran(transaction, command, arguments, reply);
  }
  void run_on_node(const commands::Command& command, Arguments arguments, resp::Writer& reply) override {
    // CONFIG GET must show a shared setting that the same transaction has changed.
    if (command.id == commands::CommandId::kConfigGet) shared_settings_.adopt(state_);
    local_commands_.run_queued(sessions_.find(running_.session), command, arguments, reply);
  }
  void denied(std::uint32_t db, const commands::Command& command, Arguments arguments, std::string_view where) override;
  void user_changed(std::string_view name) override;
  void users_replaced(const std::set<std::string>& names) override;
  void change_applied(const commands::Context& context, std::string_view reply) override;
  void poisoned(Arguments arguments) override;
  void redirect_to_slot(const Caller& caller, std::uint32_t slot, resp::Writer& reply) override;
  void slots_left(const store::SlotSet& slots) override;
  [[nodiscard]] bool knows_receivers() const override;
  void forwarded_messages_lost(store::ShardId shard) override;

  // commands::Surroundings
  resp::Writer* waiting_client(const Caller& caller) override { return blocked_.serve(caller); }
  void notify(commands::Event event, std::string_view name, std::string_view key, std::uint32_t db) override {
    if (events_.any_enabled()) events_.notify(event, name, key, db, Events::Cause::kLoggedWrite);
  }
  void count_expired_key() override { events_.count_expired_key(); }
  [[nodiscard]] bool wants_events() const override { return events_.any_enabled(); }
  [[nodiscard]] bool wants_event_fields() const override { return events_.wants_fields(); }
  void notify_fields(std::string_view name, std::string_view key, std::uint32_t db,
                     const commands::EventFields& fields) override {
    events_.notify_fields(name, key, db, fields, Events::Cause::kLoggedWrite);
  }
  std::uint64_t deliver(std::string_view channel, std::string_view message, bool sharded, MessageRoute route) override {
    return events_.publish_applied(channel, message, sharded, route);
  }
  std::uint64_t count_receivers(std::string_view channel, bool sharded) override {
    return events_.count_receivers(channel, sharded);
  }
  [[nodiscard]] std::string refusal(std::uint32_t user, std::uint32_t db, const commands::Command& command,
                                    Arguments arguments) const override {
    return state_.refusal(user, db, command, arguments);
  }
  [[nodiscard]] bool reads_every_key(std::uint32_t user, std::uint32_t db, const commands::Command& command,
                                     Arguments arguments) const override {
    return state_.reads_every_key(user, db, command, arguments);
  }
  void refused(std::uint32_t db, const commands::Command& command, Arguments arguments) override {
    denied(db, command, arguments, "lua");
  }
  bool describe_node(const commands::Command& command, Arguments arguments, resp::Writer& reply) override;
  commands::ScriptHost* script_host() override { return &state_.scripts(); }
  commands::Effects* effects() override { return redis_replicas_.effects(); }
  // Only the client's own node runs the searches of a logged transaction.
  search::Indexes* indexes() override { return running_.session != kNoSession ? &searches_.indexes() : nullptr; }

 private:
  void cancel_reads();
  void restart_blocked();
  void end_blocked_in_doubt();

  Settings& settings_;
  Host& host_;
  Group& group_;
  StateMachine& state_;
  CommitProtocol& commit_protocol_;
  local::Actions& actions_;
  Statistics& statistics_;
  const Self& self_;
  const Time& now_;
  OtherShards* other_shards_ = nullptr;

  // Each component below calls only components that are declared before it. The exceptions are the callbacks that
  // `users_`, `pushes_`, `tracking_` and `reads_` are given.
  Sessions sessions_;
  Users users_{settings_,
               state_.users(),
               sessions_,
               state_.breather(),
               [this](Session& session) { closer_.close_deleted(session); },
               [this](Session& session) { proxied_.tickets().renew(session); }};
  Pushes pushes_{sessions_, state_.breather(),
                 [this](Session& session) { session.evicted ? host_.output_ready(session) : output_.report(session); }};
  Tracking tracking_{sessions_, pushes_, [this] { events_.observe_keys(); }};

  PubSub pubsub_{pushes_};
  Monitors monitors_{sessions_, pushes_};
  ClientOutput output_;
  const ClientServices services_;
  OwnChanges own_changes_{services_};
  ConfigSync config_sync_{settings_, host_, group_, own_changes_, users_, now_};
  SharedSettings shared_settings_{settings_, host_, actions_, now_};
  RdbSaver rdb_saver_{group_, host_, settings_, statistics_, now_};
  RunningCommand running_;
  Closer closer_{services_};
  ScriptInputSource script_inputs_{services_, pubsub_};

  // Held sessions
  ReadyQueue ready_{services_};
  LeaderWait leader_wait_{services_, ready_};
  StartupWait startup_wait_{services_, users_, config_sync_, ready_};
  Backpressure backpressure_{services_};
  ClientBudget budget_{services_, running_, closer_};
  ClientPause pause_{services_, ready_};
  ClientKills kills_{services_, own_changes_, users_, closer_, ready_};

  // Redis replicas, push messages and proxies
  RedisReplicas redis_replicas_{services_, actions_, closer_, commit_protocol_};
  Events events_{services_, running_, pubsub_, tracking_, closer_, redis_replicas_};
  ProxiedClients proxied_{services_, commit_protocol_.network(), users_, kills_, pubsub_, pushes_, events_, closer_,
                          ready_};

  // Checks and error replies
  Redirects redirects_;
  MinReplicas min_replicas_{services_, redis_replicas_};
  WatchedKeys watched_keys_{services_, proxied_};
  Idempotency idempotency_{services_};
  Refusals refusals_{services_, watched_keys_, idempotency_};
  ShardGate gate_{services_, commit_protocol_, ready_, redirects_};

  // Writes
  Proposer proposer_{services_};
  ProxySessions proxy_sessions_{services_, proxied_, closer_, ready_, proposer_, watched_keys_};
  ForwardedChanges forwarded_changes_{services_, ready_, redirects_, proposer_};
  MemoryAdmission memory_{services_, refusals_, proposer_, budget_};
  Writes writes_{services_, backpressure_, redirects_, min_replicas_,  idempotency_,
                 refusals_, proposer_,     memory_,    proxy_sessions_};
  Migrations migrations_{services_, proposer_};

  // Reads and replies
  const std::function<void(Session&)> drain_ = [this](Session& session) { reply_order_.drain(session); };
  ReadWaits read_waits_{state_.breather()};
  Searches searches_{services_};
  Reads reads_{services_,    running_,    users_,      pushes_,   monitors_,  events_,
               proxied_,     read_waits_, migrations_, closer_,   redirects_, watched_keys_,
               idempotency_, writes_,     gate_,       searches_, budget_,    drain_};
  ReplyOrder reply_order_{services_, closer_, ready_, backpressure_, reads_};
  BlockedReads blocked_reads_{services_, read_waits_, redirects_, reply_order_};
  BlockedClients blocked_{services_, proxied_, redirects_, proposer_, reply_order_};
  Dismissal dismissal_{services_, closer_, blocked_};
  LostWrites lost_writes_{services_, redirects_, proposer_, reply_order_};
  AppliedReplies applied_replies_{services_,    running_,        pushes_,         tracking_,
                                  monitors_,    redis_replicas_, events_,         blocked_,
                                  idempotency_, reply_order_,    proxy_sessions_, proxied_.publishers()};

  // Dispatch
  LocalCommands local_commands_{services_, actions_, pushes_, closer_};
  Transactions transactions_{services_, redirects_, min_replicas_, watched_keys_,  refusals_,
                             memory_,   writes_,    reads_,        local_commands_};
  Scripts scripts_{services_,     running_,  tracking_, monitors_, events_, redirects_,
                   min_replicas_, refusals_, memory_,   writes_,   reads_};
  FlowControl flow_{services_, commit_protocol_.window(), budget_, memory_, ready_, refusals_};
  CrossShardCommands cross_shard_{services_, commit_protocol_, ready_, events_,         watched_keys_, idempotency_,
                                  refusals_, writes_,          reads_, local_commands_, proxied_,      flow_};
  KeyRouter key_router_{services_, redirects_, watched_keys_, idempotency_, refusals_, gate_, cross_shard_};
  SearchDispatch search_dispatch_{services_, ready_, redirects_, refusals_, forwarded_changes_,
                                  writes_,   reads_, searches_,  users_};
  ProxyLimits proxy_limits_{services_, ready_, idempotency_, refusals_};
  IdentityGate identity_gate_{services_, ready_, refusals_, closer_};
  RequestChecks checks_{services_, users_,     config_sync_, proxied_, closer_,       startup_wait_,
                        pause_,    redirects_, refusals_,    scripts_, identity_gate_};
  const Dispatcher::Handlers handlers_{writes_, reads_, local_commands_, transactions_, scripts_, search_dispatch_};
  Dispatcher dispatcher_{services_, checks_,       redirects_,  min_replicas_,   idempotency_, refusals_,
                         memory_,   proxy_limits_, key_router_, proxy_sessions_, handlers_};
  ClientInput input_{services_, closer_, ready_, leader_wait_, backpressure_, memory_, scripts_, dispatcher_, budget_};

  bool slots_have_left_ = false;  // since the blocked reads were last run
  // The number of databases that SELECT has allowed so far.
  std::uint32_t databases_ = settings_.values().databases;
};

}  // namespace redraft::replica
