#include <algorithm>
#include <array>

#include "server/http/members.h"
#include "server/http/metrics.h"

// The metrics that Redis does not have: consensus, the Raft log, and the consistency check of the nodes' data.

namespace redraft::http {
namespace {

struct Name {
  std::string_view field;  // the INFO field
  std::string_view metric;
  std::string_view type;
  std::string_view help;
};

constexpr auto kRaftNames = std::to_array<Name>({
    {"raft_term", "redraft_term", "gauge", "Current Raft term of this node."},
    {"raft_leader_changes", "redraft_leader_changes_total", "counter", "Leader changes that this node has seen."},
    {"raft_commit_index", "redraft_proposals_committed_total", "counter", "Commit index of the Raft log."},
    {"raft_applied_index", "redraft_proposals_applied_total", "counter", "Index of the last applied log entry."},
    {"raft_lost_writes", "redraft_proposals_failed_total", "counter",
     "Writes that this node proposed and that then failed or had an unknown outcome."},
    {"raft_batches_total", "redraft_batches_total", "counter", "Group commit batches that this node proposed."},
    {"raft_batched_commands_total", "redraft_batched_commands_total", "counter", "Writes in group commit batches."},
    {"raft_read_rounds_total", "redraft_read_rounds_total", "counter", "ReadIndex rounds for linearizable reads."},
    {"raft_log_bytes", "redraft_log_size_bytes", "gauge", "Disk space used by the Raft log."},
    {"raft_snapshot_bytes", "redraft_snapshot_size_bytes", "gauge", "Disk space used by snapshots."},
    {"raft_snapshot_index", "redraft_snapshot_index", "gauge", "Log index of the newest snapshot."},
    {"raft_disk_bytes", "redraft_disk_used_bytes", "gauge", "Disk space used by the data directory."},
    {"raft_disk_free_bytes", "redraft_disk_free_bytes", "gauge", "Free space on the data directory's volume."},
    {"raft_cluster_level", "redraft_cluster_level", "gauge", "Feature level that all nodes support."},
    {"raft_audit_passes", "redraft_audit_passes_total", "counter", "Complete passes of the consistency check."},
    {"raft_audit_ranges", "redraft_audit_ranges_total", "counter", "Key ranges compared by the consistency check."},
    {"raft_audit_undecided", "redraft_audit_undecided_total", "counter",
     "Key ranges for which too few nodes reported a digest to the consistency check."},
    {"raft_audit_differences", "redraft_audit_differences_total", "counter",
     "Times that the consistency check found a node's data to differ from the majority's."},
    {"raft_halted", "redraft_halted", "gauge", "Whether this node has stopped applying at a command that crashes it."},
    {"raft_skipped_commands", "redraft_skipped_commands_total", "counter",
     "Commands that the cluster has skipped because they crash nodes."},
    {"raft_refused_commands", "redraft_refused_commands", "gauge",
     "Commands that were skipped within the last hour and are still refused."},
});

constexpr auto kArchiveNames = std::to_array<Name>({
    {"archive_behind_bytes", "redraft_archive_behind_bytes", "gauge",
     "Bytes of the Raft log that are not restorable from the archive yet."},
    {"archive_lag_seconds", "redraft_archive_lag_seconds", "gauge", "Age of the newest restorable point."},
    {"archive_interval_seconds", "redraft_archive_interval_seconds", "gauge", "The directive archive-interval."},
    {"archive_restorable_from", "redraft_archive_restorable_from_timestamp_seconds", "gauge",
     "Start of the newest restorable range."},
    {"archive_restorable_to", "redraft_archive_restorable_to_timestamp_seconds", "gauge",
     "End of the newest restorable range."},
    {"archive_gaps", "redraft_archive_gaps", "gauge", "Periods between restorable ranges."},
    {"archive_timeline", "redraft_archive_timeline", "gauge", "Number of the timeline that is being archived."},
    {"archive_files", "redraft_archive_files_total", "counter", "Files written to the archive."},
    {"archive_lost_files", "redraft_archive_lost_files_total", "counter", "Archived files found missing or corrupt."},
    {"archive_lost_segments", "redraft_archive_lost_segments_total", "counter",
     "Log segments deleted before they were archived."},
});

// Without an archive, all archive metrics are 0. With one, the metrics about ranges are absent while nothing can be
// restored.
void add_archive(const Info& info, Exposition& page) {
  const std::string_view status = info.text("archive_status");
  page.family("redraft_archive_enabled", "gauge", "Whether this node has an archive-dir.");
  page.sample(status.empty() ? 0 : 1);
  page.family("redraft_archive_failing", "gauge", "Whether the newest state cannot be archived or restored.");
  page.sample(status == "err" ? 1 : 0);
  for (const Name& name : kArchiveNames) {
    if (!status.empty() && info.find(name.field) == nullptr) continue;
    page.family(name.metric, name.type, name.help);
    page.sample(info.number(name.field));
  }
}

// Converts to a fixed set of bounds in seconds. The node itself lists only the buckets that have samples.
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
  peers("redraft_peer_lag_entries", "Committed log entries that a peer had not applied a second ago.",
        [&](const Member& m) { return std::max(0.0, committed - m.applied_index); });
  peers("redraft_peer_receiving_snapshot", "On the leader: whether a peer is receiving a snapshot.",
        [](const Member& m) { return m.receives_snapshot ? 1 : 0; });
  peers("redraft_peer_catch_up_missing_entries", "On the leader: log entries that a learner lacks to become a voter.",
        [](const Member& m) { return m.missing; });
}

}  // namespace

void add_raft_metrics(const NodeReplies& replies, Exposition& page) {
  const Info& info = replies.info;
  page.family("redraft_build_info", "gauge", "Always 1; the label has the redraft version.");
  page.sample({{"version", info.text("redraft_version")}}, 1);
  page.family("redraft_has_leader", "gauge", "Whether this node knows a leader.");
  page.sample(info.number("raft_leader_id") != 0 ? 1 : 0);
  page.family("redraft_is_leader", "gauge", "Whether this node is the leader.");
  page.sample(info.text("raft_role") == "leader" ? 1 : 0);
  page.family("redraft_proposals_pending", "gauge", "Entries in this node's Raft log after the commit index.");
  page.sample(std::max(0.0, info.number("raft_last_index") - info.number("raft_commit_index")));
  page.family("redraft_audit_disputed", "gauge",
              "Whether writes are refused because the nodes' data have diverged and no quorum agrees.");
  page.sample(info.text("raft_audit_state") == "disputed" ? 1 : 0);
  for (const Name& name : kRaftNames) {
    if (info.find(name.field) == nullptr) continue;
    page.family(name.metric, name.type, name.help);
    page.sample(info.number(name.field));
  }
  add_stage(replies, "log-sync", "redraft_fsync_duration_seconds", "Time to write and fsync Raft log entries.", page);
  add_stage(replies, "log-commit", "redraft_commit_duration_seconds",
            "Time from proposal to commit of the entries that this node proposed.", page);
  add_stage(replies, "log-apply", "redraft_apply_duration_seconds", "Time to apply a log entry.", page);
  add_peers(info, page);
  add_archive(info, page);
}

}  // namespace redraft::http
