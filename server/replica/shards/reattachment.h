#pragma once

#include <functional>
#include <string>
#include <vector>

#include "server/replica/shards/control_calls.h"

namespace redraft::replica {

// Lets a copy of a shard, which was recovered or restored under a new group id, take the place of its lost original.
// Another shard is the witness of the loss. If all shards were lost, that is a copy too.
class Reattachment {
 public:
  using Answer = ControlCalls::Answer;

  // All arguments must outlive this object.
  Reattachment(Host& host, ShardMap& map, ShardRouter& router, ControlCalls& calls);

  // The following two functions run on the leader of a copy.
  void begin(const MemberAddress& witness, const Answer& answer);
  // A copy of a cluster's only shard has nothing to return to. It becomes a new cluster, so that it can grow.
  void found_cluster_if_alone();

 private:
  void take_place(store::Decoder& confirmation, const Answer& answer);
  void confirm_loss(store::Decoder& request, const Answer& answer);
  [[nodiscard]] ControlReply confirmation(ShardId shard, const store::SlotSet& slots);
  // Calls `then` with a shard whose group has a leader at one of its described addresses, or with kNoShard.
  void find_running(const std::vector<ShardDescription>& shards, std::function<void(ShardId)> then);

  Host& host_;
  ShardMap& map_;
  ShardRouter& router_;
  ControlCalls& calls_;
  bool founding_ = false;
};

}  // namespace redraft::replica
