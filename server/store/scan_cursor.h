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

}  // namespace redraft::store
