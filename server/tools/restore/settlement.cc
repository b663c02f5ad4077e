#include "server/tools/restore/settlement.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/format_utc.h"

namespace redraft::tools {
namespace {

class Settler {
 public:
  Settler(const ArchivedInstant& instant, const ArchivesByShard& archives) : instant_(instant), archives_(archives) {}

  Result<Settlement> run() {
    find_members();
    if (members_.empty()) return Settlement{};
    Status done = complete_commits();
    if (done) done = check_slots();
    if (done) done = check_absent_shards();
    if (!done) return done.error();
    ensure(settlement_.shards.contains(cluster_.home), "a restored cluster has its home shard, which orders changes");
    const std::uint64_t id = new_cluster_id();
    for (auto& [shard, epilogue] : settlement_.shards) {
      ensure(!cluster_.left.contains(shard), "a shard that had left the cluster is not restored");
      epilogue.cluster = id;
      epilogue.slots = slots_;
      epilogue.level = instant_.shards.at(shard).level;
      epilogue.old_cluster = cluster_;
    }
    return std::move(settlement_);
  }

 private:
  void find_members() {
    for (const auto& [shard, archived] : instant_.shards) {
      const replica::ClusterRecord known = replica::cluster_record(archived.state);
      if (known.id == 0) continue;
      cluster_.id = known.id;
      cluster_.merge(known);
      members_[shard] = &archived.state;
    }
    // A shard that is leaving has no slots, locks or decisions. Home must first pass on its role.
    for (const auto& [shard, state] : members_) {
      if (state->phase == store::ShardState::Phase::kLeaving && shard != cluster_.home) cluster_.left.insert(shard);
    }
    for (const store::ShardId shard : cluster_.left) members_.erase(shard);
    for (const auto& [shard, state] : members_) {
      slots_[shard] = state->slots.served();
      settlement_.shards[shard] = {};
    }
  }

  // The cut has the lock of each part that was decided. A participant that no longer holds it has run its part.
  Status complete_commits() {
    std::set<store::AttemptId> completed;
    for (const auto& [coordinator, state] : members_) {
      for (const auto& [id, decision] : state->decisions) {
        for (const auto& [shard, part] : decision.parts) {
          const store::Lock* const lock = members_.contains(shard) ? members_.at(shard)->locks.find(id) : nullptr;
          if (lock == nullptr || lock->index != part.lock_index) continue;
          if (lock->kind == store::Lock::Kind::kImporting) return inconsistency("a move was decided without its keys");
          std::vector<replica::ShardStep>& unlocks = settlement_.shards.at(shard).unlocks;
          // A flush must not reach keys that arrive after it, so imports come last.
          unlocks.insert(lock->is_import() ? unlocks.end() : unlocks.begin(),
                         {.type = replica::ShardStep::Type::kUnlock,
                          .id = id,
                          .index = part.lock_index,
                          .token = decision.token,
                          .shift_ms = instant_.offsets.at(shard) - instant_.offsets.at(coordinator),
                          .data = part.work});
          if (lock->is_import()) slots_[shard].add(lock->slots);
          completed.insert(id);
        }
      }
    }
    if (!completed.empty()) {
      settlement_.notes.push_back(
          fmt::format("Commits across shards that were in flight, and are completed: {}", completed.size()));
    }
    return Done{};
  }

  // A slot that no member serves must have been unassigned, or assigned to a shard that had not taken it yet.
  Status check_slots() {
    store::SlotSet unserved;
    unserved.add({0, store::kSlotCount - 1});
    store::SlotSet served;
    for (const auto& [shard, slots] : slots_) {
      if (served.intersects(slots)) return inconsistency(fmt::format("shard {} shares slots with another", shard));
      served.add(slots);
    }
    unserved.remove(served);
    for (const std::uint32_t slot : unserved.slots()) {
      store::SlotTable::Slot newest;
      for (const auto& [shard, state] : members_) {
        const store::SlotTable::Slot& known = state->slots.at(slot);
        if (std::pair(known.epoch, known.owner) > std::pair(newest.epoch, newest.owner)) newest = known;
      }
      if (newest.owner == store::kNoShard || cluster_.left.contains(newest.owner)) continue;
      if (!instant_.shards.contains(newest.owner)) return missing(newest.owner, "had slots");
      if (members_.contains(newest.owner) && newest.epoch > 1) {
        return inconsistency(fmt::format("slot {} has not arrived at shard {}", slot, newest.owner));
      }
    }
    if (!unserved.empty()) {
      settlement_.notes.push_back(fmt::format("Warning: {} slots were unassigned, and stay so", unserved.count()));
    }
    return Done{};
  }

  Status check_absent_shards() {
    if (!members_.contains(cluster_.home)) return missing(cluster_.home, "was the home shard");
    const auto is_absent = [this](store::ShardId shard) {
      return !instant_.shards.contains(shard) && !cluster_.left.contains(shard);
    };
    std::set<store::ShardId> left_out;
    for (const auto& [member, state] : members_) {
      for (const auto& [id, lock] : state->locks.all()) {
        if (is_absent(id.shard)) return missing(id.shard, "coordinated a command");
      }
      for (store::ShardId shard = 1; shard <= cluster_.last_shard; ++shard) {
        const bool is_known = state->records.contains(replica::numbered_record(replica::map_record::kShard, shard));
        if (is_known && is_absent(shard)) left_out.insert(shard);
      }
    }
    for (const store::ShardId shard : left_out) {
      settlement_.notes.push_back(
          fmt::format("Shard {} is left out: it had no slots, and no archive covers it", shard));
    }
    return Done{};
  }

  // The same cut gives the same id on every machine, and shards of different cuts do not join each other.
  [[nodiscard]] std::uint64_t new_cluster_id() const {
    std::string cut = std::to_string(cluster_.id);
    for (const auto& [shard, state] : members_) {
      const ArchivedInstant::Shard& archived = instant_.shards.at(shard);
      cut += fmt::format(" {} {} {}", shard, archived.index, archived.clock_ms);
    }
    const std::uint64_t high = crc32c(cut);
    std::ranges::reverse(cut);
    return high << 32U | crc32c(cut) | 1U;
  }

  [[nodiscard]] std::string time_text() const { return format_utc(static_cast<std::uint64_t>(instant_.time_ms)); }

  [[nodiscard]] Error missing(store::ShardId shard, std::string_view role) const {
    const auto nodes = archives_.find(shard);
    const ArchiveSpan first = nodes == archives_.end() ? ArchiveSpan() : earliest_span(nodes->second);
    if (first.node == nullptr) {
      return {
          ErrorCode::kCorrupt,
          fmt::format("the archive of shard {} is missing or unreadable, and that shard {} at {}. Give the archives "
                      "of all shards",
                      shard, role, time_text())};
    }
    return {ErrorCode::kInvalid,
            fmt::format("shard {} {} at {}{}, but its archive begins later, at {}", shard, role, time_text(),
                        instant_.limit.empty() ? "" : " (" + instant_.limit + ")", format_utc(first.range.first_ms))};
  }

  [[nodiscard]] Error inconsistency(const std::string& finding) const {
    return {ErrorCode::kInvalid,
            fmt::format("the archives do not fit together at {}: {}. Try an earlier --to-time", time_text(), finding)};
  }

  const ArchivedInstant& instant_;
  const ArchivesByShard& archives_;
  replica::ClusterRecord cluster_;
  std::map<store::ShardId, const store::ShardState*> members_;
  std::map<store::ShardId, store::SlotSet> slots_;
  Settlement settlement_;
};

}  // namespace

Result<Settlement> settle_instant(const ArchivedInstant& instant, const ArchivesByShard& archives) {
  return Settler(instant, archives).run();
}

}  // namespace redraft::tools
