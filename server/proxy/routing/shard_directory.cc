#include "server/proxy/routing/shard_directory.h"

#include <algorithm>
#include <utility>

#include "server/proxy/link/node_protocol.h"
#include "server/store/slot.h"

namespace redraft::proxy {

void ShardDirectory::update(std::string_view text) {
  others_.clear();
  const std::vector<ShardId> previous = std::exchange(owners_, {});
  home_ = kOwnShard;
  if (text.empty()) return;
  const auto next_shard = [&text] { return static_cast<ShardId>(take_number(text)); };
  self_ = next_shard();
  home_ = renumbered(next_shard());
  orders_across_shards_ = take_word(text) == "all";
  retries_writes_ = take_word(text) == "yes";
  idle_timeout_ms_ = take_number(text) * 1000;
  for (std::uint64_t left = take_number(text); left > 0 && !text.empty(); --left) {
    Leader& leader = others_[next_shard()];
    leader.term = take_number(text);
    leader.address = take_word(text);
  }
  others_.erase(self_);
  while (!text.empty()) {
    const std::uint64_t end = std::min<std::uint64_t>(take_number(text) + 1, store::kSlotCount);
    const ShardId owner = next_shard();
    owners_.resize(end, others_.contains(owner) ? owner : kOwnShard);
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
