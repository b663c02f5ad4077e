#include "server/replica/group/replicated_log.h"

#include <fmt/core.h>

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "raft/quorum.h"
#include "server/replica/state/entry_payload.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kTick_us = 10'000;
constexpr std::uint64_t kSpreadInterval_us = 2'000;
constexpr std::size_t kHeldBackMax = std::size_t{64} << 10;
constexpr std::uint32_t kHeldBackSpreadsMax = 5;
constexpr std::uint64_t kRepairTimeouts = 10;  // a repair is abandoned after this many leaderless election timeouts
constexpr std::uint64_t kStalledAfter_us = 2'000'000;

// A keepalive has round 0 (raft/keepalive.h). A follower whose disk hangs echoes the rounds of heartbeats instead.
bool is_follower_keepalive(const raft::Input& input) {
  const auto* received = std::get_if<raft::Receive>(&input);
  const auto* reply = received != nullptr ? std::get_if<raft::RoundReply>(&received->envelope.message) : nullptr;
  return reply != nullptr && reply->round == 0;
}

// Returns true if a quorum has answered this leader within half of `kStalledAfter_us`, so that silent followers are
// noticed before their disks are suspected. The period is at least two heartbeats.
bool quorum_answers(const raft::Raft& raft) {
  const auto ticks = std::max<std::uint32_t>(kStalledAfter_us / 2 / kTick_us, 2 * raft.config().heartbeat_ticks);
  return raft::is_quorum(raft.configuration(), [&](raft::NodeId node) { return raft.hears_within(node, ticks); });
}

std::string describe(const raft::LeaderStatus& status) {
  switch (status.role) {
    case raft::Role::kLeader:
      return "this node is the leader";
    case raft::Role::kCandidate:
      return "starting an election";
    case raft::Role::kPreCandidate:
      return "no leader is reachable, starting a pre-vote";
    case raft::Role::kFollower:
      break;
  }
  return status.leader.value == 0 ? "no leader is known" : fmt::format("node {} is the leader", status.leader.value);
}

}  // namespace

void ReplicatedLog::restore(raft::Restored restored, bool unsynced, Time now) {
  committed_.begin_on_disk(restored.snapshot.index + 1, restored.on_disk_index);
  restored_ = std::move(restored);
  unsynced_lost_ = unsynced;
  restored_us_ = now.monotonic_us;
}

void ReplicatedLog::start(const wal::Identity& identity, std::uint64_t seed, Time now) {
  raft_ = std::make_unique<raft::Raft>(configure(identity), std::move(restored_), seed);
  last_tick_us_ = now.monotonic_us;
}

raft::Config ReplicatedLog::configure(const wal::Identity& identity) const {
  const Values& values = settings_.values();
  const auto ticks = [](std::uint64_t ms) {
    return static_cast<std::uint32_t>(std::max<std::uint64_t>(1, ms * 1000 / kTick_us));
  };
  raft::Config config;
  config.id = raft::NodeId{identity.node_id};
  config.incarnation = raft::Incarnation{identity.incarnation};
  config.cluster_id = to_hex(identity.cluster_id);
  config.boot = identity.boot;
  config.heartbeat_ticks = ticks(values.heartbeat_interval_ms);
  config.election_timeout_ticks = ticks(values.election_timeout_ms);
  config.early_election_ticks = std::max<std::uint32_t>(1, config.election_timeout_ticks / 10);
  config.disk_stall_ticks_max = 4 * config.election_timeout_ticks;
  config.uncommitted_bytes_max = values.client_memory_max + kPayloadMax;
  config.catch_up_tail_entries = values.snapshot_tail_entries;
  config.held_back_bytes_max = kHeldBackMax;
  config.held_back_spreads_max = kHeldBackSpreadsMax;
  config.may_lose_committed = values.append_fsync != AppendFsync::kAlways;
  config.lease_us = values.lease_us();
  config.lease_drift_us = config.lease_us * values.max_clock_drift_ppm / 1'000'000 + 1000;
  config.lease_longest_us = std::max(config.lease_us, identity.promise_us);
  return config;
}

// ---- Handling Raft's output

const raft::Output& ReplicatedLog::step(raft::Input input, Time now) {
  // A busy follower will acknowledge its entries when it is done, so waiting for it does not count as a stall.
  if (is_follower_keepalive(input)) progress_us_ = now.monotonic_us;
  output_.clear();
  raft_->step(std::move(input), output_);
  carry_out(now);
  return output_;
}

void ReplicatedLog::carry_out(Time now) {
  for (const raft::Envelope& envelope : output_.messages) send(envelope);
  if (!output_.promises.empty()) {
    pending_acks_.push_back({output_.promises_after, std::exchange(output_.promises, {})});
  }
  if (output_.disk.forgot || output_.forgetful_member) log_lost_entries();
  if (output_.yields_for_disk) {
    host_.log(LogLevel::kWarning, disk_full() ? "Giving up leadership: this node's disk is full"
                                              : "Giving up leadership: a write to this node's disk has stalled");
  }
  if (output_.elected_by_copies) {
    host_.log(LogLevel::kWarning,
              "No quorum has its original data directories, so all voters have elected the most advanced log, which is "
              "this node's. If the directories are older copies, the writes that none of them has are lost");
  }
  if (output_.disk.wanted()) write(std::exchange(output_.disk, {}), now);
  if (output_.repaired) {
    DiskRequest request;
    request.repaired = true;
    host_.submit(std::move(request));
  }
  send_durable_acks();
  if (!output_.committed.empty()) progress_us_ = now.monotonic_us;
  for (raft::Entry& entry : output_.committed) committed_.add(std::move(entry));
  if (output_.leader_status) log_leader_status(*output_.leader_status);
  submit_reads_and_releases();
}

void ReplicatedLog::write(raft::DiskRequest wanted, Time now) {
  if (!wanted.entries.empty()) syncing_.push_back({wanted.ticket, now.monotonic_us});
  DiskRequest request;
  request.raft = std::move(wanted);
  request.lazy = settings_.values().append_fsync != AppendFsync::kAlways;
  host_.submit(std::move(request));
}

void ReplicatedLog::submit_reads_and_releases() {
  for (const raft::LogRead& read : output_.log_reads) {
    DiskRequest request;
    request.load = read;
    host_.submit(std::move(request));
  }
  if (!output_.compacted_to) return;
  DiskRequest request;
  request.release_below = *output_.compacted_to + 1;
  host_.submit(std::move(request));
}

void ReplicatedLog::log_leader_status(const raft::LeaderStatus& status) {
  host_.log(LogLevel::kNotice, fmt::format("Term {}: {}", status.term.value, describe(status)));
  if (status.leader.value != 0) last_leader_ = status.leader;
}

void ReplicatedLog::log_lost_entries() const {
  if (output_.disk.forgot) {
    host_.log(
        LogLevel::kWarning,
        "This node's Raft log lacks entries that it had acknowledged: the disk lost synced writes, or the data "
        "directory was restored from an older copy. The node is non-voting until the leader has repaired its log");
  }
  if (!output_.forgetful_member) return;
  const raft::ForgetfulMember& member = *output_.forgetful_member;
  host_.log(LogLevel::kWarning,
            fmt::format("Node {} has lost entries: it had acknowledged index {}, but its log ends at index {}. "
                        "Replicating them again; that node does not count toward quorum until it has caught up",
                        member.node.value, member.acknowledged.value, member.agreed.value));
}

void ReplicatedLog::send(const raft::Envelope& envelope) {
  const auto* reply = std::get_if<raft::AppendEntriesReply>(&envelope.message);
  if (reply == nullptr || reply->rejected) return send_(envelope);
  const bool slow = !awaits_decision_ && committed_.bytes() > queued_bytes_max();
  // A follower whose backlog exceeds its memory limit acknowledges only applied entries, even if more are committed.
  const bool backlog_fits = committed_.bytes() <= machine_bytes_;
  send_(flow_control_.pass(envelope, backlog_fits ? raft_->commit_index() : raft_->applied_index(), slow));
}

void ReplicatedLog::release_held_ack() {
  if (raft_ == nullptr || (!awaits_decision_ && committed_.bytes() > queued_bytes_max() / 2)) return;
  if (const std::optional<raft::Envelope> reply = flow_control_.release(raft_->term())) send(*reply);
}

void ReplicatedLog::send_durable_acks() {
  while (!pending_acks_.empty() && pending_acks_.front().after <= durable_) {
    for (const raft::Envelope& envelope : pending_acks_.front().envelopes) send(envelope);
    pending_acks_.pop_front();
  }
}

// ---- The disk

void ReplicatedLog::read_backlog() {
  const std::optional<raft::LogRead> read = raft_ != nullptr ? committed_.next_read() : std::nullopt;
  if (!read) return;
  DiskRequest request;
  request.load = read;
  host_.submit(std::move(request));
}

void ReplicatedLog::backlog_loaded(DiskDone done) {
  if (!done.unreadable) return committed_.loaded(std::move(done.loaded));
  host_.log(LogLevel::kWarning, fmt::format("Cannot read the Raft log to apply it, exiting: {}", *done.unreadable));
  host_.stop(kUnreadableLogStatus);
}

void ReplicatedLog::synced(raft::Ticket ticket, Time now) {
  durable_ = std::max(durable_, ticket);
  while (!syncing_.empty() && syncing_.front().ticket <= durable_) {
    timings_.stage(local::LatencyMonitor::Stage::kSync, now.monotonic_us - syncing_.front().since_us, now.wall_ms);
    syncing_.pop_front();
  }
  send_durable_acks();
}

bool ReplicatedLog::note_disk_space(const DiskDone& done, Time now) {
  const bool full = done.no_space || done.low_space;
  if (full == disk_full_) return false;
  if (full) {
    host_.log(LogLevel::kWarning, fmt::format("No space left on device: writes are refused until space is freed in {}",
                                              settings_.values().dir));
    disk_full_since_us_ = now.monotonic_us;
  } else {
    host_.log(LogLevel::kNotice, "The disk has free space again: accepting writes");
  }
  disk_full_ = full;
  return true;
}

void ReplicatedLog::abandon_unsynced_repair(Time now) {
  if (!unsynced_lost_ || last_leader_.value != 0) return;
  const std::uint64_t patience_us = kRepairTimeouts * settings_.values().election_timeout_ms * 1000;
  if (now.monotonic_us < restored_us_ + patience_us) return;
  unsynced_lost_ = false;
  DiskRequest request;
  request.repaired = true;
  host_.submit(std::move(request));
}

void ReplicatedLog::report_repaired() const {
  if (last_leader_.value != 0) {
    return host_.log(LogLevel::kNotice, "This node's Raft log is repaired: it votes and counts toward quorum again");
  }
  host_.log(LogLevel::kWarning, fmt::format("No leader for {} election timeouts: voting again without the entries that "
                                            "were not synced. Acknowledged writes may be lost",
                                            kRepairTimeouts));
}

bool ReplicatedLog::quorum_has_space() const {
  return raft::is_quorum(raft_->configuration(), [&](raft::NodeId node) {
    return std::ranges::none_of(raft_->progress(), [&](const raft::Progress& follower) {
      const bool has_answered = follower.match_index.value != 0;
      return follower.node == node && has_answered && !follower.has_room;
    });
  });
}

// Detects that this leader's proposals have stopped committing although a quorum answers. The cause must be that the
// disks of a majority are full or stuck. While no quorum answers, writes wait for it or for the leader to step down.
void ReplicatedLog::watch_progress(bool leads, Time now) {
  const bool waiting = leads && raft_->commit_index() < raft_->last_index();
  // The write path does not pay for the quorum check while entries commit.
  if (!waiting || (now.monotonic_us > progress_us_ + kTick_us && !quorum_answers(*raft_))) {
    progress_us_ = now.monotonic_us;
    stalled_ = false;
    return;
  }
  // Allow more time for a large write, as Raft does for the leader's own disk. Bytes that are proposed after the stall
  // has begun do not extend the time.
  const raft::Config& config = raft_->config();
  if (now.monotonic_us <= progress_us_ + config.heartbeat_ticks * kTick_us) awaited_bytes_ = raft_->uncommitted_bytes();
  const std::uint64_t allowance_us = awaited_bytes_ / config.disk_bytes_per_tick_min * kTick_us;
  stalled_ = now.monotonic_us >= progress_us_ + kStalledAfter_us + allowance_us;
}

void ReplicatedLog::note_follower(std::uint64_t node, const PeerStatus& status, Time now) {
  const bool has_advanced = std::exchange(applied_by_node_[node], status.applied_index) != status.applied_index;
  if (has_advanced && status.unapplied_bytes >= kPayloadMax / 2) progress_us_ = now.monotonic_us;
}

// ---- Time

// The ticks missed during a pause are coalesced, so that waiting frames are read before a timer can fire (pitfall A11).
std::uint64_t ReplicatedLog::take_ticks(Time now) {
  if (now.monotonic_us < last_tick_us_ + kTick_us) return 0;
  const std::uint64_t late = (now.monotonic_us - last_tick_us_) / kTick_us;
  const std::uint64_t ticks = std::min<std::uint64_t>(late, 3);
  last_tick_us_ = late > ticks ? now.monotonic_us : last_tick_us_ + ticks * kTick_us;
  // A pause of this process does not count toward a stall of the disks, but the time before the pause does.
  progress_us_ = std::min(progress_us_ + (late - ticks) * kTick_us, now.monotonic_us);
  return ticks;
}

bool ReplicatedLog::take_spread(Time now) {
  if (spread_at_us_ == 0 || now.monotonic_us < spread_at_us_) return false;
  spread_at_us_ = 0;
  return true;
}

// Schedules the `Spread` step, which sends the entries that thrifty replication has held back. The delay is long enough
// for one or two syncs, and short compared with the cost of an outage (raft/thrift.cc).
void ReplicatedLog::plan_spread(Time now) {
  const raft::LogIndex from = raft_ != nullptr ? raft_->held_back_from() : raft::LogIndex{};
  if (from == held_back_from_ && (from.value == 0 || spread_at_us_ != 0)) return;
  held_back_from_ = from;
  spread_at_us_ = from.value != 0 ? now.monotonic_us + kSpreadInterval_us + round_trip_us_ * 3 / 2 : 0;
}

std::uint64_t ReplicatedLog::next_step_us() const {
  const std::uint64_t tick_us = last_tick_us_ + kTick_us;
  return spread_at_us_ == 0 ? tick_us : std::min(tick_us, spread_at_us_);
}

}  // namespace redraft::replica
