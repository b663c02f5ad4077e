#include <algorithm>
#include <string_view>
#include <vector>

#include "server/http/field_metrics.h"
#include "server/http/members.h"
#include "server/http/metrics.h"

// The metrics that Redis does not have: consensus, the Raft log, and the consistency check of the nodes' data.

namespace redraft::http {
namespace {

void add_archive(const Info& info, Exposition& page) {
  const std::string_view status = info.text("archive_status");
  page.family("redraft_archive_enabled", "gauge", "Whether this node has an archive-dir.");
  page.sample(status.empty() ? 0 : 1);
  page.family("redraft_archive_failing", "gauge", "Whether the newest state cannot be archived or restored.");
  page.sample(status == "err" ? 1 : 0);
  add_archive_fields(info, page);
}

// Converts histogram buckets to a fixed set of bounds in seconds. The node lists only the buckets that have samples.
Exposition::Buckets in_seconds(const Exposition::Buckets& counted) {
  constexpr double kFirst_us = 16;
  constexpr double kLast_us = 16777216;
  Exposition::Buckets buckets;
  double samples = 0;
  auto next = counted.begin();
  for (double bound_us = kFirst_us; bound_us <= kLast_us; bound_us *= 2) {
    for (; next != counted.end() && next->first <= bound_us; ++next) samples = next->second;
    buckets.emplace_back(bound_us / 1e6, samples);
  }
  return buckets;
}

void add_stage(const NodeReplies& replies, std::string_view stage, std::string_view metric, std::string_view help,
               Exposition& page) {
  Exposition::Buckets buckets;
  for (std::size_t i = 0; i + 1 < size_of(replies.stages); i += 2) {
    if (text_of(element(replies.stages, i)) == stage) buckets = buckets_of(element(replies.stages, i + 1));
  }
  const Info::Field* sums = replies.info.find(stage);
  if (sums == nullptr) return;
  page.family(metric, "histogram", help);
  page.histogram({}, in_seconds(buckets), sums->part_number("calls"), sums->part_number("usec") / 1e6);
}

void add_peers(const Info& info, Exposition& page) {
  const std::vector<Member> members = members_of(info);
  const double committed = info.number("raft_commit_index");
  const auto peers = [&](std::string_view metric, std::string_view help, auto value) {
    page.family(metric, "gauge", help);
    for (const Member& member : members) {
      if (!member.self) page.sample({{"peer", member.id}, {"address", member.address}}, value(member));
    }
  };
  page.family("redraft_members", "gauge", "Number of cluster members.");
  page.sample(static_cast<double>(members.size()));
  peers("redraft_peer_up", "Whether a peer is reachable.", [](const Member& m) { return m.up ? 1 : 0; });
  peers("redraft_peer_round_trip_seconds", "Last measured round-trip time to a peer.",
        [](const Member& m) { return m.round_trip_s; });
  peers("redraft_peer_path_degraded", "Whether the path to a peer has more delay or loss than the other paths.",
        [](const Member& m) { return m.degraded_path.empty() ? 0 : 1; });
  peers("redraft_peer_lag_entries", "Committed log entries that a peer had not applied a second ago.",
        [&](const Member& m) { return std::max(0.0, committed - m.applied_index); });
  peers("redraft_peer_receiving_snapshot", "On the leader: whether a peer is receiving a snapshot.",
        [](const Member& m) { return m.receives_snapshot ? 1 : 0; });
  peers("redraft_peer_catch_up_missing_entries", "On the leader: log entries that a learner lacks to become a voter.",
        [](const Member& m) { return m.missing; });
}

}  // namespace

void add_event_metrics(const Info& info, const EventLog& events, Exposition& page) {
  page.family("redraft_quorum_losses_total", "counter", "Times that this node has lost its links to a quorum.");
  page.sample(static_cast<double>(events.quorum_losses()));
  page.family("redraft_member_changes_total", "counter",
              "Members that this node has seen added, removed, promoted or demoted.");
  page.sample(static_cast<double>(events.member_changes()));
  page.family("redraft_peer_down_seconds", "gauge", "Time for which a peer has been unreachable; 0 while it is up.");
  const double now_s = info.number("server_time_usec") / 1e6;
  for (const Member& member : members_of(info)) {
    if (member.self) continue;
    const auto since_s = static_cast<double>(events.down_since_s(member.id));
    page.sample({{"peer", member.id}, {"address", member.address}}, member.up || since_s == 0 ? 0 : now_s - since_s);
  }
}

void add_raft_metrics(const NodeReplies& replies, Exposition& page) {
  const Info& info = replies.info;
  page.family("redraft_build_info", "gauge", "Always 1; the labels have the release and the commit.");
  page.sample({{"version", info.text("redraft_version")}, {"commit", info.text("redraft_commit")}}, 1);
  page.family("redraft_has_leader", "gauge", "Whether this node knows a leader.");
  page.sample(info.number("raft_leader_id") != 0 ? 1 : 0);
  page.family("redraft_is_leader", "gauge", "Whether this node is the leader.");
  page.sample(info.text("raft_role") == "leader" ? 1 : 0);
  page.family("redraft_proposals_pending", "gauge", "Entries in this node's Raft log after the commit index.");
  page.sample(std::max(0.0, info.number("raft_last_index") - info.number("raft_commit_index")));
  page.family("redraft_audit_disputed", "gauge",
              "Whether writes are refused because the nodes' data have diverged and no quorum agrees.");
  page.sample(info.text("raft_audit_state") == "disputed" ? 1 : 0);
  add_raft_fields(info, page);
  add_stage(replies, "log-sync", "redraft_fsync_duration_seconds", "Time to write and fsync Raft log entries.", page);
  add_stage(replies, "log-commit", "redraft_commit_duration_seconds",
            "Time from proposal to commit of the entries that this node proposed.", page);
  add_stage(replies, "log-apply", "redraft_apply_duration_seconds", "Time to apply a log entry.", page);
  add_peers(info, page);
  add_archive(info, page);
}

}  // namespace redraft::http
