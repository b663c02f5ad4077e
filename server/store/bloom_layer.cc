#include "server/store/bloom_layer.h"

#include <algorithm>
#include <cmath>
#include <cstring>

#include "base/little_endian.h"

namespace redraft::store {
namespace {

#if defined(__x86_64__)
__extension__ using Binary128 = __float128;
#else
using Binary128 = long double;
#endif

constexpr std::uint64_t kMurmurMultiplier = 0xc6a4a7935bd1e995;

// Austin Appleby's MurmurHash64A.
std::uint64_t murmur_hash_64a(std::string_view bytes, std::uint64_t seed) {
  constexpr int kShift = 47;
  std::uint64_t hash = seed ^ bytes.size() * kMurmurMultiplier;
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) {
    const std::uint64_t word = load_little<std::uint64_t>(bytes.data()) * kMurmurMultiplier;
    hash = (hash ^ (word ^ word >> kShift) * kMurmurMultiplier) * kMurmurMultiplier;
  }
  if (!bytes.empty()) {
    std::uint64_t tail = 0;
    std::memcpy(&tail, bytes.data(), bytes.size());
    hash = (hash ^ tail) * kMurmurMultiplier;
  }
  hash = (hash ^ hash >> kShift) * kMurmurMultiplier;
  return hash ^ hash >> kShift;
}

// Sums the series of 2 artanh((x - 1) / (x + 1)), which reaches the full precision for x between 1/2 and 2.
Binary128 log_near_one(Binary128 number) {
  constexpr int kLastDivisor = 73;
  const Binary128 ratio = (number - 1) / (number + 1);
  const Binary128 square = ratio * ratio;
  Binary128 sum = 0;
  for (int divisor = kLastDivisor; divisor > 0; divisor -= 2) sum = sum * square + Binary128{1} / divisor;
  return 2 * ratio * sum;
}

}  // namespace

double portable_log(double number) {
  static const Binary128 kLogOfTwo = log_near_one(2);
  int exponent = 0;
  const double fraction = std::frexp(number, &exponent);
  return static_cast<double>(log_near_one(static_cast<Binary128>(fraction)) + exponent * kLogOfTwo);
}

BloomHash BloomHash::of(std::string_view item) {
  const std::uint64_t first = murmur_hash_64a(item, kMurmurMultiplier);
  return {first, murmur_hash_64a(item, first)};
}

std::optional<BloomLayer> BloomLayer::sized_for(std::uint64_t capacity, double error_rate) {
  // These two are rounded to 15 digits, as in Redis. More digits would change the stored bits per item.
  constexpr double kLog2 = 0.693147180559945;
  constexpr double kLog2Squared = 0.480453013918201;
  if (capacity == 0 || capacity > kCapacityMax || !(error_rate > 0 && error_rate < 1)) return std::nullopt;
  BloomLayer layer{.capacity = capacity, .error_rate = error_rate};
  layer.bits_per_item = -portable_log(error_rate) / kLog2Squared;
  layer.hashes = static_cast<std::uint64_t>(std::ceil(kLog2 * layer.bits_per_item));
  const double wanted_bits = static_cast<double>(capacity) * layer.bits_per_item;
  if (wanted_bits > static_cast<double>(kBytesMax * 8)) return std::nullopt;
  layer.bytes = (std::max<std::uint64_t>(static_cast<std::uint64_t>(wanted_bits), 1) + 63) / 64 * 8;
  layer.bits = layer.bytes * 8;
  return layer;
}

bool BloomLayer::is_valid() const {
  if (bytes == 0 || bytes > kBytesMax || bits == 0 || bits > bytes * 8) return false;
  if (bits_log2 > 63 || std::uint64_t{1} << bits_log2 > bytes * 8) return false;
  return capacity > 0 && capacity <= kCapacityMax && items <= kCapacityMax && hashes > 0 && hashes <= kHashesMax &&
         error_rate > 0 && error_rate < 1 && bits_per_item > 0 && std::isfinite(bits_per_item);
}

}  // namespace redraft::store
