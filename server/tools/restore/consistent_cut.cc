#include "server/tools/restore/consistent_cut.h"

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <utility>

#include "base/check.h"

namespace redraft::tools {
namespace {

constexpr std::size_t kClockSamplesMax = 256;  // for each pair of shards

class DependencyFinder {
 public:
  explicit DependencyFinder(const ShardTraces& traces) : traces_(traces) {}

  std::vector<LogDependency> run() {
    for (const auto& [shard, trace] : traces_) {
      for (const auto& [id, commit] : trace->commits) add_commit(shard, id, commit);
      for (const auto& [id, lock] : trace->locks) {
        if (lock.ran) add_unlock(shard, id.first, lock);
      }
      add_map_and_catalog(shard, *trace);
    }
    // Without their coordinator's log, the parts of a commit can only be kept or dropped together.
    for (const auto& [id, unlocks] : orphans_) {
      for (std::size_t i = 0; i < unlocks.size() && unlocks.size() > 1; ++i) {
        const auto& [next, next_index] = unlocks[(i + 1) % unlocks.size()];
        found_.push_back({unlocks[i].first, unlocks[i].second, next, next_index, false});
      }
    }
    return std::move(found_);
  }

 private:
  [[nodiscard]] const ShardTrace* trace_of(store::ShardId shard) const {
    const auto trace = traces_.find(shard);
    return trace == traces_.end() ? nullptr : trace->second;
  }

  // A commit needs the locks of its participants, and its Done entry needs their Unlocks.
  void add_commit(store::ShardId shard, const store::AttemptId& id, const ShardTrace::Commit& commit) {
    for (const auto& [other, part] : commit.parts) {
      const ShardTrace* const participant = trace_of(other);
      if (participant == nullptr) continue;
      const auto traced = participant->locks.find({id, part.lock_index});
      const bool is_traced = traced != participant->locks.end();
      // The lock was granted by a group that was lost, and its part was lost with it unless the successor has run it.
      if (part.known_term < participant->term_base && !(is_traced && traced->second.ran)) continue;
      if (!is_traced && part.lock_index <= participant->base) {
        found_.push_back({other, participant->base, shard, commit.index});
        continue;
      }
      const ShardTrace::Lock lock = is_traced ? traced->second : ShardTrace::Lock{};
      found_.push_back({shard, commit.index, other, lock.ready});
      if (commit.done != kNeverLogged) found_.push_back({shard, commit.done, other, lock.released});
    }
  }

  // An Unlock needs its commit.
  void add_unlock(store::ShardId shard, const store::AttemptId& id, const ShardTrace::Lock& lock) {
    const ShardTrace* const coordinator = trace_of(id.shard);
    if (coordinator == nullptr) {
      orphans_[id].emplace_back(shard, lock.released);
    } else if (const auto commit = coordinator->commits.find(id); commit != coordinator->commits.end()) {
      found_.push_back({shard, lock.released, id.shard, commit->second.index});
    } else if (id.term < coordinator->term_base) {
      return;  // the commit was lost with the coordinator's former group
    } else if (lock.token <= coordinator->base_token) {
      // Tokens rise along a log, so the attempt was committed and done before the coordinator's trace.
      found_.push_back({id.shard, coordinator->base, shard, lock.released});
    } else {
      found_.push_back({shard, lock.released, id.shard, kNeverLogged});
    }
  }

  void add_map_and_catalog(store::ShardId shard, const ShardTrace& trace) {
    for (const ShardTrace::Rumor& rumor : trace.rumors) {
      const ShardTrace* const owner = trace_of(rumor.owner);
      if (owner == nullptr) continue;
      const auto arrival = owner->arrivals.find(rumor.slot);
      if (arrival != owner->arrivals.end()) found_.push_back({shard, rumor.index, rumor.owner, arrival->second});
    }
    for (const auto& [other, index] : trace.met) {
      const ShardTrace* const described = trace_of(other);
      if (described == nullptr) continue;
      if (described->joined > described->base) {
        found_.push_back({shard, index, other, described->joined});
      } else if (index > trace.base && described->revived != kNeverLogged && described->term_base == 0) {
        found_.push_back({shard, index, other, described->revived});
      }
    }
    for (const ShardTrace::CatalogCopy& copy : trace.catalogs) {
      for (const auto& [other, home] : traces_) {
        if (other != shard && home->group == copy.home) found_.push_back({shard, copy.index, other, copy.home_index});
      }
    }
  }

  const ShardTraces& traces_;
  std::vector<LogDependency> found_;
  std::map<store::AttemptId, std::vector<std::pair<store::ShardId, std::uint64_t>>> orphans_;
};

}  // namespace

std::vector<LogDependency> find_dependencies(const ShardTraces& traces) {
  return DependencyFinder(traces).run();
}

// A cut only falls, so each dependency is broken at most once.
LogCut lower_until_consistent(const ShardTraces& traces, const std::vector<LogDependency>& dependencies, LogCut cut) {
  std::map<store::ShardId, std::vector<const LogDependency*>> unbroken;  // by `other`, with the highest `needed` last
  for (const LogDependency& dependency : dependencies) unbroken[dependency.other].push_back(&dependency);
  for (auto& [other, list] : unbroken) std::ranges::sort(list, {}, &LogDependency::needed);
  for (bool lowered = true; std::exchange(lowered, false);) {
    for (auto& [other, list] : unbroken) {
      const std::uint64_t base = traces.at(other)->base;
      for (; !list.empty() && list.back()->needed > std::max(cut.at(other), base); list.pop_back()) {
        std::uint64_t& kept = cut.at(list.back()->shard);
        if (kept < list.back()->index || list.back()->index == 0) continue;
        kept = list.back()->index - 1;
        lowered = true;
      }
    }
  }
  for (const LogDependency& one : dependencies) {
    const bool has_needed = one.needed <= std::max(cut.at(one.other), traces.at(one.other)->base);
    ensure(has_needed || cut.at(one.shard) < one.index || one.index == 0,
           "a cut keeps an entry only together with each entry that it needs");
  }
  return cut;
}

ShardTimes clock_offsets(const ShardTraces& traces, const std::vector<LogDependency>& dependencies,
                         const ShardTimes& near) {
  using Sample = std::pair<std::int64_t, std::int64_t>;  // the distance from `near`, and the difference of the clocks
  std::map<std::pair<store::ShardId, store::ShardId>, std::vector<Sample>> samples;
  for (const LogDependency& dependency : dependencies) {
    const ShardTrace& other = *traces.at(dependency.other);
    if (!dependency.is_later || dependency.needed <= other.base || dependency.needed > other.last()) continue;
    const auto effect_ms = static_cast<std::int64_t>(traces.at(dependency.shard)->clock_at(dependency.index));
    const auto cause_ms = static_cast<std::int64_t>(other.clock_at(dependency.needed));
    samples[{dependency.shard, dependency.other}].emplace_back(std::abs(effect_ms - near.at(dependency.shard)),
                                                               effect_ms - cause_ms);
  }
  for (auto& [pair, list] : samples) {
    std::ranges::sort(list);
    list.resize(std::min(list.size(), kClockSamplesMax));
    list = {std::ranges::min(list, {}, &Sample::second)};
  }
  // Each sample is an upper bound for the difference of two offsets, so these are shortest paths (Bellman-Ford).
  ShardTimes offsets;
  for (const auto& [shard, trace] : traces) offsets[shard] = 0;
  for (std::size_t round = 1; round < traces.size(); ++round) {
    for (const auto& [pair, list] : samples) {
      offsets[pair.first] = std::min(offsets[pair.first], offsets[pair.second] + list.front().second);
    }
  }
  // Bounds that contradict each other lower all offsets.
  if (offsets.empty()) return offsets;
  const std::int64_t fastest = std::ranges::max_element(offsets, {}, &ShardTimes::value_type::second)->second;
  for (auto& [shard, offset] : offsets) offset -= fastest;
  return offsets;
}

}  // namespace redraft::tools
