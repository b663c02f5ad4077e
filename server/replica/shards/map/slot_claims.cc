#include "server/replica/shards/map/slot_claims.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace redraft::replica {

std::vector<SlotClaims::Claim> SlotClaims::claims_of(const std::vector<SlotRun>& runs, ShardId sender) {
  std::vector<Claim> claims(store::kSlotCount);
  for (const SlotRun& run : runs) {
    const Claim claim{run.owner, run.epoch, run.owner == sender};
    std::fill(claims.begin() + run.range.first, claims.begin() + run.range.last + 1, claim);
  }
  return claims;
}

SlotClaims::SlotClaims(const control::ConfirmLoss& copy, const std::map<ShardId, control::Holdings>& answers,
                       std::set<ShardId> silent)
    : lost_(copy.shard),
      silent_(std::move(silent)),
      own_(claims_of(copy.runs, copy.shard)),
      newest_(store::kSlotCount) {
  const auto rank = [](const Claim& claim) {
    return std::tuple(claim.epoch, claim.served, claim.owner != store::kNoShard);
  };
  for (const auto& [shard, holdings] : answers) {
    const std::vector<Claim> claims = claims_of(holdings.runs, shard);
    for (std::uint32_t slot = 0; slot < store::kSlotCount; ++slot) {
      if (rank(claims[slot]) > rank(newest_[slot])) newest_[slot] = claims[slot];
    }
    for (const auto& [id, slots] : holdings.imports) {
      if (copy.attempts.contains(id)) delivering_.add(slots);
    }
  }
  for (const auto& [id, slots] : copy.attempts) imported_.add(slots);
}

SlotClaims::Claim SlotClaims::settle(std::uint32_t slot, ShardId shard) const {
  const Claim& own = own_[slot];
  const Claim& known = newest_[slot];
  if (shard != lost_ || known.served || own.epoch <= known.epoch) return known;
  // The copy knows of a move that has reached no other shard.
  if (own.served || delivering_.contains(slot) || silent_.contains(own.owner)) return own;
  // The target has lost or aborted its part, so the slot falls back to its last known owner.
  return known.owner == lost_ ? Claim{lost_, own.epoch + 1} : known;
}

std::vector<SlotRun> SlotClaims::table_for(ShardId shard) const {
  std::vector<SlotRun> runs;
  for (std::uint32_t slot = 0; slot < store::kSlotCount; ++slot) {
    const Claim claim = settle(slot, shard);
    if (!runs.empty() && runs.back().owner == claim.owner && runs.back().epoch == claim.epoch) {
      runs.back().range.last = slot;
    } else {
      runs.push_back({{slot, slot}, claim.owner, claim.epoch});
    }
  }
  return runs;
}

store::SlotSet SlotClaims::unassigned(const std::set<ShardId>& left) const {
  store::SlotSet slots;
  for (std::uint32_t slot = 0; slot < store::kSlotCount; ++slot) {
    const Claim& own = own_[slot];
    const bool may_claim = own.served || (own.owner != store::kNoShard && !left.contains(own.owner));
    if (may_claim && newest_[slot].owner == store::kNoShard) slots.add(slot);
  }
  return slots;
}

store::SlotSet SlotClaims::doubtful(const store::SlotSet& described) const {
  store::SlotSet slots;
  for (std::uint32_t slot = 0; slot < store::kSlotCount && !silent_.empty(); ++slot) {
    const Claim& known = newest_[slot];
    const bool is_in_transit = (known.owner == lost_ || silent_.contains(known.owner)) && !described.contains(slot);
    if (is_in_transit && own_[slot].epoch <= known.epoch && !imported_.contains(slot)) slots.add(slot);
  }
  return slots;
}

}  // namespace redraft::replica
