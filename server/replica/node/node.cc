#include "server/replica/node/node.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace redraft::replica {
namespace {

constexpr std::uint64_t kStatusInterval_us = 1'000'000;
constexpr std::uint64_t kSampleInterval_us = 100'000;
constexpr std::uint64_t kShutdownPoll_us = 10'000;  // the proxy's thread does not report that its clients have left
// A handover can be shorter than a round trip. For this long after it, a request gets a redirect instead of a closed
// connection, which its client could not tell from a crash.
constexpr std::uint64_t kRedirectAfterHandover_us = 100'000;

}  // namespace

Node::Node(Settings& settings, Host& host, std::uint64_t seed, Time now)
    : settings_(settings),
      host_(host),
      now_(now),
      started_(now),
      timings_(settings),
      member_(settings, host, peers_, membership_, group_, clients_),
      peers_(host, settings, *this),
      membership_(host, settings, peers_, member_),
      group_(settings, host, peers_, clients_, statistics_, timings_, member_.self(), now_, seed),
      clients_(settings, host, group_, peers_, commit_protocol_, actions_, statistics_, timings_, member_.self(), now_,
               [this] { return member_.no_leader_reason(); }) {
  statistics_.per_command.resize(commands::kCommandIdsEnd);
  statistics_.last_save_s = now.wall_ms / 1000;
  group_.complete_status_with([this](PeerStatus& status) {
    health_.add_to(status);
    if (avoids_leading()) status.leader_priority = 0;
  });
  membership_.on_other_group([this](std::uint64_t session, const MemberAddress& address) {
    control_plane_.commands().meet(
        address, [this, session](const std::string& error) { member_.answer_change(session, error); });
  });
}

void Node::start(std::unique_ptr<Recovered> recovered) {
  ensure(phase_ == Phase::kLoading, "a replica starts once");
  member_.restore(*recovered);
  group_.adopt_settings();
  clients_.start(recovered->user_changes, member_.cluster() != ClusterId{});
  phase_ = Phase::kServing;
  member_.start(now_);
}

void Node::disk_done(DiskDone done) {
  const bool bootstrapped = done.bootstrapped && !done.no_space;
  if (member_.changes_group() && !bootstrapped) return;  // the result is about the log of the old group
  group_.disk_done(std::move(done));
  if (!bootstrapped) return;
  member_.cluster_id_saved();
  bootstrap_commands_.cluster_formed();
}

// ---- Time and event loop iterations

void Node::advance(Time now) {
  now_ = now;
  group_.advance();
  if (group_.applying()) return;
  peers_.require_level(group_.level().reached());
  sample_statistics();
  if (now_.monotonic_us < last_status_us_ + kStatusInterval_us) return;
  last_status_us_ = now_.monotonic_us;
  const bool syncs_now = settings_.values().append_fsync == AppendFsync::kEverysec;
  if (group_.raft() != nullptr && syncs_now) host_.submit(DiskRequest{});
  group_.replicated_log().abandon_unsynced_repair(now_);
  peers_.advance(now_);
  if (group_.raft() == nullptr) return;
  group_.machine_memory().sample();
  clients_.tick_budget();
  member_.bootstrap_again_if_lost();
  group_.set_stopping(phase_ == Phase::kStopping);
  health_.tick();
  peers_.send_status(group_.status());
  degraded_leader_.tick();
  follow_leader_priority();
  shard_services_.tick();
}

void Node::follow_leader_priority() {
  const std::uint64_t own = settings_.values().leader_priority;
  const raft::NodeId preferred = leader_priority_.choose(*group_.raft(), peers_, own, now_.monotonic_us);
  if (preferred.value == 0) return;
  host_.log(LogLevel::kNotice,
            fmt::format("Transferring leadership to node {}, whose leader-priority {} is higher than this node's {}",
                        preferred.value, peers_.view(preferred.value).status.leader_priority, own));
  group_.feed(raft::TransferLeadership{preferred});
}

void Node::end_turn() {
  if (phase_ == Phase::kLoading) clients_.serve_while_loading();
  if (phase_ == Phase::kLoading || group_.applying()) {
    ask_to_wake();
    return;
  }
  if (group_.diverged()) {
    shut_down_diverged();
    ask_to_wake();
    return;
  }
  // First bring the role and the state up to date, because every later step decides by them.
  settle_role();
  group_.refuse_batches();
  apply_committed();
  const bool slice_is_spent = group_.work_is_left();
  group_.acknowledge();
  control_plane_.begin_turn();
  if (control_plane_.map().expelled()) member_.was_removed("its shard was removed with CLUSTER FORGET ... FORCE");
  // Then run everything that can propose, so that it shares this turn's batch and sync.
  group_.recover_from_poison();
  skip_requests_.turn(now_);
  clients_.config_sync().turn();
  clients_.release_leader_wait();
  group_.time_out_batches();
  clients_.end_waits();
  group_.expire();
  clients_.proposer().propose_fragments();
  group_.audit();
  group_.follow_wall_clocks();
  group_.update_defaults();
  group_.update_ticket_key();
  group_.serve_archive();
  group_.close_due_batches();
  // Closing a batch can commit it at once, or end the leadership, so the first step is repeated.
  settle_role();
  if (!slice_is_spent) apply_committed();
  // Last come the steps that pass on what this turn has applied, and the background work that no reply waits for.
  follow_source();
  group_.replicated_log().plan_spread(now_);
  shard_services_.turn();
  clients_.push_events();
  actions_.check_replica_waits();
  membership_.turn(now_, member_.cluster());
  group_.take_snapshots(clients_.awaits_snapshot() || phase_ == Phase::kStopping);
  group_.feed_later();
  maintenance_.turn();
  control_plane_.end_turn();
  if (phase_ == Phase::kStopping) continue_shutdown();
  ask_to_wake();
}

void Node::apply_committed() {
  group_.apply_committed();
  if (group_.diverged()) return;
  clients_.run_reads();
  group_.expire_lazily();
}

// Acts on the role changes that Raft has reported. Does nothing while an entry is being applied. The order matters:
// reads from the previous role are cancelled before this node starts its own term.
void Node::settle_role() {
  if (group_.applying() || group_.raft() == nullptr) return;
  Group::RaftChanges& raft_changes = group_.raft_changes();
  if (raft_changes.role || raft_changes.leads || raft_changes.configuration) actions_.publish_leader();
  if (std::exchange(raft_changes.configuration, false)) member_.follow_configuration();
  if (std::exchange(raft_changes.role, false) && !group_.raft_leads()) clients_.follow(group_.follow());
  if (member_.consume_removal()) {
    peers_.set_members({});
    clients_.leave();
  }
  if (std::exchange(raft_changes.leads, false) && group_.raft_leads()) {
    clients_.lead();
    group_.lead();
  }
  group_.seed_if_bootstrapping();
}

// Only the leader connects to the source of REPLICAOF.
void Node::follow_source() {
  const store::Store& store = *group_.state().store();
  const bool follows = store.follows() && group_.leading();
  if (!follows && source_.empty()) return;
  const std::string wanted = follows ? *store.setting(store::Store::kSource) : std::string();
  if (std::exchange(source_, wanted) != wanted) host_.follow_source(wanted, store.database_count());
}

void Node::sample_statistics() {
  const std::uint64_t elapsed = now_.monotonic_us - last_sample_us_;
  if (elapsed < kSampleInterval_us) return;
  last_sample_us_ = now_.monotonic_us;
  peers_.paths().probe(now_.monotonic_us);
  for (Statistics::Rate* rate : {&statistics_.commands, &statistics_.bytes_in, &statistics_.bytes_out,
                                 &statistics_.batches, &statistics_.batched_commands, &statistics_.read_rounds,
                                 &statistics_.syncs, &statistics_.turns, &statistics_.turns_us}) {
    rate->sample(elapsed);
  }
  const store::Store* const store = group_.state().store();
  if (store != nullptr && store->used_memory() > statistics_.peak_memory) {
    statistics_.peak_memory = store->used_memory();
    statistics_.peak_memory_s = now_.wall_ms / 1000;
  }
  if (timings().hot_keys().active(now_.wall_ms)) timings().hot_keys().note_process(host_.process());
}

void Node::ask_to_wake() {
  ++statistics_.turns.total;
  statistics_.turns_us.total += std::max(host_.monotonic_us(), now_.monotonic_us) - now_.monotonic_us;
  const bool busy = !group_.diverged() && (group_.work_is_left() || clients_.work_is_left());
  const std::uint64_t sample_us =
      now_.monotonic_us + (phase_ == Phase::kStopping ? kShutdownPoll_us : kSampleInterval_us);
  const bool serves_shards = phase_ != Phase::kLoading && !group_.applying() && !group_.diverged();
  const std::uint64_t shards_us =
      serves_shards ? std::min(control_plane_.next_step_us(), shard_services_.next_step_us()) : sample_us;
  host_.wake_at(busy ? now_.monotonic_us
                     : std::min({sample_us, group_.next_step_us(), clients_.next_step_us(), shards_us}));
}

// ---- Messages and link events from the other nodes

void Node::peer_message(raft::Envelope envelope) {
  if (group_.raft() != nullptr) group_.receive(std::move(envelope));
}

void Node::peer_ready(std::uint64_t node) {
  host_.log(LogLevel::kVerbose, fmt::format("Connected to node {}", node));
  if (group_.raft() != nullptr) group_.poison().report_to(node);
  // Send the status at once, because the peer must know this node's wall clock before it can become the leader.
  peers_.send_status_to(node, group_.status());
  if (group_.raft() != nullptr) group_.feed(raft::LinkRestored{raft::NodeId{node}});
}

void Node::peer_lost(std::uint64_t node) {
  host_.log(LogLevel::kNotice, fmt::format("Lost the connection to node {}", node));
  group_.forget_clock(node);
  if (group_.raft() != nullptr) group_.feed(raft::PeerUnreachable{raft::NodeId{node}});
}

void Node::peer_refused(std::uint64_t node) {
  host_.log(LogLevel::kNotice, fmt::format("Node {} is down: connection refused on its peer port", node));
  if (group_.raft() != nullptr) group_.feed(raft::LinkRefused{raft::NodeId{node}});
}

void Node::peer_status(std::uint64_t node, const PeerStatus& status) {
  group_.peer_status(node, status);
  health_.receive_status(status);
  clients_.events().heard(node);
  if (!group_.applying()) actions_.publish_leader();  // the status has the peer's TLS port
}

void Node::transfer_asked(std::uint64_t to_node) {
  if (group_.raft_leads() && to_node != self().node) group_.feed(raft::TransferLeadership{raft::NodeId{to_node}});
}

void Node::drain_asked(bool drained) {
  if (group_.raft() == nullptr || group_.drained() == drained) return;
  host_.log(LogLevel::kNotice, drained ? "This node is drained until it restarts: it is not ready, and avoids leading"
                                       : "This node is no longer drained");
  group_.set_drained(drained);
  steer_proxy();
  peers_.send_status(group_.status());
}

// A follower has forwarded its client's change to settings, users or search indexes. This node proposes it, and the
// follower replies.
void Node::settings_forwarded(SharedBytes command) {
  if (!group_.leading()) return;
  CommandReader reader(command.view());
  CommandHeader header;
  std::vector<std::string_view> arguments;
  if (!reader.next(header, arguments)) return;
  if (header.id == commands::CommandId::kSearchChange || header.id == commands::CommandId::kSetSetting ||
      header.id == commands::CommandId::kChangeUsers) {
    group_.log(header, arguments);
  }
}

// ---- Shutdown

void Node::terminate(int exit_status) {
  if (phase_ == Phase::kStopping) {
    if (exit_status == 0) exit_status_ = 0;  // a node that is told to shut down does not restart itself
    return;
  }
  exit_status_ = exit_status;
  if (group_.raft() == nullptr) {
    // While the node is loading, bootstrapping or joining, no peer depends on it, so stop at once. A loading node stays
    // in that phase, because it has no data to serve.
    if (phase_ != Phase::kLoading) phase_ = Phase::kStopping;
    stop_host(exit_status);
    return;
  }
  phase_ = Phase::kStopping;
  stopping_since_us_ = now_.monotonic_us;
  redirects_until_us_ = group_.raft_leads() ? UINT64_MAX : 0;
  steer_proxy();
  // The next leader must know at once that it cannot count on this node.
  group_.set_stopping(true);
  peers_.send_status(group_.status());
  transfer_leadership();
}

// Unlike Redis, the node exits even if the save fails: its data is on disk, and the last node of a cluster to stop has
// no leader to confirm a save.
bool Node::save_before_exit() {
  if (phase_ != Phase::kStopping || stopped_ || diverged_) return false;
  ++exit_saves_;
  clients_.dump_file().save([this](const std::optional<Error>& error) {
    --exit_saves_;
    stopping_since_us_ = now_.monotonic_us;
    if (error) host_.log(LogLevel::kWarning, "Exiting without a new RDB file: " + error->message);
  });
  return true;
}

void Node::steer_proxy() {
  if (phase_ == Phase::kStopping) return host_.set_proxy_mode(ProxyMode::kStopping);
  host_.set_proxy_mode(group_.drained() ? ProxyMode::kDrained : ProxyMode::kServing);
}

void Node::shut_down(Session& session, bool now) {
  terminate(0);
  if (now && host_.archive() != nullptr) host_.archive()->skip_last_pass();
  if (now) return stop_host(0);
  session.hold(Hold::kBlocked);
  shutting_down_.push_back(session.id());
}

// As in Redis, this also aborts a shutdown that a signal started.
bool Node::abort_shutdown() {
  if (phase_ != Phase::kStopping || stopped_ || diverged_ || exit_by_us_ != 0) return false;
  phase_ = Phase::kServing;
  steer_proxy();
  host_.log(LogLevel::kWarning, "Shutdown manually aborted.");
  for (const std::uint64_t session : std::exchange(shutting_down_, {})) {
    clients_.answer_later(session,
                          [](resp::Writer& reply) { reply.error("ERR Errors trying to SHUTDOWN. Check logs."); });
  }
  return true;
}

void Node::stop_host(int exit_status) {
  stopped_ = true;
  host_.stop(exit_status);
}

void Node::transfer_leadership() {
  if (!group_.raft_leads() || group_.raft()->transfer_target().value != 0) return;
  // Transfer leadership to the follower whose log is most up to date (thesis 3.10).
  const raft::Progress* best = nullptr;
  for (const raft::Progress& peer : group_.raft()->progress()) {
    const bool voter = group_.raft()->configuration().is_voter(peer.node);
    if (group_.raft()->is_drained(peer.node)) continue;
    if (voter && peer.recently_active && (best == nullptr || peer.match_index > best->match_index)) best = &peer;
  }
  if (best != nullptr) group_.feed(raft::TransferLeadership{best->node});
}

// The node first transfers its leadership and lets its proxy finish, then closes the clients of the main port, and then
// exits. The last fifth of shutdown-timeout is reserved for the main port.
void Node::continue_shutdown() {
  if (stopped_ || exit_saves_ != 0) return;
  const std::uint64_t limit_us = settings_.values().shutdown_limit_ms() * 1000;
  if (exit_by_us_ == 0) {
    transfer_leadership();
    if (!has_handed_over()) return;
    redirects_until_us_ = std::min(redirects_until_us_, now_.monotonic_us + kRedirectAfterHandover_us);
    if (!group_.raft_leads() && now_.monotonic_us < redirects_until_us_) return;
    if (host_.clients_are_leaving() && now_.monotonic_us < stopping_since_us_ + limit_us - limit_us / 5) return;
    exit_by_us_ = std::max(stopping_since_us_ + limit_us, now_.monotonic_us + limit_us / 5);
    clients_.dismissal().begin(stopping_since_us_ + settings_.values().shutdown_grace_ms() * 1000);
  }
  if (clients_.dismissal().advance() || host_.clients_are_leaving()) {
    if (now_.monotonic_us < exit_by_us_) return;
    host_.log(LogLevel::kWarning, "Exiting after shutdown-timeout, although some clients have not got their replies");
  }
  stop_host(exit_status_);
}

// A leader whose followers lag waits up to shutdown-timeout for one of them to catch up and take over, as Redis waits
// for its replicas.
bool Node::has_handed_over() {
  const bool awaits = group_.raft_leads() && group_.raft()->transfer_target().value != 0;
  const std::uint64_t timeout_us = std::uint64_t{settings_.values().shutdown_timeout_s} * 1'000'000;
  const bool over =
      now_.monotonic_us >= stopping_since_us_ + (awaits ? timeout_us : std::min(timeout_us, kStopBound_us));
  const bool alone = group_.raft()->configuration().members().size() <= 1;
  const bool is_followed = alone || (!group_.raft_leads() && group_.raft()->leader().value != 0);
  return (over || (group_.settled() && is_followed)) && !maintenance_.awaits_moves() &&
         !clients_.proxied().awaits_moves();
}

// Runs in place of the normal event loop iteration once this node's state has diverged. The node closes its clients,
// transfers leadership, and exits once the divergence is recorded on disk.
void Node::shut_down_diverged() {
  if (!diverged_) {
    diverged_ = true;
    clients_.close_all();
    terminate(kRebuildStatus);
  }
  group_.feed_later();
  const bool over = now_.monotonic_us >= stopping_since_us_ + kStopBound_us;
  if (over || (group_.diverged_durably() && !group_.raft_leads())) stop_host(exit_status_);
}

}  // namespace redraft::replica
