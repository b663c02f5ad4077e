#pragma once

#include <cstdint>
#include <string>

#include "server/replica/peers/fence.h"
#include "server/replica/shards/map/reattachment.h"
#include "server/replica/state/shards/copy_marks.h"

namespace redraft::replica {

// Follows the marks of a copy of a shard. A copy that is to return refuses commands for data, and its leader looks for
// a witness until it is reattached. It gives up for good if the original is running, so that a copy which was made
// for a test cannot take over during a later outage.
class DetachedCopy {
 public:
  // All arguments must outlive this object.
  DetachedCopy(Host& host, Fence& fence, ShardMap& map, ShardRouter& router, ShardCalls& calls,
               Reattachment& reattachment)
      : host_(host), fence_(fence), map_(map), router_(router), calls_(calls), reattachment_(reattachment) {}

  // Call it after entries were applied, and before clients are served.
  void turn();

 private:
  void release_backup_locks();
  void find_witness();
  void attempt_ended(const CallReply& reply);

  Host& host_;
  Fence& fence_;
  ShardMap& map_;
  ShardRouter& router_;
  ShardCalls& calls_;
  Reattachment& reattachment_;
  CopyMarks marks_;
  std::uint64_t seen_changes_ = 0;
  std::uint64_t released_in_term_ = 0;
  bool trying_ = false;
  bool warned_ = false;
  std::string obstacle_;  // why the last attempt has failed
};

}  // namespace redraft::replica
