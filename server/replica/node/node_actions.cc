#include "server/replica/node/node_actions.h"

#include <algorithm>
#include <array>

#include "server/commands/populate.h"
#include "server/commands/search/access.h"
#include "server/replica/node/node.h"
#include "server/replica/peer_port.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

namespace {

constexpr std::string_view kNoClusterToSave = "ERR This node has not bootstrapped or joined a cluster yet";

raft::MemberChangeKind raft_change_kind(local::MemberChange change) {
  return change == local::MemberChange::kForget    ? raft::MemberChangeKind::kRemove
         : change == local::MemberChange::kPromote ? raft::MemberChangeKind::kPromote
                                                   : raft::MemberChangeKind::kDemote;
}

}  // namespace

Settings& NodeActions::settings() {
  return node_.settings();
}

Statistics& NodeActions::statistics() {
  return node_.statistics();
}

local::CommandLog& NodeActions::command_log(local::CommandLog::Kind kind) {
  return node_.timings().command_log(kind);
}

local::LatencyMonitor& NodeActions::latency() {
  return node_.timings().latency();
}

local::HotKeys& NodeActions::hot_keys() {
  return node_.timings().hot_keys();
}

local::ShardCommands* NodeActions::shard_commands() {
  return node_.shard_services().job_commands();
}

void NodeActions::kill(Session& session) {
  node_.clients().closer().kill(session);
}

bool NodeActions::revoke_logins(Session& caller, const local::Kill& kill) {
  ClientLayer& clients = node_.clients();
  if (!clients.kills().concerns_logins(kill.scope)) return false;
  if (clients.proxied().proofs().any_shard_lacks(Feature::kRevocations)) return false;
  clients.kills().revoke(caller, kill);
  return true;
}

bool NodeActions::unblock(Session& session, bool with_error) {
  return node_.clients().unblock(session, with_error);
}

void NodeActions::pause(local::PauseMode mode, std::uint64_t until_monotonic_ms) {
  node_.clients().pause().pause(mode, until_monotonic_ms);
}

void NodeActions::unpause() {
  node_.clients().pause().unpause();
}

void NodeActions::forget_connection_state(Session& session) {
  node_.clients().reset(session);
}

bool NodeActions::may_use_index(const commands::AclUser& user, const commands::Command& command,
                                std::span<const std::string_view> arguments, commands::AclDatabases databases) {
  const store::Store* const store = node_.group().state().store();  // null while the node loads
  return store == nullptr || commands::may_use_index(user, *store, command, arguments, databases, breather());
}

store::Breather& NodeActions::breather() {
  return node_.group().state().breather();
}

void NodeActions::each_session(const std::function<void(Session&)>& visit) {
  node_.clients().sessions().for_each([&](Session& session) {
    if (session.is_client()) visit(session);
  });
}

Session* NodeActions::find_session(std::uint64_t id) {
  return node_.clients().sessions().find_client(id);
}

void NodeActions::serve_proxy(Session& session, std::span<const std::string_view> arguments, resp::Writer& reply) {
  node_.clients().proxied().serve(session, arguments, reply);
}

std::vector<std::string> NodeActions::standalone_proxies() {
  return node_.clients().proxied().reports().lines();
}

void NodeActions::redirect_tracking_to(std::uint64_t client_id) {
  node_.clients().proxied().tracking_redirected(*find_session(client_id));
}

// ---- Push messages

PubSub& NodeActions::pubsub() {
  return node_.clients().pubsub();
}

Tracking& NodeActions::tracking() {
  return node_.clients().tracking();
}

std::uint64_t NodeActions::publish(std::string_view channel, std::string_view message, bool sharded) {
  return node_.clients().events().publish(channel, message, sharded);
}

void NodeActions::start_monitor(Session& session) {
  node_.clients().monitors().add(session);
}

// ---- Users

const commands::AclUsers& NodeActions::users() const {
  return node_.clients().users().present();
}

local::AclLog& NodeActions::acl_log() {
  return node_.clients().users().log();
}

void NodeActions::log_in(Session& session, std::string_view user) {
  node_.clients().users().log_in(session, user);
  node_.clients().proxied().tickets().issue(session);
}

void NodeActions::random_bytes(std::span<char> into) {
  node_.host().random_bytes(into);
}

// ---- Commands that crash nodes

void NodeActions::log_poison(Session& session, std::span<const std::string_view> arguments) {
  const Command& debug = *commands::find_command(CommandId::kDebug);
  if (!node_.group().leading()) return node_.clients().redirects().redirect(session, debug, {}, session.writer());
  node_.clients().proposer().propose_for(session, CommandId::kPoison, debug, arguments);
}

void NodeActions::allow_poison_reads() {
  node_.group().poison().allow_reads();
}

void NodeActions::skip_halting_command(Session& session, std::uint64_t index) {
  node_.skip_requests().begin(session, index, node_.now());
}

Result<std::string> NodeActions::describe_halt() const {
  return node_.group().poison().describe_loss();
}

// ---- WAIT and WAITAOF, which count the nodes on which the connection's writes are durable

std::uint64_t NodeActions::durable_replicas(const Session& session) const {
  if (!node_.group().raft_leads()) return 0;
  std::uint64_t count = 0;
  for (const raft::Progress& peer : node_.group().raft()->progress()) {
    if (peer.match_index.value >= session.writes_up_to()) ++count;
  }
  return count;
}

bool NodeActions::durable_here(const Session& session) const {
  return node_.group().raft() != nullptr && node_.group().raft()->durable_index().value >= session.writes_up_to();
}

void NodeActions::wait(Session& session, const local::WaitRequest& request) {
  ReplicaWait waiting{request, session.id()};
  const std::uint64_t began_us = session.wait_began_us(node_.now().monotonic_us);
  if (request.timeout_ms != 0) waiting.until_us = began_us + request.timeout_ms * 1000;
  session.hold(Hold::kBlocked);
  if (!answer_replica_wait(session, waiting)) replica_waits_.push_back(waiting);
}

void NodeActions::publish_leader() {
  const std::optional<MemberAddress> leader = node_.group().leader_address();
  if (!leader) return;
  const std::uint16_t tls_port = node_.peers().tls_port_of(node_.group().raft()->leader().value);
  switch_master_.publish(leader->host, leader->port, tls_port, pubsub());
}

// Answers the WAIT and WAITAOF commands that are satisfied or have timed out. Only a limited number are checked per
// event loop iteration, so that many waiting clients do not slow down the other clients.
void NodeActions::check_replica_waits() {
  constexpr std::size_t kPerTurn = 1000;
  for (std::size_t left = std::min(replica_waits_.size(), kPerTurn); left > 0; --left) {
    const ReplicaWait waiting = replica_waits_.front();
    replica_waits_.pop_front();
    Session* session = node_.clients().sessions().find(waiting.session);
    if (session != nullptr && !answer_replica_wait(*session, waiting)) replica_waits_.push_back(waiting);
  }
}

// Answers a WAIT or WAITAOF and returns true, or returns false if the client has to keep waiting.
bool NodeActions::answer_replica_wait(Session& session, const ReplicaWait& waiting) {
  const std::uint64_t replicas = durable_replicas(session);
  const bool local = durable_here(session);
  const bool enough = replicas >= waiting.request.replicas && (waiting.request.local == 0 || local);
  const bool over = waiting.until_us != 0 && node_.now().monotonic_us >= waiting.until_us;
  // Only the leader knows how far the other nodes have replicated.
  const bool leads = node_.group().raft_leads();
  if (leads && !enough && !over) return false;
  node_.clients().answer_later(session.id(), [&](resp::Writer& reply) {
    if (!leads && session.proxy.active) {
      return node_.clients().redirects().redirect(session, *commands::find_command(CommandId::kWait), {}, reply);
    }
    if (!leads) {
      return reply.error(
          "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)");
    }
    if (waiting.request.aof) {
      reply.array(2);
      reply.integer(local ? 1 : 0);
    }
    reply.integer(static_cast<std::int64_t>(replicas));
  });
  return true;
}

// ---- Members

void NodeActions::meet(Session& session, const std::string& host, std::uint16_t port, std::uint16_t peer_port) {
  // The host ends the process if it has peers and cannot open its peer port.
  const Settings& settings = node_.settings();
  if (!settings.loopback_only() && peer_bind_addresses(settings).empty()) {
    return session.writer().error(
        "ERR This node has no peer port: restart it with a cluster-secret, or with only loopback addresses in bind");
  }
  session.hold(Hold::kBlocked);
  node_.membership().meet(session.id(), {host, port, peer_port});
}

void NodeActions::change_members(Session& session, local::MemberChange change, std::span<const std::uint64_t> nodes,
                                 bool force) {
  ChangeRequest request;
  request.kind = raft_change_kind(change);
  request.force = force;
  request.nodes.assign(nodes.begin(), nodes.end());
  session.hold(Hold::kBlocked);
  node_.membership().change(session.id(), std::move(request));
}

void NodeActions::bootstrap(Session& session, std::span<const std::string_view> arguments) {
  node_.bootstrap_commands().run(session, arguments);
}

// ---- Shards

std::function<void(const std::string&)> NodeActions::block(Session& session) {
  session.hold(Hold::kBlocked);
  return [this, id = session.id()](const std::string& error) {
    node_.clients().answer_later(id, [&](resp::Writer& reply) { error.empty() ? reply.ok() : reply.error(error); });
  };
}

void NodeActions::add_slots(Session& session, const store::SlotSet& slots) {
  node_.control_plane().commands().add_slots(slots, block(session));
}

void NodeActions::change_named_members(Session& session, local::MemberChange change,
                                       const std::vector<std::string>& names, bool force) {
  node_.control_plane().commands().change_members(raft_change_kind(change), names, force, block(session));
}

void NodeActions::replicate(Session& session, std::string_view name) {
  node_.control_plane().group_change().replicate(name, block(session));
}

void NodeActions::reset_removed_node(Session& session) {
  node_.control_plane().commands().reset(block(session));
}

// ---- The node

void NodeActions::save_and_answer(Session& session, local::SavedFile file) {
  if (node_.group().raft() == nullptr) return session.writer().error(kNoClusterToSave);
  RdbSaver::Saved saved = [answer = block(session)](const std::optional<Error>& error) {
    answer(!error ? std::string() : error->message.starts_with("ERR ") ? error->message : "ERR " + error->message);
  };
  if (file == local::SavedFile::kRdb) {
    node_.clients().dump_file().save(std::move(saved));
  } else {
    node_.clients().dump_file().take_snapshot(std::move(saved));
  }
}

Status NodeActions::start_save(local::SavedFile file) {
  if (node_.group().raft() == nullptr) return Error{ErrorCode::kInvalid, std::string(kNoClusterToSave)};
  if (file == local::SavedFile::kRdb) {
    node_.clients().dump_file().save_in_background();
  } else {
    node_.group().snapshots().want_again();
  }
  return Done{};
}

Status NodeActions::start_audit() {
  if (!node_.group().leading()) {
    return Error{ErrorCode::kInvalid, "ERR This node is not the leader: send CLUSTER AUDIT to the leader"};
  }
  if (node_.group().raft()->configuration().members().size() < 2) {
    return Error{ErrorCode::kInvalid, "ERR CLUSTER AUDIT needs at least two members to compare"};
  }
  node_.group().audits().want_pass();
  return Done{};
}

// DEBUG POPULATE proposes only a prefix and a range of numbers, from which each node generates the keys. The range is
// split into several commands that are all proposed at once, and the last one answers the client.
void NodeActions::populate(Session& session, std::uint64_t count, std::string_view prefix, std::uint64_t size) {
  const commands::Command* command = commands::find_command(CommandId::kDebug);
  if (!node_.group().leading()) {
    node_.clients().redirects().redirect(session, *command, {}, session.writer());
    return;
  }
  node_.group().grant_memory(0);
  const std::uint64_t by_size = commands::kPopulateSliceBytes / std::max<std::uint64_t>(size, 1);
  const std::uint64_t slice = std::clamp<std::uint64_t>(by_size, 1, commands::kPopulateSliceKeys);
  const std::string size_text = std::to_string(size);
  for (std::uint64_t first = 0; first < count || first == 0; first += slice) {
    const std::uint64_t end = std::min(first + slice, count);
    const std::string first_text = std::to_string(first);
    const std::string end_text = std::to_string(end);
    const std::array<std::string_view, 5> arguments{"populate", prefix, first_text, end_text, size_text};
    if (end == count) return node_.clients().proposer().propose_for(session, CommandId::kPopulate, *command, arguments);
    node_.group().log({.id = CommandId::kPopulate, .db = session.db}, arguments);
  }
}

void NodeActions::sleep(Session& session, std::uint64_t microseconds) {
  node_.group().sleep(microseconds);
  session.writer().ok();
}

Status NodeActions::transfer_leadership(std::uint64_t to_node) {
  if (node_.group().raft() != nullptr && node_.group().raft()->is_drained(raft::NodeId{to_node})) {
    return Error{ErrorCode::kInvalid,
                 "ERR Cannot transfer leadership: node " + std::to_string(to_node) + " is drained"};
  }
  if (!node_.group().raft_leads()) {
    return node_.peers().ask_transfer(node_.group().raft() == nullptr ? 0 : node_.group().raft()->leader().value,
                                      to_node)
               ? Status(Done{})
               : Status(Error{ErrorCode::kInvalid, "ERR Cannot transfer leadership: no leader is reachable"});
  }
  if (to_node == node_.self().node) return Done{};
  node_.group().feed(raft::TransferLeadership{raft::NodeId{to_node}});
  return Done{};
}

Status NodeActions::drain(std::uint64_t node, bool drained) {
  if (node == node_.self().node) {
    node_.drain_asked(drained);
  } else if (!node_.peers().ask_drain(node, drained)) {
    return Error{ErrorCode::kInvalid, "ERR Node " + std::to_string(node) + " is unreachable"};
  }
  return Done{};
}

Status NodeActions::shutdown(Session& session, const local::ShutdownOptions& options) {
  if (node_.clients().scripts().busy()) {
    if (options.save != local::ShutdownOptions::Save::kNoSave) {
      return Error{ErrorCode::kInvalid, std::string(node_.group().state().scripts().running()->busy_error())};
    }
    // The script is abandoned midway. Its changes exist only in memory, and the log still has its entry.
    node_.host().stop(0);
    return Done{};
  }
  const bool saves = options.save == local::ShutdownOptions::Save::kSave && node_.group().raft() != nullptr;
  if (!saves) {
    node_.shut_down(session, options.now);
    return Done{};
  }
  // As in Redis, the node keeps running if the RDB file cannot be written, unless FORCE is given.
  node_.clients().dump_file().save(
      [this, options, id = session.id(), answer = block(session)](const std::optional<Error>& error) {
        if (error && !options.force) return answer("ERR Errors trying to SHUTDOWN. Check logs.");
        Session* const client = node_.clients().sessions().find(id);
        client != nullptr ? node_.shut_down(*client, options.now) : node_.terminate(0);
      });
  return Done{};
}

std::uint64_t NodeActions::last_log_term() const {
  const raft::Raft* const raft = node_.group().raft();
  return raft == nullptr ? 0 : raft->term_of(raft->last_index()).value_or(raft::Term{}).value;
}

std::string NodeActions::choose_survivor(std::string_view address) {
  const std::uint64_t term = node_.group().raft() == nullptr ? 0 : node_.group().raft()->term().value;
  if (std::exchange(chosen_in_term_, term) != term) chosen_survivor_ = address;
  return chosen_survivor_;
}

void NodeActions::restart(int status) {
  node_.terminate(status);
}

void NodeActions::warn(std::string_view message) {
  node_.host().log(LogLevel::kWarning, std::string(message));
}

bool NodeActions::abort_shutdown() {
  return node_.abort_shutdown();
}

std::string NodeActions::allocator_report() const {
  return node_.host().allocator_report();
}

void NodeActions::configure_replica(Session& session, std::span<const std::string_view> options, resp::Writer& reply) {
  node_.clients().redis_replicas().configure(session, options, reply);
}

void NodeActions::sync_replica(Session& session, std::optional<local::StreamPosition> has, resp::Writer& reply) {
  node_.clients().redis_replicas().sync(session, has, reply);
}

// ---- Data that node-local commands show

std::uint64_t NodeActions::count_keys_in_slot(std::uint32_t slot) {
  return node_.group().state().store()->count_keys_in_slot(0, slot);
}

std::vector<std::string> NodeActions::keys_in_slot(std::uint32_t slot, std::uint64_t count) {
  return node_.group().state().store()->keys_in_slot(0, slot, count);
}

// DEBUG is allowed while loading, when there is no store yet.
std::string NodeActions::digest() {
  if (node_.group().state().store() == nullptr) return std::string(40, '0');
  StateMachine& state = node_.group().state();
  using enum store::OwnRecords;
  return state.store()->digest(state.breather(), node_.group().supports(Feature::kRevocations) ? kNone : kSinceLevel7);
}

std::string NodeActions::value_digest(std::uint32_t db, std::string_view key) {
  if (node_.group().state().store() == nullptr) return std::string(40, '0');
  return node_.group().state().store()->digest_of(db, key);
}

// DEBUG OBJECT (redis.io/commands/debug). Test suites use it mainly for the encoding.
std::optional<std::string> NodeActions::debug_object(std::uint32_t db, std::string_view name) {
  if (node_.group().state().store() == nullptr) return std::nullopt;
  store::AccessClock& clock = node_.group().state().store()->access_clock();
  clock.set_touching(false);
  const store::Key* key = node_.group().state().store()->find(db, name);
  clock.set_touching(true);
  if (key == nullptr) return std::nullopt;
  const std::size_t bytes = key->object() != nullptr ? key->object()->memory() : key->memory();
  return "Value at:0x0 refcount:1 encoding:" + std::string(key->encoding()) +
         " serializedlength:" + std::to_string(bytes) + " lru:" + std::to_string(key->access()) +
         " lru_seconds_idle:" + std::to_string(clock.counts_frequency() ? 0 : clock.idle_seconds(*key));
}

void NodeActions::set_active_expire(bool on) {
  node_.group().set_active_expire(on);
}

local::KeySizes NodeActions::key_sizes(std::uint32_t db) {
  local::KeySizes sizes;
  node_.group().state().store()->for_each_key(db, breather(), [&sizes](const store::Key& key) { sizes.add(key); });
  return sizes;
}

commands::ScriptHost* NodeActions::script_host() {
  return &node_.group().state().scripts();
}

local::Actions::LibraryCounts NodeActions::library_counts() const {
  if (node_.group().state().store() == nullptr) return {};
  const store::Scripts& scripts = node_.group().state().store()->scripts();
  return {scripts.libraries().size(), scripts.function_count()};
}

}  // namespace redraft::replica
