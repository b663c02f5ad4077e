#include "server/tools/restore/archive_check.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/format_utc.h"
#include "server/tools/restore/settlement.h"

namespace redraft::tools {
namespace {

constexpr std::int64_t kFirstProbeStep_ms = 250;
constexpr std::int64_t kArchiveLagSlack_ms = 10'000;

std::string instant_text(std::int64_t time_ms) {
  return format_utc(static_cast<std::uint64_t>(time_ms));
}

Status check_archive_folders(FileSystem& files, const ArchivedCluster& cluster, CheckReport& report) {
  for (const auto& [shard, nodes] : cluster.shards) {
    if (shard != store::kNoShard) report.lines.push_back(fmt::format("Shard {} of cluster {}", shard, cluster.id));
    for (const ArchivedNode* const node : nodes) {
      const auto is_later = [node](const ArchivedNode* other) {
        return other->timeline.node_name == node->timeline.node_name && other->timeline.number > node->timeline.number;
      };
      if (std::ranges::any_of(nodes, is_later)) continue;
      const Result<replica::ArchiveReport> folder = replica::report_archive(files, node->path());
      if (!folder) return folder.error();
      report.lines.insert(report.lines.end(), folder->lines.begin(), folder->lines.end());
      report.damage.insert(report.damage.end(), folder->damage.begin(), folder->damage.end());
    }
  }
  report.damage.insert(report.damage.end(), cluster.unusable.begin(), cluster.unusable.end());
  return Done{};
}

// The check of all shards together. Its times are by the fastest clock.
class ClusterCheck {
 public:
  ClusterCheck(FileSystem& files, const ArchivedCluster& cluster, CheckReport& report)
      : files_(files), cluster_(cluster), report_(report) {}

  Status run() {
    Result<ArchivedInstant> newest = find_instant(files_, cluster_.shards, {});
    const Result<Settlement> settlement = newest ? settle_instant(*newest, cluster_.shards) : newest.error();
    if (!settlement && !is_verdict(settlement.error())) return settlement.error();
    if (!settlement) {
      report_.damage.push_back("The cluster cannot be restored to its newest state: " + settlement.error().message);
      return Done{};
    }
    newest_ = std::move(*newest);
    report_.lines.insert(report_.lines.end(), settlement->notes.begin(), settlement->notes.end());
    if (Status listed = list_ranges(); !listed) return listed;
    std::string removed;
    for (const store::ShardId shard : replica::cluster_record(newest_.shards.begin()->second.state).left) {
      if (!cluster_.shards.contains(shard)) removed += fmt::format(" {}", shard);
    }
    if (!removed.empty()) {
      report_.lines.push_back("Except for times at which these removed shards, which have no archive, had slots:" +
                              removed);
    }
    check_lag();
    return Done{};
  }

 private:
  using Interval = std::pair<std::int64_t, std::int64_t>;

  static bool is_verdict(const Error& error) {
    return error.code == ErrorCode::kCorrupt || error.code == ErrorCode::kInvalid;
  }

  [[nodiscard]] std::int64_t common_time(store::ShardId shard, std::uint64_t clock_ms) const {
    const auto offset = newest_.offsets.find(shard);
    return static_cast<std::int64_t>(clock_ms) - (offset == newest_.offsets.end() ? 0 : offset->second);
  }

  // Returns the times that the shard's folders cover together, in ascending order.
  [[nodiscard]] std::vector<Interval> coverage_of(store::ShardId shard) const {
    std::vector<Interval> ranges;
    for (const ArchivedNode* const node : cluster_.shards.at(shard)) {
      for (const replica::RestorableRange& range : node->ranges()) {
        ranges.emplace_back(common_time(shard, range.first_ms), common_time(shard, range.last_ms));
      }
    }
    std::ranges::sort(ranges);
    std::vector<Interval> joined;
    for (const Interval& range : ranges) {
      if (joined.empty() || range.first > joined.back().second + 1) joined.push_back(range);
      joined.back().second = std::max(joined.back().second, range.second);
    }
    return joined;
  }

  Result<bool> is_restorable(std::int64_t time_ms) {
    SourceOptions options;
    options.target.time_ms = static_cast<std::uint64_t>(time_ms);
    const Result<ArchivedInstant> instant = find_instant(files_, cluster_.shards, options);
    const Result<Settlement> settlement = instant ? settle_instant(*instant, cluster_.shards) : instant.error();
    if (!settlement) return is_verdict(settlement.error()) ? Result<bool>(false) : settlement.error();
    return !settlement->shards.empty() || (instant->shards.contains(1) && instant->shards.at(1).clock_ms != 0);
  }

  // Returns true if the shard's archives have a gap at that time, or begin later with a snapshot.
  [[nodiscard]] bool has_gap_at(store::ShardId shard, std::int64_t time_ms) const {
    const std::vector<Interval> coverage = coverage_of(shard);
    const auto next = std::ranges::lower_bound(coverage, time_ms, {}, &Interval::second);
    if (next == coverage.end() || next->first <= time_ms) return false;
    return next != coverage.begin() || earliest_span(cluster_.shards.at(shard)).range.first_index != 1;
  }

  // Returns the first restorable time that growing steps find in the stretch, or a time after the stretch.
  Result<std::int64_t> first_restorable(Interval stretch) {
    for (std::int64_t step_ms = kFirstProbeStep_ms; stretch.first <= stretch.second; step_ms *= 4) {
      const Result<bool> restorable = is_restorable(stretch.first);
      if (!restorable) return restorable.error();
      if (*restorable) break;
      stretch.first =
          stretch.first == stretch.second ? stretch.first + 1 : std::min(stretch.first + step_ms, stretch.second);
    }
    return stretch.first;
  }

  // The ends of the archives' ranges divide the time into stretches. The start of a stretch is tried unless it only
  // adds a shard, because only the logs tell when a shard has joined or left.
  Status list_ranges() {
    std::set<std::int64_t> ends{newest_.time_ms + 1};
    std::set<std::int64_t> edges = ends;
    for (const auto& [shard, nodes] : cluster_.shards) {
      for (const auto& [first_ms, last_ms] : coverage_of(shard)) {
        edges.insert({first_ms, last_ms + 1});
        ends.insert(last_ms + 1);
      }
    }
    std::vector<Interval> ranges;
    for (auto edge = edges.begin(); *edge <= newest_.time_ms; ++edge) {
      const Interval stretch{*edge, *std::next(edge) - 1};
      if (std::ranges::any_of(cluster_.shards, [&](const auto& one) { return has_gap_at(one.first, *edge); })) continue;
      const bool continues = !ranges.empty() && ranges.back().second + 1 == stretch.first;
      const Result<std::int64_t> first_ms = continues && !ends.contains(*edge) ? *edge : first_restorable(stretch);
      if (!first_ms) return first_ms.error();
      if (*first_ms > stretch.second) continue;
      if (!continues || *first_ms != stretch.first) ranges.emplace_back(*first_ms, stretch.second);
      ranges.back().second = stretch.second;
    }
    for (const auto& [first_ms, last_ms] : ranges) {
      report_.lines.push_back(
          fmt::format("All shards together: restorable from {} to {}", instant_text(first_ms), instant_text(last_ms)));
    }
    return Done{};
  }

  // The archives of running shards end within one interval of each other.
  void check_lag() {
    std::int64_t latest_ms = 0;
    std::int64_t interval_ms = 0;
    for (const auto& [shard, archived] : newest_.shards) {
      latest_ms = std::max(latest_ms, coverage_of(shard).back().second);
      interval_ms = std::max(interval_ms, static_cast<std::int64_t>(archived.node->interval_ms));
    }
    if (latest_ms - newest_.time_ms <= 2 * interval_ms + kArchiveLagSlack_ms) return;
    report_.damage.push_back(
        fmt::format("The cluster cannot be restored beyond {}, because {}. Other archives reach {}",
                    instant_text(newest_.time_ms), newest_.limit, instant_text(latest_ms)));
  }

  FileSystem& files_;
  const ArchivedCluster& cluster_;
  CheckReport& report_;
  ArchivedInstant newest_;
};

}  // namespace

Result<CheckReport> check_archives(FileSystem& files, const ArchivedCluster& cluster) {
  CheckReport report{cluster.notes, {}};
  if (const Status checked = check_archive_folders(files, cluster, report); !checked) return checked.error();
  if (const store::ShardId lone = cluster.lone_shard(); lone != store::kNoShard) {
    report.lines.push_back(fmt::format(
        "This is only shard {} of a cluster with several shards. Restoring the cluster needs the archives of all",
        lone));
  } else if (cluster.shards.size() > 1) {
    if (const Status checked = ClusterCheck(files, cluster, report).run(); !checked) return checked.error();
  }
  return report;
}

}  // namespace redraft::tools
