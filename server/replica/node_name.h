#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/hex.h"
#include "base/random.h"

namespace redraft::replica {

inline constexpr std::size_t kNameDigits = 40;

// Derives one of the 40-digit names that Redis clients expect from a group's cluster id. The hash only has to be stable
// and evenly spread (FNV-1a, finished as in SplitMix64).
[[nodiscard]] inline std::string forty_digits(std::string_view what, std::string_view cluster_id,
                                              std::uint64_t number) {
  std::string name;
  for (std::uint64_t lane = 1; lane <= 3; ++lane) {
    std::uint64_t hash = 0xcbf29ce484222325u + lane * 0x9e3779b97f4a7c15u;
    const auto add = [&hash](std::string_view bytes) {
      for (const char c : bytes) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3u;
    };
    add(what);
    add(cluster_id);
    for (int shift = 0; shift < 64; shift += 8) hash = (hash ^ ((number >> shift) & 0xff)) * 0x100000001b3u;
    hash = mix(hash);
    for (int shift = 60; shift >= 0 && name.size() < kNameDigits; shift -= 4) name += kHexDigits[(hash >> shift) & 15];
  }
  return name;
}

}  // namespace redraft::replica
