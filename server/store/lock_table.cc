#include "server/store/lock_table.h"

#include <algorithm>

#include "base/check.h"

namespace redraft::store {
namespace {

// `key` must be an element of `lock.keys`.
bool is_reserved_lock_name(const Lock& lock, const std::string& key) {
  return lock.kind == Lock::Kind::kDefinitions && &key == &lock.keys.back();
}

}  // namespace

const Lock* LockTable::find(const AttemptId& id) const {
  const auto found = locks_.find(id);
  return found == locks_.end() ? nullptr : &found->second;
}

bool LockTable::blocks_any(std::uint64_t until_index) const {
  return std::ranges::any_of(
      locks_, [&](const auto& held) { return held.second.blocks_keys() && held.second.index <= until_index; });
}

bool LockTable::conflicts_with(const Lock& lock) const {
  if (locks_.empty()) return false;
  if (blocked_slots_.intersects(lock.slots) || importing_slots_.intersects(lock.slots)) return true;
  for (const SlotSet::Range& range : lock.slots.ranges()) {
    const auto slot = keys_in_slot_.lower_bound(range.first);
    if (slot != keys_in_slot_.end() && slot->first <= range.last) return true;
  }
  return std::ranges::any_of(lock.keys, [&](const std::string& key) {
    return is_reserved_lock_name(lock, key) ? keys_.contains(key) : blocks_key(key, slot_of(key));
  });
}

bool LockTable::retains(std::string_view key) const {
  return !retained_keys_.empty() && (retained_keys_.contains(key) || retained_slots_.contains(slot_of(key)));
}

void LockTable::add(const AttemptId& id, Lock lock) {
  if (lock.is_for_request()) ++changes_;
  if (lock.clock_ms != 0) {
    retained_keys_.insert(lock.keys.begin(), lock.keys.end());
    retained_slots_.add(lock.slots);
  }
  for (const std::string& key : lock.keys) {
    keys_.insert(key);
    if (!is_reserved_lock_name(lock, key)) ++keys_in_slot_[slot_of(key)];
  }
  (lock.kind == Lock::Kind::kImporting ? importing_slots_ : blocked_slots_).add(lock.slots);
  const bool is_new = locks_.emplace(id, std::move(lock)).second;
  ensure(is_new, "an attempt holds at most one lock on a shard");
}

Lock LockTable::remove(const AttemptId& id) {
  auto node = locks_.extract(id);
  ensure(!node.empty(), "a lock that is released is held");
  const Lock& lock = node.mapped();
  if (lock.is_for_request()) ++changes_;
  if (lock.clock_ms != 0 && !lock.slots.empty()) retained_slots_.remove(lock.slots);
  for (const std::string& key : lock.keys) {
    keys_.erase(keys_.find(key));
    if (lock.clock_ms != 0) retained_keys_.erase(retained_keys_.find(key));
    if (is_reserved_lock_name(lock, key)) continue;
    const auto slot = keys_in_slot_.find(slot_of(key));
    if (--slot->second == 0) keys_in_slot_.erase(slot);
  }
  if (!lock.slots.empty()) (lock.kind == Lock::Kind::kImporting ? importing_slots_ : blocked_slots_).remove(lock.slots);
  return std::move(node.mapped());
}

void LockTable::encode(Encoder& to) const {
  to(locks_);
}

void LockTable::decode(Decoder& from) {
  for (auto& [id, lock] : from.read<std::vector<std::pair<AttemptId, Lock>>>()) {
    locks_.contains(id) ? from.fail() : add(id, std::move(lock));
  }
}

}  // namespace redraft::store
