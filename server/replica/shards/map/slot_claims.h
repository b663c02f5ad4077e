#pragma once

#include <map>
#include <set>
#include <vector>

#include "server/replica/shards/map/control_requests.h"

namespace redraft::replica {

// Decides which slots a copy of a lost shard serves, from the slot tables of the copy and of the shards that have
// answered (docs/internals/shard-map.md, "Reattachment").
class SlotClaims {
 public:
  // `silent` has the remaining shards, which have not answered.
  SlotClaims(const control::ConfirmLoss& copy, const std::map<ShardId, control::Holdings>& answers,
             std::set<ShardId> silent);

  // Returns the slot table with which the copy becomes `shard`. That is another number if the original was removed.
  [[nodiscard]] std::vector<SlotRun> table_for(ShardId shard) const;
  // Returns the unassigned slots that the copy of a removed shard may claim. It leaves those that it knows as the slots
  // of another removed shard, whose own backup has their keys.
  [[nodiscard]] store::SlotSet unassigned(const std::set<ShardId>& left) const;
  // Returns the slots that may have moved between the lost shard and a silent one without the knowledge of any other.
  // `described` has the slots in the last descriptions of these shards.
  [[nodiscard]] store::SlotSet doubtful(const store::SlotSet& described) const;

 private:
  struct Claim {
    ShardId owner = store::kNoShard;
    std::uint32_t epoch = 0;
    bool served = false;  // the owner itself has answered so
  };

  static std::vector<Claim> claims_of(const std::vector<SlotRun>& runs, ShardId sender);
  [[nodiscard]] Claim settle(std::uint32_t slot, ShardId shard) const;

  ShardId lost_;
  std::set<ShardId> silent_;
  std::vector<Claim> own_;     // by slot, according to the copy
  std::vector<Claim> newest_;  // by slot, according to the others
  store::SlotSet imported_;    // the copy has their keys, and has not adopted them yet
  store::SlotSet delivering_;  // the copy has handed them over, and their target still waits for that decision
};

}  // namespace redraft::replica
