#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "server/replica/peers/mismatches.h"
#include "server/replica/peers/peers.h"
#include "server/replica/shards/map/map_gossip.h"
#include "server/replica/shards/shard_map.h"

namespace redraft::replica {

// Decides what follows when another cluster claims this group's address, holds a leader back while its group may have
// been replaced, and keeps the group's members informed of its fence and of the mismatches that the leader has found
// (docs/internals/shard-map.md, "Identity").
class IdentityCheck {
 public:
  // All arguments must outlive this object.
  IdentityCheck(Peers& peers, const ShardMap& map, const MapGossip& gossip, Group& group, const ClusterId& group_id,
                const Time& now);

  // Call it in each event loop iteration, after messages were delivered and before clients are served.
  void turn();

 private:
  void follow_doubt();
  [[nodiscard]] bool has_answers() const;
  [[nodiscard]] bool replace_former_groups();
  [[nodiscard]] Peers::Relation relation_to(std::string_view group) const;
  [[nodiscard]] std::string stored(std::string_view setting) const;
  void judge(const Mismatches::Claim& claim);
  [[nodiscard]] bool was_just_bootstrapped() const;
  [[nodiscard]] bool has_joined(std::uint64_t cluster) const;
  void report();
  void receive(std::string_view bytes);

  Peers& peers_;
  const ShardMap& map_;
  const MapGossip& gossip_;
  Group& group_;
  const ClusterId& group_id_;
  const Time& now_;
  std::optional<std::uint64_t> had_leader_us_;
  std::uint64_t asked_us_ = 0;       // when this leader began to wait for answers
  std::uint64_t fresh_from_us_ = 0;  // a frame that was read earlier may be from before the doubt
  raft::Term replaced_in_term_;      // in which this leader has logged that the former groups are replaced
  bool awaits_disk_ = false;         // it could not log that yet
  bool reported_fence_ = false;
  std::uint64_t report_us_ = 0;  // when the next report is due
};

}  // namespace redraft::replica
