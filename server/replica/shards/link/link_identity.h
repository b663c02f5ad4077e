#pragma once

#include <cstdint>

#include "server/replica/shards/link/shard_routes.h"

namespace redraft::replica {

// Compares the group at the other end of a shard link with the map. The handshake has proven that group's id, and each
// envelope says which shard of which cluster it takes itself and its receiver for.
class LinkIdentity {
 public:
  // All arguments must outlive this object.
  LinkIdentity(const ShardMap& map, const Group& group, Peers& peers, const ShardRoutes& routes)
      : map_(map), group_(group), peers_(peers), routes_(routes) {}

  [[nodiscard]] ShardNetwork::Identity of(ShardId shard) const;

  // Returns the envelope as it may be acted on. Whatever a dialled node of the wrong group says becomes kWrongShard,
  // and so does whatever a group below the floor of feature levels says.
  [[nodiscard]] ShardEnvelope checked(const ShardLinks::Event& event, const ShardEnvelope& received) const;
  // Returns false for a message or request from another cluster, or from a copy of a shard that was replaced.
  [[nodiscard]] bool admits(const ShardLinks::Event& event, const ShardEnvelope& received) const;
  void note_wrong_secret(std::uint64_t dialled) const;

 private:
  [[nodiscard]] bool speaks_for(const ShardDescription& shard, const ShardLinks::Event& event,
                                const ShardEnvelope& received) const;
  [[nodiscard]] bool may_relay(const ShardLinks::Event& event) const;
  void note(const ShardDescription& shard, const MemberAddress& address, std::string_view reason) const;

  const ShardMap& map_;
  const Group& group_;
  Peers& peers_;
  const ShardRoutes& routes_;
};

}  // namespace redraft::replica
