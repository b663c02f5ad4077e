#pragma once

#include <cstddef>
#include <deque>
#include <vector>

#include "server/proxy/routing/request_groups.h"
#include "server/proxy/routing/shard_directory.h"

namespace redraft::proxy {

// Runs a part of a pipeline as one transaction. Commands for different shards must take effect in order, so the proxy
// would otherwise wait for a commit at every change of shard. A transaction across shards takes three commits in all.
class PipelineBatch {
 public:
  // Returns the transaction to send in place of the groups from `first` on, or null if they are better sent one by one.
  [[nodiscard]] RequestGroup* begin(std::deque<RequestGroup>& groups, std::size_t first, const ShardDirectory& routes);
  [[nodiscard]] bool is(const RequestGroup& group) const { return &group == &transaction_; }
  // Distributes the transaction's reply. If it has not run, its groups are waiting again and will be sent one by one.
  // Returns false if the commands have run outside a transaction, which leaves their order unknown.
  [[nodiscard]] bool finish();
  // Call it when the client's user may have changed.
  void forget_permission() { permission_ = Permission::kUnknown; }

 private:
  // Whether the user may run MULTI and EXEC. An empty transaction finds that out.
  enum class Permission : std::uint8_t { kUnknown, kGranted, kDenied };

  void adapt_to_reply(std::size_t reply_bytes);

  static constexpr std::size_t kReadsMin = 64;

  RequestGroup transaction_;
  std::vector<RequestGroup*> members_;
  std::size_t reads_max_ = kReadsMin;  // in the next batch
  Permission permission_ = Permission::kUnknown;
};

}  // namespace redraft::proxy
