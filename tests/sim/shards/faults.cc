#include "tests/sim/shards/faults.h"

#include <algorithm>

#include "raft/raft.h"
#include "server/replica/peers/peer_frames.h"
#include "server/replica/shards/link/shard_envelope.h"

namespace redraft::sim::shards {
namespace {

// Returns the frame's envelope if it is a whole one-way message between shards. Such a message may be lost, late or
// repeated, or reach a node that no longer leads.
std::optional<replica::ShardEnvelope> shard_message_in(std::string_view frame) {
  if (frame.empty() || frame.front() != replica::kShardMessage) return std::nullopt;
  const std::optional<replica::ShardEnvelope> envelope = replica::ShardEnvelope::parse(frame.substr(1));
  return envelope && envelope->kind == replica::ShardEnvelope::Kind::kMessage ? envelope : std::nullopt;
}

bool is_shard_message(std::string_view frame) {
  return shard_message_in(frame).has_value();
}

bool is_piece_of_move(std::string_view frame) {
  const std::optional<replica::ShardEnvelope> message = shard_message_in(frame);
  return message && message->channel == static_cast<std::uint8_t>(replica::ShardChannel::kImport);
}

bool waits_for_event(FaultKind kind) {
  return kind == FaultKind::kBeforeStep || kind == FaultKind::kAfterStep || kind == FaultKind::kSlowTermStart ||
         kind == FaultKind::kDeafLeader;
}

}  // namespace

void Faults::start() {
  cluster_.faults_on = true;
  cluster_.listener = this;
  cluster_.network.disorder = {cluster_.plan.disorder_one_of,
                               cluster_.plan.disorders_only_pieces ? is_piece_of_move : is_shard_message};
  for (const auto& [kind, mean_ms] : cluster_.plan.fault_ms) recur(kind, mean_ms);
  if (cluster_.plan.disorder_one_of != 0) echo_later();
}

void Faults::echo_later() {
  cluster_.schedule.after(random_.between(200'000, 2'000'000), [this] {
    if (!cluster_.faults_on) return;
    echo_until_us_ = cluster_.now_us() + random_.between(20'000, 200'000);
    echo_us_ = random_.between(30'000, 400'000);
    echo_later();
  });
}

void Faults::heal() {
  cluster_.faults_on = false;
  cluster_.listener = nullptr;
  cluster_.network.disorder = {};
  cluster_.network.heal_all();
  for (Node* node : cluster_.nodes()) {
    node->files().clear_faults();
    node->limits = {};
    node->stall_disk(false);
    node->resume();
  }
  for (const auto& shard : cluster_.shards()) shard->start_nodes();
}

void Faults::recur(FaultKind kind, std::uint64_t mean_ms) {
  cluster_.schedule.after(random_.below(2 * mean_ms * kMillisecond_us), [this, kind, mean_ms] {
    if (!cluster_.faults_on) return;
    recur(kind, mean_ms);
    if (waits_for_event(kind)) {
      armed_.insert(kind);
      return;
    }
    Shard& shard = any_shard();
    if (kind == FaultKind::kFallenLeader) return depose_unnoticed(shard);
    Node& node = leader_or_any(shard);
    if (!node.up()) return;
    count(kind, node);
    inject(kind, shard, node);
  });
}

void Faults::count(FaultKind kind, const Node& node) {
  ++cluster_.outcome.faults;
  ++cluster_.outcome.kinds[static_cast<std::size_t>(kind)];
  cluster_.trace.note(cluster_.now_us(), "fault", node.id(), 0, kFaultNames[static_cast<std::size_t>(kind)]);
}

Node& Faults::leader_or_any(Shard& shard) {
  Node* leader = shard.leader();
  return leader != nullptr && random_.chance(2, 3) ? *leader : shard.any_node(random_);
}

// ---- Faults at random times

void Faults::inject(FaultKind kind, Shard& shard, Node& node) {
  switch (kind) {
    case FaultKind::kKill:
    case FaultKind::kPower:
      return crash(shard, node, kind == FaultKind::kPower, duration_us());
    case FaultKind::kPowerOfMany:
      for (const auto& member : shard.nodes()) crash(shard, *member, true, duration_us());
      return;
    case FaultKind::kNoQuorum: {
      const std::uint64_t down_us = random_.between(500, 7'000) * kMillisecond_us;
      const Node& spared = shard.any_node(random_);
      for (const auto& member : shard.nodes()) {
        if (member.get() != &spared || shard.nodes().size() == 1) crash(shard, *member, false, down_us);
      }
      return;
    }
    case FaultKind::kPause:
      return pause(node, duration_us());
    case FaultKind::kTerminate:
      if (!node.paused() && node.replica().raft() != nullptr) node.terminate();
      return;
    case FaultKind::kDiskStall:
      return stall_disk(node, duration_us());
    case FaultKind::kDiskError:
      return node.fail_disk_soon(testing::Operation::kSyncData, random_.between(1, 10));
    case FaultKind::kHangUp:
      return load_.hang_up_one();
    case FaultKind::kShardClocks:
      return shift_clocks(shard);
    default:
      return inject_in_network(kind, shard, node);
  }
}

void Faults::inject_in_network(FaultKind kind, Shard& shard, Node& node) {
  Shard& other = any_shard();
  const std::uint64_t peer = leader_or_any(other).id();
  switch (kind) {
    case FaultKind::kPartition:  // the other shards still reach the node
      return cut(paths_between(node, shard), duration_us());
    case FaultKind::kOneWay:
      return cut({{node.id(), peer}}, duration_us());
    case FaultKind::kLastingCut:  // until all faults are healed
      cluster_.network.cut(node.id(), peer);
      if (random_.chance(3, 4)) cluster_.network.cut(peer, node.id());
      return;
    case FaultKind::kReset:
      return cluster_.network.reset_links(node.id(), peer);
    case FaultKind::kSlowLink: {
      const std::uint64_t delay_us = random_.skewed(20, 1'500) * kMillisecond_us;
      return slow_down({{node.id(), peer}}, delay_us, duration_us());
    }
    case FaultKind::kShardPartition: {
      const std::uint64_t time_us = duration_us();
      const bool from_all = &other == &shard || random_.chance(1, 2);
      for (const auto& member : shard.nodes()) {
        cut(from_all ? paths_to_other_shards(*member, shard) : paths_between(*member, other), time_us);
      }
      return;
    }
    default:
      ensure(false, "a plan has only the faults that are implemented for shards");
  }
}

// ---- Aimed faults

void Faults::elected(Shard& shard) {
  if (slow_successors_.erase(shard.number()) == 0 && armed_.erase(FaultKind::kSlowTermStart) == 0) return;
  count(FaultKind::kSlowTermStart, *shard.leader());
  slow_down_commits(shard);
}

void Faults::proposed(Shard& shard, Node& leader, raft::LogIndex index, const std::string& step) {
  // The participants then ask about their locks, and the deposed leader hears that too.
  const auto leaders = std::ranges::count_if(shard.nodes(), [](const auto& node) { return node->leads(); });
  const bool decides = step == "commit" || step == "hand-over";
  if (decides && leaders > 1 && &leader == shard.leader()) {
    return random_.chance(1, 3) ? slow_down_commits(shard) : hide_decision_from_participants(shard, leader);
  }
  if (decides && armed_.erase(FaultKind::kDeafLeader) != 0) return hide_decision_from_successor(shard, leader);
  // A rare step is hit more readily than a frequent one, so that all kinds get their share.
  if (!random_.chance(2, 3 + steps_[step]++)) return;
  if (armed_.erase(FaultKind::kBeforeStep) != 0) {
    count(FaultKind::kBeforeStep, leader);
    random_.chance(1, 4) ? slow_down_commits(shard) : strike_leader(shard, leader);
  } else if (armed_.erase(FaultKind::kAfterStep) != 0) {
    doomed_ = {&shard, &leader, index};
  }
}

void Faults::turn_over(Node& node) {
  if (!doomed_ || doomed_->leader != &node) return;
  if (node.leads() && node.replica().raft()->applied_index() < doomed_->index) return;
  count(FaultKind::kAfterStep, node);
  strike_leader(*doomed_->shard, node);
  doomed_.reset();
}

// Repeats messages, and gives a deposed leader that still believes it leads copies of those for its successor.
void Faults::frame_sent(Node& node, const replica::Frame& frame) {
  const std::optional<replica::ShardEnvelope> message = shard_message_in(frame.header);
  const bool echoes = cluster_.now_us() < echo_until_us_ && cluster_.shards().size() <= ShardPlan::kSmallMax;
  if (!message || (!echoes && !cluster_.plan.stubborn_leaders)) return;
  for (const auto& shard : cluster_.shards()) {
    if (shard->newest().id != message->to) continue;
    for (const auto& other : shard->nodes()) {
      const bool is_deposed = other.get() != shard->leader();
      if (!other->leads() || (!is_deposed && !echoes)) continue;
      cluster_.schedule.after(is_deposed ? 0 : echo_us_, [this, from = node.id(), to = other->id(), frame] {
        cluster_.network.deliver_copy(from, to, frame.header);
      });
    }
  }
}

// A cut also holds back what the leader has just sent, so the cuts decide who learns of its last step.
void Faults::strike_leader(Shard& shard, Node& leader) {
  const std::uint64_t time_us = duration_us();
  if (cluster_.plan.fault_ms.contains(FaultKind::kSlowTermStart)) armed_.insert(FaultKind::kSlowTermStart);
  const bool cut_from_own = random_.chance(1, 2);
  if (cut_from_own) cut(paths_between(leader, shard), time_us);
  if (random_.chance(1, 2)) cut(paths_to_other_shards(leader, shard), time_us);
  const std::uint64_t dice = random_.below(cut_from_own ? 5 : 4);
  if (dice == 4) return;
  cluster_.schedule.after(0, [this, &shard, &leader, dice, time_us] {
    if (!cluster_.faults_on) return;
    dice == 0 ? pause(leader, time_us) : crash(shard, leader, dice == 1, time_us);
  });
}

// Cuts a stubborn leader off from its followers. It still talks to the other shards while its successor works.
void Faults::depose_unnoticed(Shard& shard) {
  Node& stubborn = *shard.nodes().front();
  if (shard.leader() != &stubborn || cluster_.network.is_cut(stubborn.id(), shard.nodes().back()->id())) return;
  count(FaultKind::kFallenLeader, stubborn);
  cut(paths_between(stubborn, shard), random_.between(2'500, 4'000) * kMillisecond_us);
}

// The followers store the decision, but the leader dies without hearing that. Its successor has the entry, and cannot
// apply it until the slow start of its term is over.
void Faults::hide_decision_from_successor(Shard& shard, Node& leader) {
  constexpr std::uint64_t kReplicated_us = 20'000;
  count(FaultKind::kDeafLeader, leader);
  Paths acknowledgements;
  for (const auto& follower : shard.nodes()) acknowledgements.emplace_back(follower->id(), leader.id());
  cut(acknowledgements, 2 * kReplicated_us);
  slow_successors_.insert(shard.number());
  cluster_.schedule.after(kReplicated_us, [this, &shard, &leader] {
    if (cluster_.faults_on) crash(shard, leader, false, duration_us());
  });
}

// Holds the leader's messages to other shards back for so long that the participants ask about their locks.
void Faults::hide_decision_from_participants(Shard& shard, Node& leader) {
  count(FaultKind::kOneWay, leader);
  Paths outgoing = paths_to_other_shards(leader, shard);
  std::erase_if(outgoing, [&](const auto& path) { return path.first != leader.id(); });
  cut(outgoing, random_.between(600, 1'200) * kMillisecond_us);
}

// ---- Means

Faults::Paths Faults::paths_between(const Node& node, const Shard& shard) {
  Paths paths;
  for (const auto& other : shard.nodes())
    paths.insert(paths.end(), {{node.id(), other->id()}, {other->id(), node.id()}});
  return paths;
}

// In a large cluster this covers only some of the other shards, because each cut is expensive there.
Faults::Paths Faults::paths_to_other_shards(const Node& node, const Shard& own) {
  Paths paths;
  for (const auto& shard : cluster_.shards()) {
    if (shard.get() == &own || !random_.chance(2 * ShardPlan::kSmallMax, cluster_.shards().size())) continue;
    const Paths more = paths_between(node, *shard);
    paths.insert(paths.end(), more.begin(), more.end());
  }
  return paths;
}

void Faults::crash(Shard& shard, Node& node, bool power, std::uint64_t down_us) {
  if (!node.up()) return;
  power ? node.cut_power() : node.kill();
  shard.restart_later(node, down_us);
}

void Faults::pause(Node& node, std::uint64_t time_us) {
  if (!node.up() || node.paused()) return;
  node.pause();
  cluster_.schedule.after(time_us, [&node] { node.resume(); });
}

void Faults::stall_disk(Node& node, std::uint64_t time_us) {
  node.stall_disk(true);
  cluster_.schedule.after(time_us, [&node] { node.stall_disk(false); });
}

void Faults::cut(const Paths& paths, std::uint64_t time_us) {
  for (const auto& [from, to] : paths) cluster_.network.cut(from, to);
  cluster_.schedule.after(time_us, [this, paths] {
    for (const auto& [from, to] : paths) cluster_.network.heal(from, to);
  });
}

void Faults::slow_down(const Paths& paths, std::uint64_t delay_us, std::uint64_t time_us) {
  for (const auto& [from, to] : paths) cluster_.network.set_delay_us(from, to, delay_us / 2, delay_us);
  cluster_.schedule.after(time_us, [this, paths] {
    for (const auto& [from, to] : paths) cluster_.network.set_delay_us(from, to, 0, 0);
  });
}

// The leader stays in office and reachable, but commits nothing for a while.
void Faults::slow_down_commits(Shard& shard) {
  const std::uint64_t time_us = random_.between(200, 1'200) * kMillisecond_us;
  for (const auto& node : shard.nodes()) {
    if (!node->leads() || shard.nodes().size() == 1) stall_disk(*node, time_us);
  }
}

void Faults::shift_clocks(Shard& shard) {
  const auto size_ms = static_cast<std::int64_t>(random_.chance(1, 8) ? 3'600'000 : random_.skewed(500, 30'000));
  const std::int64_t by_ms = random_.chance(1, 2) ? size_ms : -size_ms;
  for (const auto& node : shard.nodes()) node->jump_wall_clock(by_ms);
  cluster_.schedule.after(random_.between(500, 8'000) * kMillisecond_us, [&shard, by_ms] {
    for (const auto& node : shard.nodes()) node->jump_wall_clock(-by_ms);
  });
}

}  // namespace redraft::sim::shards
