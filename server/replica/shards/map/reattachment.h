#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>

#include "server/replica/shards/map/control_requests.h"

namespace redraft::replica {

// Lets a copy of a shard, which was recovered or restored under a new group id, take the place of its lost original.
// Another shard is the witness of the loss. If all shards were lost, that is a copy too.
class Reattachment {
 public:
  using Answer = ShardCalls::Answer;

  static constexpr std::string_view kOriginalRunsError = "ERR The original of this shard is still running";

  // All arguments must outlive this object.
  Reattachment(Host& host, ShardMap& map, ShardRouter& router, ShardCalls& calls, const Time& now);

  // The following two functions run on the leader of a copy.
  void begin(const MemberAddress& witness, const Answer& answer);
  // A copy of a cluster's only shard has nothing to return to. It becomes a new cluster, so that it can grow.
  void found_cluster_if_alone();

 private:
  using Candidate = control::ConfirmLoss;
  class Checks;

  void take_place(const control::Confirmation& confirmation, const Placement& placement, const Answer& answer);
  void log_changes(const Placement& placement) const;
  void reclaim(const control::Reclaim& request, const Answer& answer);
  void survey(const std::shared_ptr<const control::Reclaim>& request, ShardId shard, const Answer& answer);
  void place(const control::Reclaim& request, ShardId shard, const std::map<ShardId, control::Holdings>& answers,
             const Answer& answer);
  void list_holdings(const control::ListHoldings& request, const Answer& answer);
  void confirm_loss(const control::ConfirmLoss& request, const Answer& answer);
  void probe_original(const ShardDescription& original, ShardId copied, const std::shared_ptr<Checks>& checks);
  [[nodiscard]] CallReply confirm_unchanged(const Candidate& candidate);
  [[nodiscard]] CallReply confirmation(const Candidate& candidate, const ShardDescription& lost);

  Host& host_;
  ShardMap& map_;
  ShardRouter& router_;
  ShardCalls& calls_;
  const Time& now_;
  bool founding_ = false;
  std::set<ShardId> just_confirmed_;  // the shards whose place a copy is about to take
};

}  // namespace redraft::replica
