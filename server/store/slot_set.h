#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "server/store/codec.h"
#include "server/store/slot.h"

namespace redraft::store {

// A set of hash slots, stored as sorted ranges that neither overlap nor touch.
class SlotSet {
 public:
  struct Range {
    std::uint32_t first = 0;
    std::uint32_t last = 0;  // inclusive

    void fields(auto& codec) { codec(first, last); }
    [[nodiscard]] bool well_formed() const { return first <= last && last < kSlotCount; }
    friend bool operator==(const Range&, const Range&) = default;
  };

  void add(std::uint32_t slot) { add({slot, slot}); }
  void add(Range range);
  void add(const SlotSet& other);
  void remove(const SlotSet& other);

  [[nodiscard]] bool contains(std::uint32_t slot) const;
  [[nodiscard]] bool intersects(const SlotSet& other) const;
  [[nodiscard]] bool empty() const { return ranges_.empty(); }
  [[nodiscard]] std::uint32_t count() const;
  [[nodiscard]] const std::vector<Range>& ranges() const { return ranges_; }
  // Returns all slots in ascending order.
  [[nodiscard]] std::vector<std::uint32_t> slots() const;
  // Returns the ranges as in "0-999 1005-1005".
  [[nodiscard]] std::string text() const;

  void encode(Encoder& to) const;
  void decode(Decoder& from);

  friend bool operator==(const SlotSet&, const SlotSet&) = default;

 private:
  std::vector<Range> ranges_;
};

}  // namespace redraft::store
