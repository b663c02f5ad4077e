#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "server/replica/shards/link/admin_requests.h"
#include "server/replica/shards/moves/job_messages.h"
#include "server/replica/shards/moves/rebalancer.h"

namespace redraft::replica {

// Serves the requests that start, list and cancel slot moves, on a shard's leader. It does not move any slots itself.
class JobService {
 public:
  // A SlotPlacement is answered within this time, even if the slot is still moving.
  static constexpr std::uint64_t kPlacementWait_us = 1'000'000;

  explicit JobService(AdminRequests& requests);

 private:
  using Finish = AdminRequests::Finish;

  void serve(std::string_view request, const Finish& finish);
  void change(const JobChange& change, const Finish& finish);
  [[nodiscard]] JobList list() const;
  void place(SlotPlacement placement, const Finish& finish);
  // Returns the reply to a placement, or nothing while the slot is on its way to or from this shard.
  [[nodiscard]] std::optional<CallReply> placement_outcome(const SlotPlacement& placement) const;

  AdminRequests& requests_;
  Rebalancer rebalancer_{requests_};
};

}  // namespace redraft::replica
