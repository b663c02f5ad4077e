#include "server/replica/node/node_views.h"

#include <algorithm>

#include "server/commands/replicated.h"
#include "server/replica/node/node.h"

namespace redraft::replica {
namespace {

void show_report(const PeerStatus& status, local::MemberView& shown) {
  shown.said_us = status.sent_us;
  shown.applied_index = status.applied_index;
  shown.memory_bytes = status.memory_bytes;
  shown.disk_bytes = status.disk_bytes;
  shown.disk_free_bytes = status.disk_free_bytes;
  shown.commands = status.commands;
  shown.commits = status.commits;
  shown.commits_us = status.commits_us;
  shown.version = unpack_text(status.version);
  shown.commit = unpack_text(status.commit);
  shown.leader_priority = status.leader_priority;
  shown.http_port = status.http_port;
  shown.snapshot_s = status.snapshot_s;
  shown.commit_p50_us = status.commit_p50_us;
  shown.commit_p99_us = status.commit_p99_us;
  shown.drained = status.drained != 0;
  shown.impaired = status.impaired != 0;
  const Symptom symptom{static_cast<Symptom::Kind>(status.degraded), status.degraded_figure,
                        status.degraded_peer_figure};
  shown.degraded = symptom.name();
  shown.degraded_reason = symptom.describe();
}

local::Shard shown_shard(const ShardDescription& description, ShardHealth health = ShardHealth::kUp) {
  local::Shard shard{.master = description.leader, .epoch = description.version.term, .health = health};
  for (const ShardDescription::Member& member : description.members) {
    const MemberAddress address = parse_member_address(member.address).value_or(MemberAddress{});
    local::ShardNode node;
    node.name = member.name;
    node.node = member.node;
    node.host = address.host;
    node.hostname = member.hostname;
    node.port = address.port;
    node.peer_port = address.peer_port;
    node.tls_port = member.tls_port;
    node.link_up = member.reachable && health == ShardHealth::kUp;
    shard.add(std::move(node));
  }
  return shard;
}

}  // namespace

local::NodeView NodeViews::view() const {
  local::NodeView view;
  view.cluster_id = std::string(reinterpret_cast<const char*>(node_.cluster().data()), node_.cluster().size());
  view.node = node_.self().node;
  view.boot = node_.self().boot;
  view.cluster_enabled = node_.clients().redirects().cluster_enabled();
  view.starts_without_slots = node_.clients().redirects().starts_without_slots();
  view.sharded = node_.control_plane().map().sharded();
  view.kept_names = node_.control_plane().map().kept_names();
  view.shard_epoch = node_.control_plane().map().epoch();
  view.fence_state = node_.peers().fence().state();
  view.fence_explanation = node_.peers().fence().explanation();
  for (const Mismatches::Mismatch& one : node_.peers().mismatches().all()) view.mismatches.push_back(one.text());
  view.wall_us = node_.now().wall_ms * 1000;
  view.monotonic_ms = node_.now().monotonic_us / 1000;
  view.started_monotonic_ms = node_.started().monotonic_us / 1000;
  view.loading = node_.phase() == Phase::kLoading;
  view.stopping = node_.phase() == Phase::kStopping;
  view.joining = node_.membership().joining();
  if (node_.peers().bootstrap().waits()) view.waiting_reason = node_.peers().bootstrap().waiting_reason();
  view.removed = node_.group().removed();
  view.loading_started_s = node_.started().wall_ms / 1000;
  view.loading_bytes_total = node_.loading().bytes_total;
  view.loading_bytes_read = node_.loading().bytes_read;
  view.source = node_.host().source();
  if (const store::Store* const store = node_.group().state().store(); store != nullptr && store->follows()) {
    view.source.left_out = std::max(view.source.left_out, commands::left_out_count(*store));
    view.source.awaits_first_dump = !store->setting(store::Store::kSourcePosition) && !store->has_data();
  }
  if (const ArchiveFeed* archive = node_.host().archive()) view.archive = archive->view();
  if (node_.group().raft() != nullptr) view_raft(view);
  view.audit = {.running = node_.group().audits().in_pass(),
                .disputed = node_.group().state().disputed().has_value(),
                .passes = node_.group().audits().passes,
                .ranges = node_.group().audits().ranges,
                .undecided = node_.group().audits().undecided,
                .differences = node_.group().audits().differences,
                .last_differed = node_.group().audits().last_differed};
  if (node_.group().raft_leads() && node_.settings().values().needs_replicas()) {
    view.good_replicas = node_.clients().min_replicas().good_replicas();
  }
  view.poison = node_.group().poison().view();
  view.redis_replicas = node_.clients().redis_replicas().view();
  return view;
}

local::ClusterLayout NodeViews::layout(const local::NodeView& view) const {
  const ShardMap& map = node_.control_plane().map();
  std::map<ShardId, local::Shard> shards;
  for (const auto& [id, description] : map.others()) {
    shards[id] = shown_shard(description, node_.control_plane().reports().health(id));
  }
  local::Shard& own = shards[map.self()];
  own = map.carried() != nullptr ? shown_shard(*map.carried()) : local::shards_of(view, false).front();
  own.own = true;
  for (local::ShardNode& member : own.members) member.self = member.node == view.node;
  std::map<ShardId, store::SlotSet> owned = map.slots_by_owner();
  local::ClusterLayout layout{.slots_moving = map.slots_moving()};
  for (auto& [id, shard] : shards) {
    shard.slots = std::move(owned[id]);
    // This node refuses the keys of a slot until it has logged the first owner, so it must not list that one earlier.
    if (view.leader != 0 && !shard.own && !map.is_logged(*map.find(id))) {
      store::SlotSet unassigned;
      for (const SlotRun& run : slot_runs(map.state(), shard.slots)) {
        if (run.owner == store::kNoShard) unassigned.add(run.range);
      }
      shard.slots.remove(unassigned);
    }
    layout.shards.push_back(std::move(shard));
  }
  return layout;
}

void NodeViews::add_usage(local::NodeView& view) {
  // A sample reads several files, so requests in quick succession share one. The limits follow what INFO shows.
  constexpr std::uint64_t kSampleFresh_us = 10'000;
  if (node_.now().monotonic_us >= next_sample_us_) {
    next_sample_us_ = node_.now().monotonic_us + kSampleFresh_us;
    node_.group().machine_memory().sample();
    if (node_.group().state().store() != nullptr) index_memory_max_ = node_.clients().searches().indexes().memory_max();
  }
  view.process = node_.group().machine_memory().process();
  node_.host().update_process(view.process);
  view.clients = count_clients();
  if (node_.group().state().store() != nullptr) view_data(view);
  if (node_.group().raft() != nullptr) view_conditions(view);
}

void NodeViews::view_conditions(local::NodeView& view) const {
  constexpr std::uint64_t kSyncOverdue_us = 2'000'000;
  const Group& group = node_.group();
  const Values& values = node_.settings().values();
  if (group.disk_full()) {
    view.write_refusal = local::WriteRefusal::kDiskFull;
  } else if (!group.takes_writes()) {
    view.write_refusal = local::WriteRefusal::kNoCommits;
  } else if (view.audit.disputed) {
    view.write_refusal = local::WriteRefusal::kDiverged;
  } else if (group.leading() && values.needs_replicas() && view.good_replicas < values.min_replicas_to_write) {
    view.write_refusal = local::WriteRefusal::kMinReplicas;
  } else if (group.lacks_memory()) {
    view.write_refusal =
        group.exceeds_data_limit() ? local::WriteRefusal::kDataMemoryMax : local::WriteRefusal::kMaxmemory;
  }
  if (const store::Store* const store = node_.group().state().store()) {
    view.proxy_sessions = store->session_table().size();
    view.proxy_session_bytes = store->session_table().reply_bytes();
    view.data_bytes_max = node_.group().data_limit().bytes() % MachineMemory::kUnlimited;
    view.client_budget_bytes = node_.group().machine_memory().budget() % MachineMemory::kUnlimited;
    view.clients_waiting_for_memory = node_.clients().budget().waiting();
  }
  view.disk_stalled = group.replicated_log().sync_wait_us(node_.now()) >= kSyncOverdue_us;
  view.repairing = !group.raft()->may_vote();
  if (const local::PauseMode mode = node_.clients().pause().mode(); mode != local::PauseMode::kNone) {
    view.paused_actions = mode == local::PauseMode::kAll ? "all" : "write";
    view.paused_until_ms = node_.clients().pause().until_ms();
  }
}

// Some libraries send INFO whenever they connect, so with many clients the counts are cached briefly.
local::ClientCounts NodeViews::count_clients() {
  constexpr std::size_t kManyClients = 1000;
  constexpr std::uint64_t kActive_ms = 512;
  constexpr std::uint64_t kFresh_us = 100'000;
  const Sessions& sessions = node_.clients().sessions();
  if (sessions.count() <= kManyClients || node_.now().monotonic_us >= counted_us_ + kFresh_us) {
    counted_us_ = node_.now().monotonic_us;
    counted_ = {};
    const bool several = node_.shard_services().several();
    const ShardId shard = several ? node_.group().state().store()->shards().self : store::kNoShard;
    const bool is_home = several && shard == node_.shard_network().home();
    sessions.for_each([&](const Session& session) {
      counted_.add(session);
      if (several && session.proxy.link != nullptr) counted_.note_proxied(session, shard, is_home);
      if (!session.is_client() && !session.address().own_process && !session.address().on_link) ++counted_.of_own_proxy;
      const bool recent = session.active_ms + kActive_ms > counted_us_ / 1000 && session.traffic.reads() != 0;
      if (recent && !session.address().own_process) ++counted_.active;
    });
  }
  counted_.connected = sessions.count() - sessions.of_own_process();
  counted_.connected -= std::min(counted_.connected, counted_.of_own_proxy);
  counted_.proxied = sessions.on_links();
  return counted_;
}

void NodeViews::view_raft(local::NodeView& view) const {
  switch (node_.group().raft()->role()) {
    case raft::Role::kLeader:
      view.role = local::NodeRole::kLeader;
      break;
    case raft::Role::kCandidate:
      view.role = local::NodeRole::kCandidate;
      break;
    case raft::Role::kPreCandidate:
      view.role = local::NodeRole::kPreCandidate;
      break;
    case raft::Role::kFollower:
      break;
  }
  view.term = node_.group().raft()->term().value;
  view.leader = node_.group().raft()->leader().value;
  view.last_leader = view.leader != 0 ? view.leader : node_.group().replicated_log().last_leader().value;
  view.commit_index = node_.group().raft()->commit_index().value;
  view.applied_index = node_.group().state().applied().value;
  view.applied_level = node_.group().state().applied_level();
  view.required_level = node_.group().level().reached();
  view.proposed_level = node_.group().feature_level();
  view.last_index = node_.group().raft()->last_index().value;
  view.snapshot_index = node_.group().snapshots().index().value;
  view.log_bytes = node_.group().snapshots().log_bytes;
  for (const raft::Member& member : node_.group().raft()->configuration().members()) {
    const std::optional<MemberAddress> address = parse_member_address(member.address);
    local::MemberView& shown = view.members.emplace_back();
    shown.node = member.id.value;
    if (address) {
      shown.host = address->host;
      shown.port = address->port;
      shown.peer_port = address->peer_port;
    }
    shown.tls_port = node_.peers().tls_port_of(member.id.value);
    shown.self = member.id.value == node_.self().node;
    shown.voter = member.voter;
    shown.hostname = member.hostname;
    if (const auto progress = node_.membership().progress(member.id.value)) {
      shown.catch_up_round = progress->round;
      shown.missing = progress->missing;
    }
    const Peers::View link = shown.self ? Peers::View() : node_.peers().view(member.id.value);
    show_report(shown.self ? node_.group().status() : link.status, shown);
    shown.level = shown.self ? std::uint32_t{commands::kNewestLevel} : link.features;
    shown.round_trip_us = link.round_trip_us;
    shown.degraded_path = node_.health().verdict_on_path(member.id.value).describe();
    if (shown.self) {
      shown.match_index = view.last_index;
      continue;
    }
    shown.link_up = link.up;
    shown.link_since_ms = link.since_ms;
    shown.unsent_bytes = link.unsent_bytes;
    for (const raft::Progress& peer : node_.group().raft()->progress()) {
      if (peer.node != member.id) continue;
      shown.match_index = peer.match_index.value;
      shown.receiving_snapshot = peer.state == raft::ProgressState::kSnapshot;
    }
  }
}

void NodeViews::view_data(local::NodeView& view) const {
  for (std::uint32_t db = 0; db < node_.group().state().store()->database_count(); ++db) {
    const store::DatabaseCounts counts = node_.group().state().store()->counts(db);
    if (counts.keys == 0) continue;
    view.databases.push_back(
        {db, counts.keys, counts.expires, 0, node_.group().state().store()->count_keys_with_expiring_fields(db)});
  }
  view.dataset_memory = node_.group().state().store()->used_memory();
  view.pending_free_objects = node_.group().state().store()->garbage();
  view.log_memory = node_.group().raft() == nullptr ? 0 : node_.group().raft()->log().cached_bytes();
  view.message_memory = node_.clients().events().backlog().bytes() + node_.group().state().outbox().bytes();
  Searches& searches = node_.clients().searches();
  view.search = {searches.indexes().count(), searches.indexes().incomplete_count(), searches.indexes().memory(),
                 searches.cursors().count(), searches.cursors().memory(),           searches.scans().rebuilding()};
  view.search.suspended_indexes = searches.indexes().suspended_count();
  view.search.abandoned_indexes = searches.indexes().abandoned_count();
  if (index_memory_max_ != UINT64_MAX) view.search.available_memory = index_memory_max_;
  const GraphBuilder::Totals graphs = searches.scans().graphs().totals();
  view.search.graph_vectors = graphs.vectors;
  view.search.graph_backlog = graphs.backlog;
  view.search.busy_graphs = graphs.busy;
  view.search.graph_insertions = graphs.insertions;
  view.search.graph_searches = graphs.searches;
  view.used_memory = view.dataset_memory + view.clients.memory + view.log_memory + view.search.index_memory +
                     view.search.cursor_memory + view.message_memory;
  view.waiting_keys = node_.group().state().store()->waiters().key_count() + node_.clients().read_waits().key_count();
  view.keys_awaited_by_groups = node_.group().state().store()->waiters().keys_on_every_change();
  const store::Scripts& scripts = node_.group().state().store()->scripts();
  view.scripts = scripts.script_count();
  view.script_bytes = scripts.script_bytes();
  node_.group().state().scripts().for_each_script([&](std::string_view sha, std::string_view body) {
    if (scripts.body(sha) != nullptr) return;
    ++view.scripts;
    view.script_bytes += body.size();
  });
  view.script_vm_bytes = node_.group().state().scripts().script_memory();
  view.library_vm_bytes = node_.group().state().scripts().library_memory();
  view.functions = scripts.function_count();
  view.libraries = scripts.libraries().size();
  for (const auto& [name, library] : scripts.libraries()) view.library_bytes += library.code.size();
  constexpr std::uint64_t kBytesPerScript = 160;  // its digest and its place in the cache
  view.used_memory += view.scripts * kBytesPerScript + view.script_bytes + view.script_vm_bytes + view.library_bytes +
                      view.library_vm_bytes;
}

}  // namespace redraft::replica
