#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

#include "server/replica/local/actions.h"
#include "server/replica/session.h"
#include "server/replica/state/shards/move_jobs.h"
#include "server/replica/state/shards/shard_report.h"

namespace redraft::replica::local {

struct ShardOverview {
  store::ShardId self = store::kNoShard;
  store::ShardId home = store::kNoShard;
  std::map<store::ShardId, AgedShardReport> reports = {};  // empty if this shard is detached or has left the cluster
  std::uint64_t cluster = 0;
};

// What INFO and the commands that move slots ask of a node in a sharded cluster. Each function that takes a session
// answers it later, as described in actions.h.
class ShardCommands {
 public:
  virtual ~ShardCommands() = default;

  [[nodiscard]] virtual std::size_t shard_count() const = 0;
  [[nodiscard]] virtual bool has_left_cluster() const = 0;
  // Returns true for a recovered or restored copy of a shard that has not been reattached.
  [[nodiscard]] virtual bool is_detached() const = 0;
  [[nodiscard]] virtual ShardOverview overview() const = 0;
  // Returns the shard of the node with these 40 digits, or kNoShard.
  [[nodiscard]] virtual store::ShardId shard_of_node(std::string_view name) const = 0;

  virtual void migrate_slots(Session& session, std::vector<SlotMove> moves) = 0;
  virtual void list_migrations(Session& session) = 0;
  virtual void cancel_migrations(Session& session) = 0;
  virtual void rebalance(Session& session, std::map<store::ShardId, std::uint32_t> weights) = 0;
  // Moves the slot from whichever shard serves it, and answers +OK when `target` does.
  virtual void place_slot(Session& session, std::uint32_t slot, store::ShardId target) = 0;
};

[[nodiscard]] inline bool has_several_shards(Actions& actions) {
  const ShardCommands* const shards = actions.shard_commands();
  return shards != nullptr && shards->shard_count() > 1;
}

}  // namespace redraft::replica::local
