#pragma once

#include <cstdint>

namespace redraft::store {

// A cursor of Store::scan: a hash slot, and a position in the order of key hashes within that slot. After the slot's
// last key the scan continues with the next slot.
struct ScanCursor {
  static constexpr int kHashBits = 36;
  std::uint32_t slot = 0;
  std::uint64_t hash = 0;  // the leading kHashBits bits of the key's hash

  static constexpr ScanCursor from(std::uint64_t number) {
    return {static_cast<std::uint32_t>(number >> kHashBits), number & ((std::uint64_t{1} << kHashBits) - 1)};
  }
  [[nodiscard]] constexpr std::uint64_t number() const { return std::uint64_t{slot} << kHashBits | hash; }
};

// Converts between the position of a scan, which is the `number` of a ScanCursor, and the cursor that a client gets. A
// page ends at one of 65,536 positions of its slot or collection. From the lowest bit up, the cursor has a 1, the slot,
// and the first 16 bits of the hash, so it is below 2^31.
//
// Below feature level 7 the cursor is the position itself. It is even or at least 2^31, except that a logged script's
// SCAN can stop at any key of slot 0. A node that mistakes a small cursor for a position repeats elements but skips
// none, because no cursor exceeds the position that it stands for.
class CursorFormat {
 public:
  static constexpr int kZeroBits = 20;  // the low bits of the position at which a page ends

  explicit constexpr CursorFormat(int slot_bits) : slot_bits_(slot_bits) {}

  [[nodiscard]] static constexpr bool can_end_at(std::uint64_t position) {
    return position % (std::uint64_t{1} << kZeroBits) == 0;
  }
  // Requires `can_end_at`.
  [[nodiscard]] constexpr std::uint64_t cursor_at(std::uint64_t position) const {
    const ScanCursor place = ScanCursor::from(position);
    return position == 0 ? 0 : (place.hash >> kZeroBits << slot_bits_ | place.slot) << 1 | 1;
  }
  // The result satisfies `can_end_at`. The cursor of an earlier release is rounded down for that.
  [[nodiscard]] constexpr std::uint64_t position_of(std::uint64_t cursor) const {
    const std::uint64_t hash = cursor >> 1 >> slot_bits_ << kZeroBits;
    if (cursor % 2 == 0 || cursor >> (1 + slot_bits_ + ScanCursor::kHashBits - kZeroBits) != 0) {
      return cursor >> kZeroBits << kZeroBits;
    }
    return ScanCursor{static_cast<std::uint32_t>(cursor >> 1) % (1U << slot_bits_), hash}.number();
  }
  [[nodiscard]] constexpr std::uint32_t slot_of(std::uint64_t cursor) const {
    return ScanCursor::from(position_of(cursor)).slot;
  }

 private:
  int slot_bits_;
};
inline constexpr CursorFormat kKeyCursor{14};     // of SCAN
inline constexpr CursorFormat kElementCursor{0};  // of SSCAN, HSCAN and ZSCAN

}  // namespace redraft::store
