#include "server/tools/restore/archived_cluster.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>
#include <set>
#include <thread>
#include <utility>

#include "base/check.h"
#include "base/format_utc.h"
#include "base/hex.h"
#include "server/net/clock.h"
#include "server/tools/restore/lineage.h"

namespace redraft::tools {
namespace {

using ArchivesByCluster = std::map<std::string, ArchivesByShard>;

// Waits until the archive covers `time_ms`, if that time has already passed. A running node extends its archive once
// per interval, even while the cluster is idle. If the archive still ends too early, the restore reports the error.
void wait_for_folder(FileSystem& files, const std::string& folder, std::uint64_t time_ms) {
  constexpr std::uint64_t kSlack_ms = 3000;
  for (bool first = true;; first = false) {
    const Result<replica::ArchiveManifest> manifest = replica::ArchiveManifest::read(files, folder);
    if (!manifest || manifest->idle_until_ms.empty()) return;
    const std::uint64_t end_ms = manifest->idle_until_ms.rbegin()->second;
    const std::uint64_t overdue_ms = end_ms + manifest->interval_ms + kSlack_ms;
    const std::uint64_t now_ms = net::read_clocks().wall_ms;
    if (time_ms <= end_ms || time_ms > now_ms + kSlack_ms || now_ms >= overdue_ms) return;
    if (first) {
      std::fprintf(stderr, "The archive ends at %s. Waiting until %s for its node to archive the requested time\n",
                   format_utc(end_ms).c_str(), format_utc(overdue_ms).c_str());
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

// A folder that ends before its group became a shard belongs to that shard. Groups that never joined, and copies that
// were never reattached, count only if there is nothing else, unless they were made from a whole cluster.
ArchivesByCluster group_by_cluster(const std::vector<ArchivedNode*>& nodes) {
  ArchivesByCluster clusters;
  std::map<std::string, ArchivedNode::Place> places;  // by group
  for (ArchivedNode* const node : nodes) {
    if (node->place.cluster == 0 || node->is_copy()) continue;
    clusters[hex_number(node->place.cluster)][node->place.shard].push_back(node);
    places[node->group] = node->place;
  }
  const bool has_shards = !clusters.empty();
  for (ArchivedNode* const node : nodes) {
    const auto place = places.find(node->group);
    const bool is_whole_successor = !node->several && Lineage::of(node->group).born_ms != 0;
    if (place != places.end()) {
      if (node->place.cluster == 0) clusters[hex_number(place->second.cluster)][place->second.shard].push_back(node);
    } else if (!has_shards || is_whole_successor || (!node->unjoined && !node->is_copy())) {
      clusters[node->group][node->several ? node->place.shard : store::kNoShard].push_back(node);
    }
  }
  return clusters;
}

bool is_named_cluster(const ArchivesByCluster::value_type& cluster, const std::string& name) {
  const auto has_group = [&name](const ArchivesByShard::value_type& shard) {
    return std::ranges::any_of(shard.second,
                               [&name](const ArchivedNode* node) { return node->group.starts_with(name); });
  };
  return cluster.first.starts_with(name) || std::ranges::any_of(cluster.second, has_group);
}

// A cluster's archives, as far as they decide between that cluster and those that were restored or recovered from it.
struct Generation {
  std::string id;
  Lineage lineage;
  std::string former_id;  // of the sharded cluster from which it was restored
  std::uint64_t end_ms = 0;
  std::uint64_t interval_ms = 0;
  bool reaches_target = false;

  Generation(const ArchivesByCluster::value_type& cluster, const SourceOptions& options) : id(cluster.first) {
    const std::vector<ArchivedNode*>& first_shard = cluster.second.begin()->second;
    const auto born_ms = [](const ArchivedNode* node) { return Lineage::of(node->group).born_ms; };
    lineage = Lineage::of(std::ranges::min(first_shard, {}, born_ms)->group);
    // Earlier releases have given restored groups entirely random ids, so only the shard map tells their source.
    for (const ArchivedNode* const node : first_shard) {
      if (node->former_cluster == 0 || hex_number(node->former_cluster) == id) continue;
      former_id = hex_number(node->former_cluster);
      lineage.since_ms = std::max(lineage.since_ms, node->since_ms);
    }
    const auto& [index, time_ms] = options.target;
    for (const auto& [shard, nodes] : cluster.second) {
      end_ms = std::max(end_ms, span_at_time(nodes, kNeverLogged).range.last_ms);
      interval_ms = std::max(interval_ms, nodes.back()->interval_ms);
      if (!index || (options.index_shard != 0 && options.index_shard != shard)) continue;
      reaches_target = reaches_target || span_at_index(nodes, index->value).node != nullptr;
    }
    if (time_ms) reaches_target = end_ms >= *time_ms;
  }

  // The archives of two running clusters end within one interval of each other.
  [[nodiscard]] bool has_outlived(const Generation& older) const {
    const bool ran_side_by_side = lineage.born_ms != 0 && older.end_ms > lineage.born_ms;
    return end_ms > older.end_ms + (ran_side_by_side ? older.interval_ms : 0);
  }
};

// Returns which of two related clusters cannot be meant, or null if both can.
const Generation* ruled_out(const Generation& older, const Generation& newer, const replica::RestoreTarget& target) {
  const std::uint64_t time_ms = target.time_ms.value_or(kNeverLogged);
  if (older.reaches_target) {
    if (time_ms <= newer.lineage.since_ms || !newer.reaches_target) return &newer;
  } else if (time_ms < newer.lineage.born_ms && newer.lineage.since_ms < older.end_ms) {
    // The newer one did not exist at that time, and lacks the last writes before it.
    return &newer;
  } else if (newer.reaches_target || newer.has_outlived(older)) {
    return &older;
  }
  // The old majority may return after a recovery, and archive again.
  return newer.lineage.is_recovered() ? &older : nullptr;
}

// A restored or recovered cluster may archive beside its source. Returns the clusters that the target rules out.
std::set<std::string> replaced_clusters(const ArchivesByCluster& clusters, const SourceOptions& options) {
  std::vector<Generation> generations;
  for (const auto& cluster : clusters) generations.emplace_back(cluster, options);
  std::set<std::string> replaced;
  for (const Generation& older : generations) {
    for (const Generation& newer : generations) {
      if (newer.former_id != older.id && !newer.lineage.is_later_than(older.lineage)) continue;
      if (const Generation* const loser = ruled_out(older, newer, options.target)) replaced.insert(loser->id);
    }
  }
  return replaced;
}

std::string list_archived_clusters(const ArchivesByCluster& clusters) {
  std::string text;
  for (const auto& [id, shards] : clusters) {
    text += "\nCluster " + id;
    for (const auto& [shard, nodes] : shards) {
      for (const ArchivedNode* const node : nodes) {
        const std::vector<replica::RestorableRange> ranges = node->ranges();
        text += fmt::format("\n  {}{}{}", shard == 0 ? "" : fmt::format("shard {}: ", shard), node->path(),
                            ranges.empty() ? "" : ", until " + format_utc(ranges.back().last_ms));
      }
    }
  }
  return text;
}

// Only reading the log files from before release 0.3.0 tells how far they reach. Returns null if no folder can be
// restored to the target.
const ArchivedNode* furthest_when_read(FileSystem& files, const std::vector<ArchivedNode*>& nodes,
                                       const replica::RestoreTarget& target) {
  const ArchivedNode* furthest = nullptr;
  std::uint64_t furthest_ms = 0;
  for (const ArchivedNode* const node : nodes) {
    const Result<replica::RestoredPoint> point = replica::find_restore_point(files, node->path(), target);
    if (!point || (furthest != nullptr && point->clock_ms <= furthest_ms)) continue;
    furthest = node;
    furthest_ms = point->clock_ms;
  }
  return furthest;
}

}  // namespace

Result<ArchivedCluster> ArchivedCluster::find(FileSystem& files, const SourceOptions& options) {
  const Result<std::vector<std::string>> folders = find_archive_folders(files, options.paths);
  if (!folders) return folders.error();
  ArchivedCluster cluster;
  std::vector<ArchivedNode*> identified;
  std::vector<ArchivedNode*> unknown;
  for (const std::string& folder : *folders) {
    if (options.target.time_ms) wait_for_folder(files, folder, *options.target.time_ms);
    Result<ArchivedNode> surveyed = ArchivedNode::survey(files, folder);
    if (!surveyed) return surveyed.error();
    ArchivedNode& node = *cluster.nodes.emplace_back(std::make_unique<ArchivedNode>(std::move(*surveyed)));
    (node.ranges().empty() && node.contents.legacy.empty() ? unknown : identified).push_back(&node);
  }
  // The name of an unreadable folder still tells its group.
  const bool none_is_readable = identified.empty();
  for (ArchivedNode* const node : unknown) {
    if (none_is_readable || std::ranges::count(identified, node->group, &ArchivedNode::group) != 0) {
      identified.push_back(node);
      continue;
    }
    cluster.unusable.insert(cluster.unusable.end(), node->damage.begin(), node->damage.end());
    cluster.unusable.push_back(node->path() + ": nothing can be restored from this folder");
  }
  const ArchivesByCluster all = group_by_cluster(identified);
  ArchivesByCluster named = all;
  std::erase_if(named, [&](const auto& one) { return !is_named_cluster(one, options.cluster); });
  if (options.cluster.empty()) {
    for (const std::string& id : replaced_clusters(all, options)) {
      named.erase(id);
      cluster.notes.push_back(fmt::format("The archives of cluster {0}, from another time, need --cluster {0}", id));
    }
  }
  if (named.size() != 1) {
    const std::string problem = named.empty() && !options.cluster.empty()
                                    ? "no archive belongs to the cluster " + options.cluster
                                    : "the archives belong to several clusters";
    return Error{ErrorCode::kInvalid,
                 problem + ". Choose one with --cluster ID, or give only its folders:" + list_archived_clusters(all)};
  }
  cluster.id = named.begin()->first;
  cluster.shards = std::move(named.begin()->second);
  for (const auto& [shard, archives] : cluster.shards) {
    ensure(!archives.empty(), "a shard is known only through its archive folders");
  }
  return cluster;
}

store::ShardId ArchivedCluster::lone_shard() const {
  const auto& [shard, folders] = *shards.begin();
  if (shards.size() != 1) return store::kNoShard;
  const ArchivedNode* const newest = span_at_time(folders, kNeverLogged).node;
  return (newest != nullptr ? newest : folders.back())->several ? shard : store::kNoShard;
}

Result<const ArchivedNode*> ArchivedCluster::folder_for(FileSystem& files, store::ShardId shard,
                                                        const replica::RestoreTarget& target) const {
  const auto found = shards.find(shard);
  if (found == shards.end()) return Error{ErrorCode::kInvalid, fmt::format("there is no archive of shard {}", shard)};
  const std::vector<ArchivedNode*>& folders = found->second;
  // Only the newest timeline that begins at or before the target counts, also if it is corrupt or has a gap there.
  std::map<std::string, ArchivedNode*> by_node;
  std::vector<ArchivedNode*> sorted = folders;
  std::ranges::stable_sort(sorted, {}, [](const ArchivedNode* node) { return node->timeline.number; });
  for (ArchivedNode* const node : sorted) {
    ArchivedNode*& newest = by_node[node->timeline.node_name];
    if (newest == nullptr || !replica::begins_after(files, node->path(), target)) newest = node;
  }
  std::vector<ArchivedNode*> current;
  current.reserve(by_node.size());
  for (const auto& [name, node] : by_node) current.push_back(node);
  const ArchiveSpan span = target.index ? span_at_index(current, target.index->value)
                                        : span_at_time(current, target.time_ms.value_or(kNeverLogged));
  const ArchivedNode* const chosen = span.node != nullptr ? span.node : current.back();
  if (current.size() == 1 || chosen->contents.legacy.empty() || !chosen->contents.logs.empty()) return chosen;
  const ArchivedNode* const furthest = furthest_when_read(files, current, target);
  return furthest != nullptr ? furthest : chosen;
}

void wait_until_archived(FileSystem& files, const std::vector<std::string>& paths, std::uint64_t time_ms) {
  const Result<std::vector<std::string>> folders = find_archive_folders(files, paths);
  if (!folders) return;  // whoever reads the archives reports that
  for (const std::string& folder : *folders) wait_for_folder(files, folder, time_ms);
}

Result<std::string> find_archive_to_list(FileSystem& files, const std::string& path) {
  Result<std::string> only = replica::find_archive(files, path);
  if (only || only.error().code != ErrorCode::kInvalid) return only;
  const Result<ArchivedCluster> cluster = ArchivedCluster::find(files, {{path}});
  if (!cluster || cluster->shards.size() != 1) return only;
  const Result<const ArchivedNode*> node = cluster->folder_for(files, cluster->shards.begin()->first, {});
  if (!node) return node.error();
  return (*node)->path();
}

}  // namespace redraft::tools
