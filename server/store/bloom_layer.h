#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace redraft::store {

// The two hashes from which all bit positions of an item are derived. They are those of Redis, so that a filter can
// move between the two servers.
struct BloomHash {
  [[nodiscard]] static BloomHash of(std::string_view item);

  std::uint64_t first = 0;
  std::uint64_t stride = 0;
};

// The parameters of one fixed-size filter. A scalable filter is a chain of these; Redis calls them sub-filters.
struct BloomLayer {
  static constexpr std::uint64_t kBytesMax = std::uint64_t{32} << 30;
  static constexpr std::uint64_t kCapacityMax = std::uint64_t{1} << 48;
  static constexpr std::uint64_t kHashesMax = 1100;  // the smallest positive error rate needs 1075

  // Sizes an empty layer as Redis does, with the same result on every processor. Returns nothing if the arguments are
  // out of range or the layer would exceed kBytesMax.
  [[nodiscard]] static std::optional<BloomLayer> sized_for(std::uint64_t capacity, double error_rate);

  // Returns whether the fields are within their limits and every bit position lies inside `bytes`.
  [[nodiscard]] bool is_valid() const;
  // Returns the position of the item's bit with that number, which is below `hashes`.
  [[nodiscard]] std::uint64_t position(const BloomHash& hash, std::uint64_t number) const {
    return (hash.first + number * hash.stride) % (bits_log2 == 0 ? bits : std::uint64_t{1} << bits_log2);
  }

  std::uint64_t capacity = 0;
  double error_rate = 0;
  std::uint64_t hashes = 0;
  double bits_per_item = 0;
  std::uint64_t bits = 0;
  std::uint64_t bits_log2 = 0;  // not 0 only in filters from a Redis that rounded the size up to a power of two
  std::uint64_t bytes = 0;
  std::uint64_t items = 0;
};

// Returns the natural logarithm of a positive, finite number. It uses only IEEE 754 arithmetic, because the last bit of
// the C library's result depends on the processor and on the library's version.
[[nodiscard]] double portable_log(double number);

}  // namespace redraft::store
