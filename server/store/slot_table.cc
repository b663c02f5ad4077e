#include "server/store/slot_table.h"

#include <algorithm>

namespace redraft::store {

void SlotTable::activate(bool serve_all) {
  slots_.assign(kSlotCount, {.served = serve_all});
  served_ = {};
  if (serve_all) served_.add({0, kSlotCount - 1});
}

bool SlotTable::serves_all(const SlotSet& slots) const {
  return std::ranges::all_of(slots.slots(), [this](std::uint32_t slot) { return serves(slot); });
}

void SlotTable::serve(std::uint32_t slot, std::uint32_t epoch, std::uint64_t index) {
  slots_[slot] = {.served = true, .epoch = epoch, .arrived = index};
  served_.add(slot);
}

void SlotTable::hand_over(const SlotSet& slots, ShardId owner) {
  for (const std::uint32_t slot : slots.slots()) slots_[slot] = {.owner = owner, .epoch = slots_[slot].epoch + 1};
  served_.remove(slots);
}

void SlotTable::set_owner(std::uint32_t slot, ShardId owner, std::uint32_t epoch) {
  if (!slots_[slot].served) slots_[slot] = {.owner = owner, .epoch = epoch};
}

// Writes runs of equal slots.
void SlotTable::encode(Encoder& to) const {
  for (auto run = slots_.begin(); run != slots_.end();) {
    const auto end = std::find_if(run, slots_.end(), [&](const Slot& slot) { return slot != *run; });
    to(end - run, *run);
    run = end;
  }
}

void SlotTable::decode(Decoder& from) {
  activate(false);
  for (std::uint32_t first = 0; first < kSlotCount && from.ok();) {
    const std::uint32_t count = from.number32(kSlotCount - first);
    const auto slot = from.read<Slot>();
    if (count == 0) return from.fail();
    std::fill_n(slots_.begin() + first, count, slot);
    if (slot.served) served_.add({first, first + count - 1});
    first += count;
  }
}

}  // namespace redraft::store
