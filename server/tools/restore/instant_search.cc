#include "server/tools/restore/instant_search.h"

#include <fmt/core.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <set>
#include <utility>

#include "base/check.h"
#include "base/format_utc.h"
#include "server/tools/restore/shard_replay.h"

namespace redraft::tools {
namespace {

constexpr std::int64_t kNewestTime = std::numeric_limits<std::int64_t>::max() / 4;
// A trace surrounds the wanted time, so that it overlaps the other shards' traces although their clocks differ.
constexpr std::int64_t kTraceBefore_ms = 600'000;
constexpr std::int64_t kTraceAfter_ms = 60'000;
// Entries that are this close together may belong to one commit.
constexpr std::int64_t kSameInstant_ms = 1000;

std::int64_t signed_time(std::uint64_t time_ms) {
  return static_cast<std::int64_t>(std::min<std::uint64_t>(time_ms, kNewestTime));
}

std::uint64_t unsigned_time(std::int64_t time_ms) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(time_ms, 0));
}

// The search in one shard's archives. Its times are by that shard's clock.
struct ShardSearch {
  std::vector<ArchivedNode*> nodes;
  std::int64_t wanted_ms = kNewestTime;
  std::uint64_t index_max = kNeverLogged;
  ArchiveSpan span = {};
  std::optional<ReplayedShard> replayed = {};

  [[nodiscard]] const ShardTrace& trace() const { return replayed->trace; }
  [[nodiscard]] bool is_traced_to_end() const { return trace().last() >= span.range.last_index; }
  [[nodiscard]] std::int64_t time_at(std::uint64_t index) const { return signed_time(trace().clock_at(index)); }
  [[nodiscard]] std::int64_t end_ms() const {
    return is_traced_to_end() ? signed_time(span.range.last_ms) : time_at(trace().last());
  }
  // Returns false if the archives begin after the wanted time.
  [[nodiscard]] bool has_position() const { return replayed && time_at(trace().base) <= wanted_ms; }
  [[nodiscard]] std::uint64_t position() const {
    const auto later = std::ranges::upper_bound(trace().clocks, unsigned_time(wanted_ms));
    return std::min(index_max, trace().base + static_cast<std::uint64_t>(later - trace().clocks.begin()) - 1);
  }
  // A shard without slots has no writes of its own that could be missing after the end of its archive.
  [[nodiscard]] bool ends_without_slots() const {
    return is_traced_to_end() && replayed->state.active() && replayed->state.slots.served().empty();
  }

  // Makes the trace surround the wanted time as far as the archives allow. Returns true if it has changed.
  Result<bool> trace_wanted_time(FileSystem& files) {
    for (;;) {
      const bool covers = replayed && signed_time(span.range.first_ms) <= wanted_ms && wanted_ms <= end_ms();
      ArchiveSpan best = covers ? span : span_at_time(nodes, unsigned_time(wanted_ms));
      if (best.node == nullptr) best = earliest_span(nodes);
      if (best.node == nullptr) return std::exchange(replayed, std::nullopt).has_value();
      const replica::RestorableRange& range = best.range;
      const std::int64_t middle_ms =
          std::max(signed_time(range.first_ms), std::min(wanted_ms, signed_time(range.last_ms)));
      const replica::ArchivedSnapshot* const base =
          best.node->base_for(range.last_index, unsigned_time(middle_ms - kTraceBefore_ms));
      if (replayed && best.node == span.node && range.first_index == span.range.first_index) {
        const bool is_earliest = trace().base <= std::max(base != nullptr ? base->index : 0, best.node->since_index);
        if (is_earliest || time_at(trace().base) <= middle_ms - kTraceBefore_ms / 2) return false;
      }
      replayed.reset();
      span = best;
      Result<ReplayedShard> result =
          replay_shard(files, *span.node, base, range.last_index, unsigned_time(middle_ms + kTraceAfter_ms));
      if (!result && result.error().code == ErrorCode::kCorrupt) continue;
      if (!result) return result.error();
      replayed = std::move(*result);
      return true;
    }
  }
};

// Each step either ends the search or moves the wanted times back.
class InstantSearch {
 public:
  InstantSearch(FileSystem& files, const ArchivesByShard& archives) : files_(files) {
    for (const auto& [shard, nodes] : archives) shards_[shard].nodes = nodes;
  }

  Status aim_at(const SourceOptions& options) {
    is_requested_ = options.target.time_ms || options.target.index;
    if (options.target.time_ms) return aim_at_time(signed_time(*options.target.time_ms));
    if (!options.target.index) return Done{};
    const std::uint64_t index = options.target.index->value;
    const auto search = shards_.find(options.index_shard);
    const ArchiveSpan span = search == shards_.end() ? ArchiveSpan() : span_at_index(search->second.nodes, index);
    if (span.node == nullptr) {
      return Error{ErrorCode::kInvalid, fmt::format("no archive of shard {} can be restored to index {}{}",
                                                    options.index_shard, index, ranges_of(options.index_shard))};
    }
    const Result<std::uint64_t> clock_ms = clock_after(files_, span, index);
    if (!clock_ms) return clock_ms.error();
    search->second.wanted_ms = signed_time(*clock_ms);
    search->second.index_max = index;
    return Done{};
  }

  Result<ArchivedInstant> run() {
    for (;;) {
      if (const Status traced = trace_all(); !traced) return traced.error();
      if (const Status readable = check_any_is_traced(); !readable) return readable.error();
      const Result<bool> moved = move_to_common_time();
      if (!moved) return moved.error();
      if (*moved) continue;
      const ShardTraces traces = present_traces();
      LogCut start;
      for (const auto& [shard, trace] : traces) start[shard] = shards_.at(shard).position();
      const LogCut cut =
          lower_until_consistent(traces, find_dependencies(traces), is_requested_ ? without_later_parts(start) : start);
      if (move_to_cut(start, cut)) continue;
      if (const Status single = check_one_history(cut); !single) return single.error();
      if (const Status complete = check_newest_is_intact(cut); !complete) return complete.error();
      return instant_at(cut);
    }
  }

 private:
  // The instant is the earliest one at which any shard's clock showed the time, so that no shard keeps an entry with a
  // later time. A clock is passed over if it showed that time before the archives begin.
  Status aim_at_time(std::int64_t time_ms) {
    for (auto& [shard, search] : shards_) search.wanted_ms = time_ms;
    if (Status traced = trace_all(); !traced) return traced;
    std::int64_t begin_ms = kNewestTime;
    std::set<std::int64_t> readings;
    for (const auto& [shard, offset_ms] : offsets_) {
      begin_ms = std::min(begin_ms, signed_time(earliest_span(shards_.at(shard).nodes).range.first_ms) - offset_ms);
      readings.insert(time_ms - offset_ms);
    }
    if (const auto reading = readings.lower_bound(begin_ms); reading != readings.end()) {
      for (const auto& [shard, offset_ms] : offsets_) shards_.at(shard).wanted_ms = *reading + offset_ms;
    }
    return Done{};
  }

  Status trace_all() {
    bool changed = false;
    ShardTraces traces;
    ShardTimes near;
    for (auto& [shard, search] : shards_) {
      const Result<bool> traced = search.trace_wanted_time(files_);
      if (!traced) return traced.error();
      changed = changed || *traced;
      if (search.replayed) traces[shard] = &search.trace();
      near[shard] = search.wanted_ms;
    }
    if (changed) offsets_ = clock_offsets(traces, find_dependencies(traces), near);
    return Done{};
  }

  [[nodiscard]] Status check_any_is_traced() const {
    std::string damage;
    for (const auto& [shard, search] : shards_) {
      if (search.replayed) return Done{};
      damage += damage_of(shard);
    }
    return Error{ErrorCode::kCorrupt, damage + "nothing can be restored from the archive of any shard"};
  }

  // Returns the traces of the shards that have a position and were not removed by then.
  [[nodiscard]] ShardTraces present_traces() const {
    ShardTraces traces;
    for (const auto& [shard, search] : shards_) {
      if (search.has_position()) traces[shard] = &search.trace();
    }
    for (const auto& [shard, trace] : ShardTraces(traces)) {
      for (const auto& [removed, index] : trace->left) {
        if (removed != shard && index <= shards_.at(shard).position()) traces.erase(removed);
      }
    }
    return traces;
  }

  // Returns true if any shard's wanted time has moved back.
  bool move_to(std::int64_t time_ms) {
    time_ms_ = time_ms;
    bool moved = false;
    for (const auto& [shard, offset_ms] : offsets_) {
      std::int64_t& wanted_ms = shards_.at(shard).wanted_ms;
      moved = moved || time_ms + offset_ms < wanted_ms;
      wanted_ms = std::min(wanted_ms, time_ms + offset_ms);
    }
    return moved;
  }

  // Moves to the latest time that no shard has ruled out and that the archives of all present shards reach.
  Result<bool> move_to_common_time() {
    std::int64_t wanted_ms = kNewestTime;
    for (const auto& [shard, offset_ms] : offsets_) {
      wanted_ms = std::min(wanted_ms, shards_.at(shard).wanted_ms - offset_ms);
    }
    if (is_requested_ && move_to(wanted_ms)) return true;
    std::int64_t latest_end_ms = 0;
    for (const auto& [shard, trace] : present_traces()) {
      const ShardSearch& search = shards_.at(shard);
      const std::int64_t end_ms = search.end_ms() - offsets_.at(shard);
      latest_end_ms = std::max(latest_end_ms, end_ms);
      if (end_ms >= wanted_ms || search.ends_without_slots()) continue;
      if (is_requested_) return ends_too_early(shard);
      wanted_ms = end_ms;
      limit_ = fmt::format("the archive of shard {} ends there", shard);
    }
    return move_to(is_requested_ || latest_end_ms == 0 ? wanted_ms : std::min(wanted_ms, latest_end_ms));
  }

  // An operator who has found a mistake in a participant's log asks for the instant before its Unlock, and the commit
  // lies a little earlier. A restore would complete that commit, so the cut must lie before it.
  [[nodiscard]] LogCut without_later_parts(const LogCut& start) const {
    LogCut cut = start;
    for (const auto& [shard, index] : start) {
      const ShardSearch& search = shards_.at(shard);
      for (const auto& [id, lock] : search.trace().locks) {
        if (!lock.ran || lock.released <= index || !start.contains(id.first.shard)) continue;
        if (search.time_at(lock.released) > search.wanted_ms + kSameInstant_ms) continue;
        const ShardTrace& coordinator = shards_.at(id.first.shard).trace();
        const auto commit = coordinator.commits.find(id.first);
        if (commit == coordinator.commits.end() || commit->second.index == coordinator.base) continue;
        cut[id.first.shard] = std::min(cut[id.first.shard], commit->second.index - 1);
      }
    }
    return cut;
  }

  // Takes all shards back if the commit records have taken one back by more than an instant, or before its trace.
  bool move_to_cut(const LogCut& start, const LogCut& cut) {
    bool moved = false;
    for (const auto& [shard, index] : cut) {
      ensure(index <= start.at(shard), "a cut only falls, so no shard keeps an entry after the wanted time");
      if (index == start.at(shard)) continue;
      const ShardSearch& search = shards_.at(shard);
      const std::int64_t dropped_ms = search.time_at(index + 1) - offsets_.at(shard);
      const bool is_traced = index >= search.trace().base;
      if (is_traced && dropped_ms >= time_ms_ - kSameInstant_ms) continue;
      if (!move_to(std::min(time_ms_, is_traced ? dropped_ms : dropped_ms - 1))) continue;
      limit_ = fmt::format("the next entry of shard {} depends on one that is in no archive", shard);
      moved = true;
    }
    return moved;
  }

  // Two restores of one source give clusters with the same id, and both histories begin at the restored instant.
  [[nodiscard]] Status check_one_history(const LogCut& cut) const {
    for (const auto& [shard, index] : cut) {
      const ShardSearch& search = shards_.at(shard);
      const ArchivedNode& chosen = *search.span.node;
      const auto covers = [wanted_ms = unsigned_time(search.wanted_ms)](const replica::RestorableRange& range) {
        return range.first_ms <= wanted_ms && wanted_ms <= range.last_ms;
      };
      for (const ArchivedNode* const other : search.nodes) {
        if (other->group == chosen.group || other->term_base != chosen.term_base) continue;
        if (std::ranges::none_of(other->ranges(), covers)) continue;
        return Error{ErrorCode::kInvalid,
                     fmt::format("shard {} has two histories at {}, because the same source was restored twice: {} "
                                 "and {}. Give only the folders of one of the restored clusters",
                                 shard, format_utc(unsigned_time(time_ms_)), chosen.path(), other->path())};
      }
    }
    return Done{};
  }

  // The newest instant is not replaced by an earlier one because a file is corrupt or missing.
  [[nodiscard]] Status check_newest_is_intact(const LogCut& cut) const {
    for (const auto& [shard, index] : is_requested_ ? LogCut() : cut) {
      const ShardSearch& search = shards_.at(shard);
      const ArchivedNode& node = *search.span.node;
      if (node.damage.empty() || node.known_last_index <= search.span.range.last_index) continue;
      if (!search.is_traced_to_end() || search.end_ms() > search.wanted_ms + kSameInstant_ms) continue;
      return Error{
          ErrorCode::kCorrupt,
          fmt::format("{}shard {} cannot be restored to its newest entry. With --to-time {} all shards go back "
                      "to the last instant before the damage",
                      damage_of(shard), shard, format_utc(unsigned_time(time_ms_)))};
    }
    return Done{};
  }

  Result<ArchivedInstant> instant_at(const LogCut& cut) {
    ArchivedInstant instant{time_ms_, offsets_, {}, limit_};
    for (const auto& [shard, index] : cut) {
      ShardSearch& search = shards_.at(shard);
      ArchivedNode& node = *search.span.node;
      const std::uint64_t clock_ms = search.trace().clock_at(index);
      if (clock_ms == 0) {
        instant.shards[shard] = {&node};
        continue;
      }
      while (search.trace().last() != index) {
        // The first replay has read this stretch of the log, but perhaps not this snapshot.
        const std::size_t snapshots = node.contents.snapshots.size();
        Result<ReplayedShard> again = replay_shard(files_, node, node.base_for(index, clock_ms), index, kNeverLogged);
        if (!again && node.contents.snapshots.size() < snapshots) continue;
        if (!again) return again.error();
        if (again->trace.last() != index) return Error{ErrorCode::kCorrupt, node.path() + " has lost files meanwhile"};
        search.replayed = std::move(*again);
      }
      instant.shards[shard] = {&node, index, clock_ms, std::move(search.replayed->state), search.replayed->level};
    }
    return instant;
  }

  [[nodiscard]] Error ends_too_early(store::ShardId shard) const {
    const std::string damage = damage_of(shard);
    return {damage.empty() ? ErrorCode::kInvalid : ErrorCode::kCorrupt,
            fmt::format("{}shard {} cannot be restored to that point: its log before it ends at {}{}\n"
                        "Give an earlier point, or none to restore the newest instant of all shards",
                        damage, shard, format_utc(unsigned_time(shards_.at(shard).end_ms())), ranges_of(shard))};
  }

  [[nodiscard]] std::string damage_of(store::ShardId shard) const {
    std::string text;
    for (const ArchivedNode* const node : shards_.at(shard).nodes) {
      for (const std::string& line : node->damage) text += line + "\n";
    }
    return text;
  }

  [[nodiscard]] std::string ranges_of(store::ShardId shard) const {
    std::string text;
    if (!shards_.contains(shard)) return text;
    for (const ArchivedNode* const node : shards_.at(shard).nodes) {
      for (const replica::RestorableRange& range : node->ranges()) text += "\nIt has " + replica::describe(range);
    }
    return text;
  }

  FileSystem& files_;
  std::map<store::ShardId, ShardSearch> shards_;
  bool is_requested_ = false;  // the operator has named the instant
  ShardTimes offsets_;         // of the shards that have a trace
  std::int64_t time_ms_ = kNewestTime;
  std::string limit_;
};

}  // namespace

Result<ArchivedInstant> find_instant(FileSystem& files, const ArchivesByShard& archives, const SourceOptions& options) {
  InstantSearch search(files, archives);
  if (const Status aimed = search.aim_at(options); !aimed) return aimed.error();
  return search.run();
}

}  // namespace redraft::tools
