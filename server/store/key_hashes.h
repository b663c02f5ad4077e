#pragma once

#include <cstdint>

namespace redraft::store {

// The two hashes by which the store finds a key name. They are valid only in a store that has this hash seed.
struct KeyHashes {
  std::uint64_t seed = 0;  // 0: the hashes were not computed
  std::uint64_t hash = 0;
  std::uint32_t slot = 0;
};

}  // namespace redraft::store
