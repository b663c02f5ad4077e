#include "server/replica/shards/commit/whole_shards.h"

#include <algorithm>

namespace redraft::replica {

Attempts::Requests shard_locks(std::span<const ShardId> shards, LockScope scope) {
  Attempts::Requests requests;
  for (const ShardId shard : shards) {
    requests[shard] = {.type = ShardStep::Type::kLock, .scope = scope, .wait = true};
  }
  return requests;
}

std::string encode_shard_list(std::span<const ShardId> shards) {
  return store::encode(store::until_end(shards));
}

bool covers_all_shards(const Attempts::Attempt& attempt, const ShardNetwork& network) {
  for (const auto& [sender, part] : attempt.parts) {
    for (store::Decoder from(part.answer->data); from.more();) {
      const ShardId shard = from.number32();
      if (!attempt.parts.contains(shard) && !network.has_left(shard)) return false;
    }
  }
  return true;
}

bool covers_all_slots(const Attempts::Attempt& attempt, const store::SlotTable& table) {
  store::SlotSet covered;
  for (const auto& [shard, part] : attempt.parts) {
    if (!part.answer || covered.intersects(part.answer->slots)) return false;
    covered.add(part.answer->slots);
  }
  return includes_assigned_slots(covered, table);
}

bool includes_assigned_slots(const store::SlotSet& covered, const store::SlotTable& table) {
  store::SlotSet missing;
  missing.add({0, store::kSlotCount - 1});
  missing.remove(covered);
  return std::ranges::none_of(missing.slots(), [&](std::uint32_t slot) {
    return table.serves(slot) || table.at(slot).owner != store::kNoShard;
  });
}

}  // namespace redraft::replica
