#include "server/replica/clients/client_layer.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "server/replica/clients/cross_shard/other_shards.h"
#include "server/replica/clients/writes/request_encoding.h"
#include "server/replica/local/local.h"
#include "server/replica/state/debug_poison.h"
#include "server/replica/state/shards/call_reply.h"

namespace redraft::replica {

ClientLayer::ClientLayer(Settings& settings, Host& host, Group& group, Peers& peers, CommitProtocol& commit_protocol,
                         local::Actions& actions, Statistics& statistics, Timings& timings, const Self& self,
                         const Time& now, std::function<std::string()> no_leader_reason)
    : settings_(settings),
      host_(host),
      group_(group),
      state_(group.state()),
      commit_protocol_(commit_protocol),
      actions_(actions),
      statistics_(statistics),
      self_(self),
      now_(now),
      output_(host, group, sessions_, monitors_, statistics, timings, self, now),
      services_{settings, host, group, state_, peers, statistics, self, now, sessions_, output_},
      redirects_(services_, commit_protocol.network(), config_sync_, leader_wait_, std::move(no_leader_reason)) {
  state_.scripts().set_watcher(&scripts_);
  state_.scripts().set_node(&script_inputs_);
}

// ---- Called by the host

Session& ClientLayer::connected(ClientAddress address) {
  ++statistics_.connections_received;
  Session& session = sessions_.open(std::move(address));
  session.connected_ms = session.active_ms = now_.monotonic_us / 1000;
  users_.log_out(session);
  session.parser.set_bulk_max(static_cast<std::int64_t>(settings_.values().proto_max_bulk_len));
  if (session.address().own_process) session.parser = resp::RequestParser::without_limits();
  dismissal_.connected(session);
  budget_.connected(session);
  return session;
}

void ClientLayer::output_taken(Session& session) {
  session.release(Hold::kSlowReader);
  reply_order_.drain(session);
  input_.process(session);
}

void ClientLayer::closed(Session& session) {
  proxied_.closed(session);
  while (pubsub_.forget_some(session)) host_.pump();
  tracking_.disable(session);
  monitors_.remove(session);
  blocked_.remove(session);
  cross_shard_.waits().end(session.id());
  proxy_sessions_.closed(session);
  users_.forget(session);
  pause_.forget(session);
  read_waits_.remove(session.id());
  searches_.forget(session.id());
  redis_replicas_.closed(session);
  if (!session.watched.empty()) watched_keys_.unwatch(session);
  sessions_.close(session);
}

// Admits a few local connections beyond maxclients, so that an operator can always connect.
bool ClientLayer::admit_admin(const ClientAddress& address) const {
  constexpr std::size_t kAdminClients = 4;
  const std::size_t connections = sessions_.count() - sessions_.on_links();
  return (address.loopback || address.unix_socket) && connections < settings_.values().maxclients + kAdminClients;
}

void ClientLayer::call_done(const ServerCallDone& done) {
  if (Session* const answered = migrations_.call_done(done)) reply_order_.drain(*answered);
}

// ---- Called by the node

void ClientLayer::reach_other_shards(OtherShards& shards) {
  other_shards_ = &shards;
  events_.reach_other_shards(shards);
  own_changes_.reach_other_shards(shards);
  search_dispatch_.reach_other_shards(shards);
  proxy_limits_.reach_other_shards(shards);
  commit_protocol_.participant().checks().use_index_memory(searches_.scans().memory());
  commit_protocol_.remote_queries().answer_info_with([this](const commands::Context& query) {
    Session stand_in(kNoSession, {});
    stand_in.proxy.sharded = true;
    local_commands_.run_queued(&stand_in, *query.command, query.arguments, query.reply);
  });
}

void ClientLayer::start(std::span<const UserChange> user_changes, bool has_cluster) {
  events_.attach_store();
  searches_.indexes().use_record(state_.record().indexing());
  searches_.scans().attach(*state_.store());
  config_sync_.start(user_changes, has_cluster);
  // Adopt the cluster's `databases` setting from the unapplied log now, so that SELECT does not accept a database that
  // exists only in this node's configuration.
  for (const UserChange& change : user_changes) {
    for (std::size_t i = 0; change.settings && i + 1 < change.words.size(); i += 2) {
      if (change.words[i] == "databases") static_cast<void>(settings_.set("databases", change.words[i + 1]));
    }
  }
}

void ClientLayer::run_reads() {
  searches_.scans().catch_up();
  blocked_reads_.wake();
  reply_order_.serve_passed_rounds();
  search_dispatch_.release();
}

void ClientLayer::release_leader_wait() {
  leader_wait_.release((group_.leading() || group_.leader_known()) && !config_sync_.withholds_data());
}

void ClientLayer::end_waits() {
  if (blocked_.doubt_is_due()) end_blocked_in_doubt();
  forwarded_changes_.time_out();
  blocked_reads_.time_out();
  blocked_.time_out();
  pause_.end_if_due();
  proxied_.turn();
  proxy_sessions_.turn();
  watched_keys_.turn();
  identity_gate_.turn();
  startup_wait_.release();
  const bool is_sharded = state_.store()->shards().active();
  if (is_sharded && std::exchange(slots_have_left_, false)) blocked_reads_.restart();
  gate_.release(drain_);
  if (is_sharded) cross_shard_.turn();
  searches_.turn(drain_);
  budget_.release([this](Session& session) {
    reply_order_.drain(session);
    input_.process(session);
  });
  input_.process_resumed();
  kills_.turn();
  // Clients that have waited for a lock go first, before the next lock on their keys is proposed.
  if (is_sharded) commit_protocol_.turn();
}

void ClientLayer::serve_while_loading() {
  events_.publish_relayed();
  startup_wait_.release();
  input_.process_resumed();
}

void ClientLayer::push_events() {
  events_.publish_relayed();
  events_.detect_isolation();
  events_.limit_backlog();
  proxied_.subscribers().turn();
  proxied_.publishers().turn();
  if (tracking_.any()) tracking_.broadcast();
  redis_replicas_.turn();
  rdb_saver_.turn();
}

std::uint64_t ClientLayer::next_step_us() const {
  const bool polls = redis_replicas_.busy() || rdb_saver_.polls() || memory_.any_waiting() || budget_.waiting() != 0;
  std::uint64_t next_us = std::min(leader_wait_.next_step_us(), proxied_.next_step_us());
  if (state_.store() != nullptr && state_.store()->shards().active() && !group_.diverged()) {
    const std::uint64_t shards_us = std::min(commit_protocol_.next_step_us(), cross_shard_.next_step_us());
    next_us = std::min(next_us, std::max(shards_us, now_.monotonic_us));
  }
  return polls ? std::min(next_us, now_.monotonic_us + 1000) : next_us;
}

void ClientLayer::follow(bool led) {
  if (led) events_.forget_tracked();
  cancel_reads();
  lost_writes_.cancel_fragments();
  if (!led) return;
  pause_.unpause();
  if (redirects_.cluster_enabled()) return;
  // Maintenance gives the clients that receive notifications some time to move first.
  sessions_.for_each([&](Session& session) {
    if (session.options.notices == Notices::kNone) send_to_master(session);
  });
}

void ClientLayer::send_to_master(Session& session) {
  const bool asks_sentinel = session.subscribed() && session.subscriptions->channels.contains("+switch-master");
  if (session.options.readonly || session.proxy.active || asks_sentinel) return;
  closer_.dismiss(session);
  closer_.close_after_replies(session);
}

void ClientLayer::lead() {
  script_inputs_.forget_logged();
  proxied_.term_began();
  identity_gate_.term_began();
  cancel_reads();  // cancels the ReadIndex rounds that this node began as a follower
  // Fragments of an earlier term remain if this node lost and regained leadership within one event loop iteration.
  lost_writes_.cancel_fragments();
}

// Answers the waiting clients of a node that was removed from its cluster. A blocked client can be served only by an
// entry of the term in which this node led. So if this node has applied its whole log, the clients that are still
// blocked were not served and can be redirected. Otherwise they get -INDOUBT.
void ClientLayer::leave() {
  const bool applied_all = group_.raft() != nullptr && state_.applied() == group_.raft()->last_index();
  applied_all ? restart_blocked() : end_blocked_in_doubt();
  leader_wait_.release(true);
}

void ClientLayer::close_all() {
  closer_.begin_shutdown();
  reply_order_.cancel_reads();
  closer_.kill_all();
}

void ClientLayer::cancel_reads() {
  reply_order_.cancel_reads();
  searches_.scans().rounds_cancelled();
  search_dispatch_.rounds_cancelled();
}

void ClientLayer::restart_blocked() {
  blocked_reads_.restart();
  blocked_.restart();
}

void ClientLayer::end_blocked_in_doubt() {
  blocked_reads_.restart();
  blocked_.end_in_doubt();
}

// ---- Called by node-local commands

void ClientLayer::answer_later(SessionId session_id, const std::function<void(resp::Writer&)>& write) {
  Session* session = sessions_.find(session_id);
  if (session == nullptr) return;
  write(session->writer());
  output_.report(*session);
  ready_.resume(*session, Hold::kBlocked);
  if (std::exchange(session->awaits_catalog, false) && session->closing) closer_.close_after_replies(*session);
}

void ClientLayer::reset(Session& session) {
  watched_keys_.end_transaction(session);
  monitors_.remove(session);
  while (pubsub_.forget_some(session)) host_.pump();
  tracking_.disable(session);
  session.options.notices = Notices::kNone;
  users_.log_out(session);
  proxied_.tickets().issue(session);
}

// The host ends the links that a removed secret has proven. This function closes the other connections of proxies.
void ClientLayer::secrets_changed() {
  sessions_.for_each([this](Session& session) {
    if (session.closing || session.proxy.proven == nullptr || session.proxy.proven->are_accepted(settings_)) return;
    session.closing = true;
    host_.close_client(session);  // without -CLOSED, because a proxy that has the new secret may continue
  });
  if (state_.store() == nullptr) return;
  group_.ticket_key().adopt(*state_.store());
  proxied_.tickets().renew_all();
}

// ---- Called by the group and its state machine

// Updates the state that this node derives from the cluster's settings.
void ClientLayer::settings_changed() {
  shared_settings_.adopt(state_);
  group_.ticket_key().adopt(*state_.store());
  proxied_.tickets().renew_all(kills_.adopt());
  const std::uint32_t databases = state_.store()->database_count();
  if (databases < std::exchange(databases_, databases)) {
    sessions_.for_each([&](Session& session) {
      // Close a session whose database does not exist in the cluster. It was selected before this node joined.
      if (session.db >= databases && !session.closing) closer_.kill(session);
    });
  }
  std::uint64_t& bulk_max = settings_.values().proto_max_bulk_len;
  const std::uint64_t before = std::exchange(bulk_max, state_.store()->setting_number("proto-max-bulk-len", bulk_max));
  if (bulk_max == before) return;
  sessions_.for_each([&](Session& session) {
    if (!session.address().own_process) session.parser.set_bulk_max(static_cast<std::int64_t>(bulk_max));
  });
}

void ClientLayer::caught_up() {
  if (users_.settled()) return;
  config_sync_.keep_strangers_out();
  users_.settle(*state_.store());
}

void ClientLayer::state_replaced() {
  events_.attach_store();
  searches_.scans().attach(*state_.store());
  watched_keys_.state_replaced();
  redis_replicas_.state_replaced();
  rdb_saver_.state_replaced();
  config_sync_.keep_strangers_out();
  users_.adopt();
  events_.forget_tracked();
  events_.miss_messages();
  proxied_.subscribers().messages_skipped();
  end_blocked_in_doubt();
}

void ClientLayer::snapshot_over(const std::optional<Error>& error) {
  redis_replicas_.snapshot_done(error.has_value());
  rdb_saver_.snapshot_over(error);
  proxied_.subscribers().snapshot_taken();
}

void ClientLayer::dumped(const BulkDone& done) {
  done.kind == BulkRequest::Kind::kDumpFile ? rdb_saver_.written(done) : redis_replicas_.dumped(done);
}

void ClientLayer::denied(std::uint32_t db, const commands::Command& command, Arguments arguments,
                         std::string_view where) {
  users_.note_denial(sessions_.find(running_.session), command, arguments, state_.acl_databases(db), state_.store(),
                     where, now_);
}

bool ClientLayer::describe_node(const commands::Command& command, Arguments arguments, resp::Writer& reply) {
  Session* const session = sessions_.find(running_.session);
  if (session == nullptr || local::find_local(command.id) == nullptr) return false;
  if (commands::may_block(command) && !group_.leading()) return false;  // only the leader can answer WAIT
  local_commands_.run_queued(session, command, arguments, reply);
  return true;
}

void ClientLayer::user_changed(std::string_view name) {
  if (users_.settled()) config_sync_.keep_strangers_out();
  users_.changed(name);
}

void ClientLayer::users_replaced(const std::set<std::string>& names) {
  if (users_.settled()) config_sync_.keep_strangers_out();
  users_.all_changed(names);
  config_sync_.acl_load_applied();
}

// Passes the reply of an applied change to settings or users to its requester on this node: ConfigSync, or a client
// whose change was forwarded to the leader. The command's first argument is the id of the requesting node.
void ClientLayer::change_applied(const commands::Context& context, std::string_view reply) {
  config_sync_.cluster_changed();
  other_shards_->catalog_changed();
  if (context.arguments[0] == kAdminRequester) return other_shards_->admin_entry_applied(context.origin, reply);
  if (context.arguments[0] != std::to_string(self_.node)) return;
  own_changes_.applied(context.origin, reply);
  const Session* session =
      find_caller(self_, sessions_, {self_.node, context.origin.connection, context.origin.number});
  if (session != nullptr) forwarded_changes_.answer(session->id(), context.origin.number, reply);
}

void ClientLayer::redirect_to_slot(const Caller& caller, std::uint32_t slot, resp::Writer& reply) {
  Session* const session = find_caller(self_, sessions_, caller);
  if (session == nullptr || session->pending.empty()) return reply.error("TRYAGAIN");  // no client reads this reply
  const Pending& request = session->pending.front();
  const bool would_lose_id =
      request.has_id && request.command->id != commands::CommandId::kExec && !session->proxy.active;
  would_lose_id ? reply.error(Redirects::kRetryWithId) : redirects_.redirect_to_slot(*session, slot, reply);
}

// This node no longer sees what happens to the slots' keys and channels.
void ClientLayer::slots_left(const store::SlotSet& slots) {
  slots_have_left_ = true;
  events_.forget_tracked();
  pubsub_.end_shard_channels([&](std::string_view name) { return slots.contains(store::slot_of(name)); });
}

bool ClientLayer::knows_receivers() const {
  if (running_.session == kNoSession) return false;
  if (!proxied_.awaits_subscribers()) return true;
  const Session* const publisher = services_.sessions.find(running_.session);
  return publisher != nullptr && !publisher->proxy.active;
}

void ClientLayer::forwarded_messages_lost(store::ShardId shard) {
  if (!state_.replaying()) {
    host_.log(LogLevel::kWarning, fmt::format("Shard {} has dropped pub/sub messages before they could be forwarded: "
                                              "disconnecting the proxied subscribers so that they notice",
                                              shard));
  }
  events_.backlog().add_lost(state_.applied().value);
  proxied_.subscribers().messages_skipped();
}

void ClientLayer::poisoned(Arguments arguments) {
  const std::optional<DebugPoison> poison = DebugPoison::parse(arguments);
  if (!poison || poison->spared_node == self_.node || (poison->on_replay && !state_.replaying())) return;
  if (poison->read_word) return group_.poison().reads().set_trap(*poison->read_word, poison->kind);
  host_.crash(poison->kind);
}

}  // namespace redraft::replica
