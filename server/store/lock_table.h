#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/codec.h"
#include "server/store/slot_set.h"
#include "server/store/slot_table.h"

namespace redraft::store {

// Identifies one run of the two-phase commit between shards: the coordinator's shard, its Raft term, and a counter.
struct AttemptId {
  ShardId shard = kNoShard;
  std::uint64_t term = 0;
  std::uint64_t number = 0;

  void fields(auto& codec) { codec(shard, term, number); }
  friend auto operator<=>(const AttemptId&, const AttemptId&) = default;
};

// What one attempt holds on one shard.
struct Lock {
  enum class Kind : std::uint8_t {
    kKeys,       // key names, in all databases
    kExport,     // served slots that are about to move away
    kImporting,  // slots of another shard whose keys are being copied here; clients are still redirected
    kImported,   // the copy is complete, and clients wait for the coordinator's decision
    // As kKeys, but the last name is reserved. It stands for scripts, functions and indexes, and lies in no slot.
    kDefinitions,
  };

  Kind kind = Kind::kKeys;
  std::uint64_t index = 0;  // of the log entry that took the lock
  std::vector<std::string> keys = {};
  SlotSet slots = {};
  std::uint64_t pieces = 0;  // how many pieces of an import have arrived
  // If not 0, the lock *retains* its keys and slots: no node frees what expires there, so that the attempt's part can
  // run at any time from this one on (Store::rewind). It is the clock of the entry that took the lock.
  std::uint64_t clock_ms = 0;

  [[nodiscard]] bool is_import() const { return kind == Kind::kImporting || kind == Kind::kImported; }
  // Returns whether clients must wait for this lock before they use some key.
  [[nodiscard]] bool blocks_keys() const {
    return kind != Kind::kImporting && (kind != Kind::kDefinitions || keys.size() > 1);
  }
  // Returns whether the lock belongs to a client's request that may change keys, and not to a move.
  [[nodiscard]] bool is_for_request() const { return !keys.empty() && blocks_keys(); }
  void fields(auto& codec) {
    codec(at_most(kind, Kind::kDefinitions), index);
    codec(is_import() ? pieces : clock_ms, keys, slots);
  }
};

// A set of locks that do not conflict with each other, indexed by key and slot.
class LockTable {
 public:
  using Locks = std::map<AttemptId, Lock>;

  [[nodiscard]] bool empty() const { return locks_.empty(); }
  [[nodiscard]] const Locks& all() const { return locks_; }
  [[nodiscard]] const Lock* find(const AttemptId& id) const;

  // Returns whether clients must wait before they use the key, which lies in `slot`.
  [[nodiscard]] bool blocks_key(std::string_view key, std::uint32_t slot) const {
    return !locks_.empty() && (blocked_slots_.contains(slot) || keys_.contains(key));
  }
  // Returns whether any key of the slot is locked.
  [[nodiscard]] bool blocks_part_of(std::uint32_t slot) const {
    return blocked_slots_.contains(slot) || keys_in_slot_.contains(slot);
  }
  // Returns whether clients must wait for any lock that was taken at or before the log index.
  [[nodiscard]] bool blocks_any(std::uint64_t until_index = ~std::uint64_t{0}) const;
  [[nodiscard]] bool conflicts_with(const Lock& lock) const;
  [[nodiscard]] bool retains(std::string_view key) const;
  // Counts how often a lock for a request was added or removed. Node-local.
  [[nodiscard]] std::uint64_t changes() const { return changes_; }

  // Requires that `id` holds no lock.
  void add(const AttemptId& id, Lock lock);
  // Requires that `id` holds a lock, and returns it.
  Lock remove(const AttemptId& id);

  void encode(Encoder& to) const;
  void decode(Decoder& from);

 private:
  Locks locks_;
  std::multiset<std::string, std::less<>> keys_;
  std::map<std::uint32_t, std::uint32_t> keys_in_slot_;
  SlotSet blocked_slots_;
  SlotSet importing_slots_;
  std::multiset<std::string, std::less<>> retained_keys_;
  SlotSet retained_slots_;
  std::uint64_t changes_ = 0;
};

}  // namespace redraft::store
