#include "server/tools/restore/archive_source.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/format_utc.h"
#include "server/tools/restore/archive_check.h"
#include "server/tools/restore/archived_cluster.h"
#include "server/tools/restore/new_group.h"
#include "server/tools/restore/settlement.h"
#include "server/tools/restore/shard_replay.h"

namespace redraft::tools {
namespace {

constexpr std::int64_t kNotableOffset_ms = 100;

class ArchiveSource final : public RestoreSource {
 public:
  ArchiveSource(FileSystem& files, SourceOptions options, ArchivedCluster cluster)
      : files_(files), options_(std::move(options)), cluster_(std::move(cluster)) {}

  Result<RestorePlan> plan(std::uint32_t /*only*/) override {
    if (!plan_) plan_ = make_plan();
    ensure(!*plan_ || (*plan_)->shards.size() == origins_.size(), "each shard of a plan has a folder and an index");
    return *plan_;
  }

  Result<RestoreSummary> restore(std::uint32_t shard, const RestoreDestination& to) override {
    const Result<RestorePlan> whole = plan(shard);
    if (!whole) return whole.error();
    const auto origin = origins_.find(shard);
    if (origin == origins_.end()) return unknown_shard_error(*whole, shard);
    return restore_from(origin->second, to, shard == 0 ? nullptr : &settlement_.shards.at(shard));
  }

  Result<RestoreSummary> restore_alone(std::uint32_t shard, const RestoreDestination& to) override {
    const Result<Origin> origin = described_.contains(shard) ? described_.at(shard) : origin_of_lone(shard);
    return origin ? restore_from(*origin, to, nullptr) : origin.error();
  }

  Result<LoneShard> describe_alone(std::uint32_t shard) override {
    const Result<Origin> origin = origin_of_lone(shard);
    if (!origin) return origin.error();
    described_[shard] = *origin;
    ArchivedNode node = *origin->node;
    // A replay discards a corrupt snapshot, and the next one starts from an older snapshot.
    for (;;) {
      const std::size_t snapshots = node.contents.snapshots.size();
      const std::uint64_t index = origin->point.index.value;
      Result<ReplayedShard> replayed =
          replay_shard(files_, node, node.base_for(index, kNeverLogged), index, kNeverLogged);
      if (replayed) return LoneShard{origin->point, std::move(replayed->state)};
      if (node.contents.snapshots.size() == snapshots) return replayed.error();
    }
  }

  std::uint32_t lone_shard() override { return cluster_.lone_shard(); }
  std::size_t voters(std::uint32_t shard) override {
    if (origins_.contains(shard)) return origins_.at(shard).node->voters;
    const Result<const ArchivedNode*> node = cluster_.folder_for(files_, shard, options_.target);
    return node ? (*node)->voters : 0;
  }
  std::string identity() override { return cluster_.id; }

  Result<CheckReport> check() override { return check_archives(files_, cluster_); }

 private:
  struct Origin {
    const ArchivedNode* node = nullptr;
    replica::RestoredPoint point;
  };

  Result<Origin> origin_of_lone(std::uint32_t shard) {
    if (options_.index_shard != 0 && options_.index_shard != shard) {
      return Error{ErrorCode::kInvalid, fmt::format("--to-index must name an entry of shard {}", shard)};
    }
    const Result<const ArchivedNode*> node = cluster_.folder_for(files_, shard, options_.target);
    if (!node) return node.error();
    const Result<replica::RestoredPoint> point = replica::find_restore_point(files_, (*node)->path(), options_.target);
    if (!point) return point.error();
    return Origin{*node, *point};
  }

  Result<RestoreSummary> restore_from(const Origin& origin, const RestoreDestination& to,
                                      const ShardEpilogue* epilogue) {
    const auto fill = [&](replica::NewCluster& group) {
      return replica::restore_archive(files_, origin.node->path(), {.index = origin.point.index, .time_ms = {}}, group);
    };
    // The state of the last entry was still current at the requested time.
    const std::uint64_t time_ms = std::max(origin.point.clock_ms, options_.target.time_ms.value_or(0));
    Result<RestoreSummary> summary = create_group(files_, to, {origin.node->group, time_ms, fill}, epilogue);
    ensure(!summary || summary->point.index == origin.point.index,
           "a shard is restored to its planned entry, even if its archive has grown since");
    return summary;
  }

  Result<RestorePlan> make_plan() {
    if (const store::ShardId lone = lone_shard(); lone != 0) return lone_shard_error(options_.paths.front(), lone);
    const store::ShardId first = cluster_.shards.begin()->first;
    if (first == store::kNoShard) return plan_without_shards();
    SourceOptions options = options_;
    if (options.target.index && options.index_shard == 0) {
      if (cluster_.shards.size() > 1) {
        return Error{ErrorCode::kInvalid, "each shard has its own log, so give the index as --to-index SHARD:INDEX"};
      }
      options.index_shard = first;
    }
    const Result<ArchivedInstant> instant = find_instant(files_, cluster_.shards, options);
    Result<Settlement> settlement = instant ? settle_instant(*instant, cluster_.shards) : instant.error();
    if (!settlement) {
      std::string causes;
      for (const std::string& line : cluster_.unusable) causes += line + "\n";
      return Error{settlement.error().code, causes + settlement.error().message};
    }
    settlement_ = std::move(*settlement);
    return settlement_.shards.empty() ? plan_before_shards(*instant) : plan_of_shards(*instant);
  }

  Result<RestorePlan> plan_without_shards() {
    if (options_.index_shard != 0) {
      return Error{ErrorCode::kInvalid, "the cluster has no shards, so give --to-index without one"};
    }
    const Result<Origin> origin = origin_of_lone(store::kNoShard);
    if (!origin) return origin.error();
    return plan_of_group(*origin->node, origin->point);
  }

  // The first shard is the group that the others have joined.
  Result<RestorePlan> plan_before_shards(const ArchivedInstant& instant) {
    const auto founder = instant.shards.find(1);
    if (founder == instant.shards.end() || founder->second.clock_ms == 0) {
      return Error{ErrorCode::kInvalid,
                   "the archives have no instant of the whole cluster at or before that point. "
                   "redraft-admin verify lists the ranges that can be restored"};
    }
    const raft::LogIndex index{founder->second.index};
    RestorePlan found = plan_of_group(*founder->second.node, {.index = index, .clock_ms = founder->second.clock_ms});
    found.lines.insert(found.lines.begin(), "The cluster had no shards yet" + limit_text(instant));
    return found;
  }

  RestorePlan plan_of_group(const ArchivedNode& node, const replica::RestoredPoint& point) {
    origins_[0] = {&node, point};
    RestorePlan found{0, {{0, point.index.value, point.clock_ms}}};
    found.shards.front().slots.add({0, store::kSlotCount - 1});
    found.lines = {
        fmt::format("Archive {}: Raft index {}, {}", node.path(), point.index.value, format_utc(point.clock_ms))};
    found.lines.insert(found.lines.end(), cluster_.notes.begin(), cluster_.notes.end());
    // A corrupt folder that was passed over may have had later writes.
    for (const ArchivedNode* const other : cluster_.shards.begin()->second) {
      if (other == &node) continue;
      for (const std::string& line : other->damage) found.lines.push_back("Warning: " + line);
    }
    for (const std::string& line : cluster_.unusable) found.lines.push_back("Warning: " + line);
    found.lines.emplace_back("All later writes are lost");
    return found;
  }

  static std::string limit_text(const ArchivedInstant& instant) {
    return instant.limit.empty() ? "" : ", because " + instant.limit;
  }

  RestorePlan plan_of_shards(const ArchivedInstant& instant) {
    RestorePlan found{settlement_.shards.begin()->second.cluster};
    const std::string time = format_utc(static_cast<std::uint64_t>(instant.time_ms));
    found.lines.push_back(
        fmt::format("Archives of cluster {}: all shards are restored to {}{}", cluster_.id, time, limit_text(instant)));
    found.lines.insert(found.lines.end(), cluster_.notes.begin(), cluster_.notes.end());
    for (const auto& [shard, epilogue] : settlement_.shards) {
      const ArchivedInstant::Shard& archived = instant.shards.at(shard);
      origins_[shard] = {archived.node, {.index = raft::LogIndex{archived.index}, .clock_ms = archived.clock_ms}};
      found.shards.push_back({shard, archived.index, archived.clock_ms, epilogue.slots.at(shard)});
      found.lines.push_back(fmt::format("Shard {}: Raft index {}, {}, {} slots, from {}", shard, archived.index,
                                        format_utc(archived.clock_ms), epilogue.slots.at(shard).count(),
                                        archived.node->path()));
      describe_shard(shard, instant, found.lines);
    }
    for (const auto& [shard, nodes] : cluster_.shards) {
      if (!origins_.contains(shard)) found.lines.push_back(fmt::format("Shard {} is not part of that instant", shard));
    }
    found.lines.insert(found.lines.end(), settlement_.notes.begin(), settlement_.notes.end());
    for (const std::string& line : cluster_.unusable) found.lines.push_back("Warning: " + line);
    found.lines.push_back(fmt::format("All writes after {} are lost", time));
    return found;
  }

  void describe_shard(store::ShardId shard, const ArchivedInstant& instant, std::vector<std::string>& lines) const {
    const ArchivedInstant::Shard& archived = instant.shards.at(shard);
    if (const std::int64_t behind_ms = -instant.offsets.at(shard); behind_ms >= kNotableOffset_ms) {
      lines.push_back(fmt::format("  Its clock was at least {:.1f} s behind another shard's",
                                  static_cast<double>(behind_ms) / 1000));
    }
    const ArchiveSpan newest = span_at_time(cluster_.shards.at(shard), kNeverLogged);
    if (newest.node->group != archived.node->group || newest.range.last_index > archived.index) {
      lines.push_back(fmt::format("  Its later entries are left out: the archive continues to index {}, {}",
                                  newest.range.last_index, format_utc(newest.range.last_ms)));
    }
    for (const ArchivedNode* const node : cluster_.shards.at(shard)) {
      for (const std::string& line : node->damage) lines.push_back("  Warning: " + line);
    }
  }

  FileSystem& files_;
  SourceOptions options_;
  ArchivedCluster cluster_;
  std::optional<Result<RestorePlan>> plan_;
  std::map<store::ShardId, Origin> origins_;
  std::map<store::ShardId, Origin> described_;
  Settlement settlement_;
};

}  // namespace

Result<std::unique_ptr<RestoreSource>> open_archives(FileSystem& files, const SourceOptions& options) {
  Result<ArchivedCluster> cluster = ArchivedCluster::find(files, options);
  if (!cluster) return cluster.error();
  return std::unique_ptr<RestoreSource>(std::make_unique<ArchiveSource>(files, options, std::move(*cluster)));
}

}  // namespace redraft::tools
