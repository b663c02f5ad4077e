#include "server/proxy/routing/shard_directory.h"

#include <algorithm>
#include <utility>

#include "server/store/slot.h"

namespace redraft::proxy {

void ShardDirectory::update(const std::optional<protocol::Routes>& routes) {
  others_.clear();
  const std::vector<ShardId> previous = std::exchange(owners_, {});
  home_ = kOwnShard;
  if (!routes) return;
  self_ = routes->self;
  home_ = renumbered(routes->home);
  orders_across_shards_ = routes->orders_across_shards;
  idle_timeout_ms_ = routes->idle_timeout_s * 1000;
  for (const auto& [shard, term, leader] : routes->shards) others_[shard] = {term, leader};
  others_.erase(self_);
  for (const auto& [last_slot, owner] : routes->slots) {
    owners_.resize(std::min<std::size_t>(last_slot + std::size_t{1}, store::kSlotCount),
                   others_.contains(owner) ? owner : kOwnShard);
  }
  owners_.resize(store::kSlotCount, kOwnShard);
  if (owners_ != previous) ++version_;
}

ShardId ShardDirectory::owner_of_cursor(std::uint32_t remainder) const {
  for (const auto& [shard, leader] : others_) {
    if (shard % kCursorShards == remainder) return shard;
  }
  return kOwnShard;
}

ShardId ShardDirectory::learn(std::uint32_t slot, ShardId owner) {
  if (slot < owners_.size()) owners_[slot] = renumbered(owner);
  ++version_;
  return renumbered(owner);
}

}  // namespace redraft::proxy
