#include "tests/sim/shards/cluster.h"

#include <algorithm>

#include "raft/raft.h"
#include "server/replica/state/once.h"
#include "server/store/store.h"

namespace redraft::sim::shards {
namespace {

constexpr std::uint64_t kPoll_us = 10'000;
constexpr std::uint32_t kStubbornTimeout_ms = 3'000;
constexpr std::uint64_t kFirstPort = 7000;
constexpr std::uint64_t kFirstPeerPort = 17000;

replica::InitialMember member_at(std::uint64_t member, std::uint64_t machine) {
  return {member, "10.0.1." + std::to_string(machine), static_cast<std::uint16_t>(kFirstPort + machine),
          static_cast<std::uint16_t>(kFirstPeerPort + machine)};
}

// Returns the name of a command that only sharded clusters log, or an empty string.
std::string step_name(commands::CommandId id, const std::vector<std::string_view>& arguments) {
  switch (id) {
    case commands::CommandId::kShardStep:
      return std::string(arguments.at(0));
    case commands::CommandId::kShardCommit:
      return "commit";
    case commands::CommandId::kShardMap:
      return "map";
    case commands::CommandId::kMoveJobs:
      return "jobs";
    default:
      return {};
  }
}

}  // namespace

std::string host_of(const Node& node) {
  return member_at(0, node.id()).host;
}

std::uint16_t port_of(const Node& node) {
  return member_at(0, node.id()).port;
}

std::uint16_t peer_port_of(const Node& node) {
  return member_at(0, node.id()).peer_port;
}

// ---- Shard

Shard::Shard(Cluster& cluster, std::uint64_t number) : cluster_(cluster), number_(number) {
  const ShardPlan& plan = cluster.plan;
  const auto skew_ms = static_cast<std::int64_t>(cluster.random.below(2 * plan.shard_skew_ms + 1)) -
                       static_cast<std::int64_t>(plan.shard_skew_ms);
  for (std::uint64_t member = 1; member <= plan.nodes_per_shard; ++member) {
    const std::uint64_t machine = (number - 1) * plan.nodes_per_shard + member;
    nodes_.push_back(std::make_unique<Node>(machine, cluster.random.next(), Bug::kNone, settings_of(member),
                                            cluster.schedule, cluster.network, cluster.trace, *this));
    nodes_.back()->jump_wall_clock(skew_ms);
    nodes_.back()->drift_ppm = static_cast<std::int64_t>(cluster.random.below(401)) - 200;
    nodes_.back()->limits.disk_high_us = plan.disk_high_us;
  }
}

replica::Settings Shard::settings_of(std::uint64_t member) const {
  const ShardPlan& plan = cluster_.plan;
  const std::uint64_t machines_before = (number_ - 1) * plan.nodes_per_shard;
  replica::Settings settings;
  const auto set = [&settings](std::string_view name, const std::string& text) {
    ensure(settings.set(name, text).ok(), "the simulation uses valid settings");
  };
  if (number_ > 1 || plan.first_shards > 1) set("initial-slots", "none");
  if (plan.nodes_per_shard == 1) set("cluster-enabled", "yes");
  if (number_ > 1 && plan.meets_by_directive) set("meet", "10.0.1.1:7001@17001");
  set("enable-debug-command", "yes");
  set("proxy-secret", std::string(kProxySecret));
  set("notify-keyspace-events", plan.keyspace_events);
  set("slot-migration-rate", std::to_string(plan.migration_rate));
  replica::Values& values = settings.values();
  values.node_id = member;
  values.port = member_at(member, machines_before + member).port;
  for (std::uint64_t id = 1; id <= plan.nodes_per_shard; ++id) {
    values.initial_cluster.push_back(member_at(id, machines_before + id));
  }
  set("cluster-secret", "of the simulation");
  values.snapshot_log_entries = plan.snapshot_entries;
  values.snapshot_log_entries_is_set = true;
  values.snapshot_tail_entries = plan.tail_entries;
  values.log_segment_size = std::uint64_t{64} << 10;
  values.election_timeout_ms = plan.election_timeout_ms;
  values.heartbeat_interval_ms = plan.election_timeout_ms / 4;
  if (plan.stubborn_leaders && member == 1) {
    values.election_timeout_ms = kStubbornTimeout_ms;
    values.leader_priority = 1;
  }
  values.search_graph_min_vectors = 2;
  values.feature_level_max = plan.feature_level_max;
  if (!plan.retries_writes) set("proxy-retry-writes", "no");
  if (plan.leases) values.read_mode = replica::ReadMode::kLease;
  return settings;
}

std::string Shard::name() const {
  return "shard " + std::to_string(newest_.id) + " (nodes " + std::to_string(nodes_.front()->id()) + " to " +
         std::to_string(nodes_.back()->id()) + ")";
}

Node* Shard::leader() const {
  Node* found = nullptr;
  for (const auto& node : nodes_) {
    if (!node->leads()) continue;
    if (found == nullptr || node->replica().raft()->term() > found->replica().raft()->term()) found = node.get();
  }
  return found;
}

std::uint64_t Shard::clock_gain_us(std::uint64_t from_us, std::uint64_t until_us) const {
  auto sample = std::ranges::lower_bound(clock_samples_, from_us, {}, &ClockSample::true_us);
  if (sample != clock_samples_.begin()) --sample;
  std::int64_t lowest_us = std::numeric_limits<std::int64_t>::max();
  std::int64_t gain_us = 0;
  for (; sample != clock_samples_.end(); ++sample) {
    lowest_us = std::min(lowest_us, sample->ahead_us);
    gain_us = std::max(gain_us, sample->ahead_us - lowest_us);
    if (sample->true_us > until_us) break;
  }
  return static_cast<std::uint64_t>(gain_us);
}

std::int64_t Shard::wall_error_us(std::uint64_t at_us) const {
  if (clock_samples_.empty()) return 0;
  auto sample = std::ranges::lower_bound(clock_samples_, at_us, {}, &ClockSample::true_us);
  if (sample == clock_samples_.end()) --sample;
  return sample->ahead_us + sample->wall_offset_us;
}

void Shard::start_nodes() {
  for (const auto& node : nodes_) {
    if (!retired_ && !node->up()) node->start();
  }
}

void Shard::restart_later(Node& node, std::uint64_t delay_us) {
  ++cluster_.outcome.crashes;
  cluster_.schedule.after(delay_us, [this, &node] {
    if (!retired_ && !node.up()) node.start();
  });
}

void Shard::retire() {
  retired_ = true;
  for (const auto& node : nodes_) node->kill();
}

void Shard::lose() {
  lost_ = true;
  for (const auto& node : nodes_) node->kill();
}

void Shard::report(const Verdict& broken) {
  if (broken) cluster_.fail(name() + ": " + *broken);
}

void Shard::started(Node& node, const replica::Recovered& recovered) {
  if (lost_) return;
  report(observer_.started(node, recovered));
  if (cluster_.listener != nullptr) cluster_.listener->started(node, *recovered.store);
}

void Shard::lost_process(Node& node) {
  if (!lost_) observer_.lost_process(node);
}

void Shard::ended(Node& node, const std::string& reason) {
  cluster_.trace.note(cluster_.now_us(), "ended", node.id(), 0, reason);
  restart_later(node, cluster_.random.skewed(20, 1'000) * kMillisecond_us);
}

void Shard::cannot_start(Node& node, const Error& error) {
  if (error.code != ErrorCode::kIo || !cluster_.faults_on) {
    return report("node " + std::to_string(node.id()) + " cannot start: " + error.message);
  }
  node.kill();
  ended(node, error.message);
}

void Shard::frame_sent(Node& node, const replica::Frame& frame) {
  if (lost_) return;
  report(observer_.frame_sent(node, frame));
  if (cluster_.listener != nullptr) cluster_.listener->frame_sent(node, frame);
}

void Shard::turn_over(Node& node) {
  if (lost_) return;
  report(observer_.turn_over(node));
  if (const store::Store* store = node.replica().store()) note_state(node, *store);
  if (cluster_.listener == nullptr) return;
  if (observer_.was_elected) cluster_.listener->elected(*this);
  cluster_.listener->turn_over(node);
}

void Shard::note_state(Node& node, const store::Store& store) {
  // An entry can take several turns, so only the node that began it first is followed.
  if (store.index() < newest_.index || (store.index() == newest_.index && node.id() != newest_.node)) return;
  const store::ShardState& state = store.shards();
  newest_.index = store.index();
  newest_.node = node.id();
  newest_.id = state.self;
  newest_.member = state.phase == store::ShardState::Phase::kMember;
  if (const Verdict broken = cluster_.atomicity.applied(state)) cluster_.fail(*broken);
  store::SlotSet served;
  if (state.active()) {
    served = state.slots.served();
  } else if (number_ == 1 && cluster_.plan.first_shards == 1) {
    served.add({0, store::kSlotCount - 1});
  }
  store::SlotSet unlocked = served;
  for (const auto& [id, lock] : state.locks.all()) {
    if (lock.kind == store::Lock::Kind::kExport) unlocked.remove(lock.slots);
  }
  if (served == newest_.served && unlocked == newest_.unlocked) return;
  if (served.count() < newest_.served.count()) ++cluster_.outcome.moves;
  newest_.served = std::move(served);
  newest_.unlocked = std::move(unlocked);
  cluster_.trace.note(cluster_.now_us(), "serves", node.id(), newest_.id, newest_.unlocked.text());
  for (const auto& other : cluster_.shards()) {
    if (other.get() == this || !other->newest_.unlocked.intersects(newest_.unlocked)) continue;
    report("serves " + newest_.unlocked.text() + " while " + other->name() + " serves " +
           other->newest_.unlocked.text());
  }
}

void Shard::entries_written(const std::vector<raft::Entry>& entries) {
  if (lost_) return;
  observer_.entries_written(entries);
  for (const raft::Entry& entry : entries) {
    raft::LogIndex& last = last_proposed_[entry.term];
    if (entry.index <= last || entry.type == raft::EntryType::kConfiguration) continue;
    last = entry.index;
    const auto proposer = std::ranges::find_if(
        nodes_, [&](const auto& node) { return node->leads() && node->replica().raft()->term() == entry.term; });
    note_proposal(proposer == nodes_.end() ? nullptr : proposer->get(), entry);
  }
}

void Shard::note_proposal(Node* leader, const raft::Entry& entry) {
  const Result<replica::Payload> payload = replica::read_payload(entry.payload.view());
  if (!payload) return report("entry " + std::to_string(entry.index.value) + " has no payload");
  const std::uint64_t now_us = cluster_.now_us();
  const auto ahead_us = static_cast<std::int64_t>(payload->header.clock_ms * kMillisecond_us - now_us);
  if (leader != nullptr) {
    clock_samples_.push_back({now_us, ahead_us, leader->replica().store()->wall_offset_ms() * 1000});
  }
  replica::CommandReader reader(payload->commands);
  replica::CommandHeader header;
  std::vector<std::string_view> arguments;
  while (reader.next(header, arguments)) {
    static_cast<void>(replica::take_id(header, arguments));
    if (header.id == commands::CommandId::kShardStep) {
      const std::optional<replica::ShardStep> logged = store::decode<replica::ShardStep>(arguments.back());
      if (!logged) return report("entry " + std::to_string(entry.index.value) + " has a malformed step");
      cluster_.atomicity.logged(newest_.id, *logged);
    }
    if (header.id == commands::CommandId::kFragment && header.details[1] == 0) {
      if (const auto begun = replica::read_step_head(arguments[2])) cluster_.atomicity.logged(newest_.id, *begun);
    }
    const std::string step = step_name(header.id, arguments);
    if (step.empty() || leader == nullptr) continue;
    cluster_.trace.note(now_us, "proposes", leader->id(), entry.index.value, step);
    if (cluster_.listener != nullptr) cluster_.listener->proposed(*this, *leader, entry.index, step);
  }
}

// ---- Cluster

Cluster::Cluster(const ShardPlan& shard_plan)
    : plan(shard_plan),
      random(plan.seed ^ 0x5851f42d4c957f2dU),
      network(schedule, trace, random.next(), plan.shards * plan.nodes_per_shard) {
  trace.printing = plan.print_trace;
  for (std::uint64_t number = 1; number <= plan.shards; ++number) {
    shards_.push_back(std::make_unique<Shard>(*this, number));
    for (const auto& node : shards_.back()->nodes()) nodes_.push_back(node.get());
  }
  for (Node* const node : nodes_) relays_.emplace_back(*node, nodes_, schedule, network, plan.seed + node->id());
  for (std::uint64_t from = 0; from < nodes_.size(); ++from) {
    for (std::uint64_t to = 0; to < nodes_.size(); ++to) {
      if (from / plan.nodes_per_shard == to / plan.nodes_per_shard) {
        const bool has_first_node = from % plan.nodes_per_shard == 0 || to % plan.nodes_per_shard == 0;
        const std::uint64_t low_us = plan.zone_delay_us + (has_first_node ? plan.first_node_delay_us : 0);
        if (low_us != 0) network.set_own_delay_us(from + 1, to + 1, low_us, low_us + 200);
        continue;
      }
      const std::uint64_t high_us = random.between(100, plan.delay_max_us);
      network.set_own_delay_us(from + 1, to + 1, high_us / 4, high_us);
    }
  }
}

Shard* Cluster::owner_of(std::uint32_t slot) const {
  for (const auto& shard : shards_) {
    if (shard->newest().served.contains(slot)) return shard.get();
  }
  return nullptr;
}

ProxyPort& Cluster::proxy_port(Node& node) {
  const auto [port, is_new] = proxy_ports_.try_emplace(node.id(), &node, std::vector<std::string>(), nodes_, schedule,
                                                       network, plan.seed + node.id());
  if (is_new) port->second.sockets().set_zone(ProxySockets::zone_of(node), plan.zone_delay_us);
  return port->second;
}

ProxyPort& Cluster::start_standalone_proxy(const std::vector<Node*>& seeds) {
  std::vector<std::string> addresses;
  addresses.reserve(seeds.size());
  for (const Node* node : seeds) addresses.push_back(host_of(*node) + ':' + std::to_string(port_of(*node)));
  ProxyPort& proxy =
      standalone_proxies_.emplace_back(nullptr, std::move(addresses), nodes_, schedule, network, random.next());
  proxy.sockets().set_zone(ProxySockets::zone_of(*seeds.front()), plan.zone_delay_us);
  return proxy;
}

Outcome Cluster::summary() const {
  Outcome total = outcome;
  total.trace = trace.digest();
  total.simulated_us = now_us();
  total.events = schedule.steps();
  for (const auto& shard : shards_) {
    total.entries += shard->observer().committed();
    total.leaders += shard->observer().leaders();
  }
  return total;
}

void Cluster::fail(const std::string& what) {
  if (outcome.broken) return;
  outcome.broken = what + " [at " + std::to_string(now_us() / kMillisecond_us) + " ms]";
  trace.note(now_us(), "broken", 0, 0, what);
}

bool Cluster::run_until(std::uint64_t limit_us, const std::function<bool()>& condition) {
  const std::uint64_t end_us = now_us() + limit_us;
  while (!outcome.broken) {
    if (condition()) return true;
    if (now_us() >= end_us) break;
    run_for(kPoll_us);
  }
  return false;
}

void Cluster::run_for(std::uint64_t time_us) {
  const std::uint64_t end_us = now_us() + time_us;
  schedule.at(end_us, [] {});
  while (!outcome.broken && now_us() < end_us) schedule.step();
}

}  // namespace redraft::sim::shards
