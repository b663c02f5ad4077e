#pragma once

#include <cstdint>
#include <vector>

#include "server/store/codec.h"
#include "server/store/slot_set.h"

namespace redraft::store {

// A shard's number in its cluster. Numbers start at 1 and are never reused.
using ShardId = std::uint32_t;
inline constexpr ShardId kNoShard = 0;

// Records which slots this shard serves, and the last known owner of every other slot. The first is authoritative. The
// second is only a hint for redirects.
class SlotTable {
 public:
  struct Slot {
    bool served = false;
    ShardId owner = kNoShard;   // of a slot that is not served; kNoShard if it is unassigned or the owner is unknown
    std::uint32_t epoch = 0;    // raised by each change of owner
    std::uint64_t arrived = 0;  // of a served slot: the log index since which it is served

    void fields(auto& codec) { codec(served, owner, epoch, arrived); }
    friend bool operator==(const Slot&, const Slot&) = default;
  };

  // A table that is not active serves all slots and takes no memory. It belongs to a group that is not sharded.
  [[nodiscard]] bool active() const { return !slots_.empty(); }
  void activate(bool serve_all);

  [[nodiscard]] bool serves(std::uint32_t slot) const { return !active() || slots_[slot].served; }
  [[nodiscard]] bool serves_all(const SlotSet& slots) const;
  // The following functions require an active table.
  [[nodiscard]] const Slot& at(std::uint32_t slot) const { return slots_[slot]; }
  [[nodiscard]] const SlotSet& served() const { return served_; }

  void serve(std::uint32_t slot, std::uint32_t epoch, std::uint64_t index);
  // Stops serving slots that `owner` has taken over, and raises their epochs.
  void hand_over(const SlotSet& slots, ShardId owner);
  // Records the owner of a slot, unless the slot is served here.
  void set_owner(std::uint32_t slot, ShardId owner, std::uint32_t epoch);

  void encode(Encoder& to) const;
  void decode(Decoder& from);

 private:
  std::vector<Slot> slots_;
  SlotSet served_;
};

}  // namespace redraft::store
