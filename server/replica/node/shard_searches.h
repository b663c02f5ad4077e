#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/clients/search/search_gatherer.h"
#include "server/replica/shards/services/index_changes.h"
#include "server/replica/shards/services/remote_scans.h"
#include "server/replica/shards/services/shard_scans.h"

namespace redraft::replica {

class Node;

// Owns this node's parts in the searches and the changes of indexes that span all shards, and connects them to its
// clients and its slot moves.
class ShardSearches final : public SearchGatherer {
 public:
  // Both references must outlive this object.
  ShardSearches(Node& node, ShardCalls& calls);

  // Call it in each event loop iteration, after committed entries were applied.
  void turn();
  // Returns the time at which `turn` has work, or UINT64_MAX.
  [[nodiscard]] std::uint64_t next_step_us() const;

  // SearchGatherer
  void gather(SessionId session, std::span<const std::string_view> command) override;
  void abandon(SessionId session) override;
  void change(Session& session, std::span<const std::string_view> command) override;

 private:
  struct Search {
    std::string index;
    std::uint64_t definition = 0;  // the digest of the definition with which the client's command was parsed
    std::unique_ptr<ShardScans> scans;
  };

  void advance(SessionId session);

  Node& node_;
  RemoteScans remote_scans_;
  IndexChanges changes_;
  std::map<SessionId, Search> searches_;
  std::uint64_t last_search_ = 0;
};

}  // namespace redraft::replica
