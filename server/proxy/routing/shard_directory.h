#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "server/proxy_protocol/replies.h"
#include "server/store/slot_table.h"

namespace redraft::proxy {

using store::ShardId;

// The proxy uses this number for the shard of its own node, or in a standalone proxy for the home shard, and for slots
// whose owner it does not know.
inline constexpr ShardId kOwnShard = 0;

// A proxy's routing table, which LeaderWatch updates. The owners of slots are only hints: a leader refuses a request
// that belongs to another shard.
class ShardDirectory {
 public:
  // The id of a cursor of FT.AGGREGATE equals the number of its shard modulo this.
  static constexpr std::uint32_t kCursorShards = 65536;

  struct Leader {
    std::uint64_t term = 0;
    std::string address;  // host:port
  };

  // Replaces the routes by those of a node's view, which has none if there is one shard.
  void update(const std::optional<protocol::Routes>& routes);
  // Records what a leader has said about a slot, until the next update. Returns the owner as `owner_of` would.
  ShardId learn(std::uint32_t slot, ShardId owner);

  [[nodiscard]] bool sharded() const { return !owners_.empty(); }
  [[nodiscard]] ShardId owner_of(std::uint32_t slot) const { return sharded() ? owners_[slot] : kOwnShard; }
  // Returns the shard whose number equals `remainder` modulo kCursorShards, and kOwnShard if no other shard does.
  [[nodiscard]] ShardId owner_of_cursor(std::uint32_t remainder) const;
  // Returns a number that changes whenever the owner of any slot may have changed.
  [[nodiscard]] std::uint64_t version() const { return version_; }
  [[nodiscard]] ShardId home() const { return home_; }
  // Returns the leaders of all shards except this node's.
  [[nodiscard]] const std::map<ShardId, Leader>& others() const { return others_; }
  [[nodiscard]] bool orders_across_shards() const { return orders_across_shards_; }
  [[nodiscard]] std::uint64_t idle_timeout_ms() const { return idle_timeout_ms_; }

 private:
  [[nodiscard]] ShardId renumbered(ShardId shard) const { return shard == self_ ? kOwnShard : shard; }

  ShardId self_ = kOwnShard;
  ShardId home_ = kOwnShard;
  bool orders_across_shards_ = true;
  std::uint64_t idle_timeout_ms_ = 0;
  std::map<ShardId, Leader> others_;
  std::vector<ShardId> owners_;
  std::uint64_t version_ = 0;
};

}  // namespace redraft::proxy
