#pragma once

#include <xxhash.h>

#include <cstdint>
#include <memory>
#include <string_view>

#include "base/check.h"
#include "server/store/record_body.h"

// The XXH3 hashes of a RecordBody. They equal those of a string with the same content.

namespace redraft::store {

using HashState = std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)>;

[[nodiscard]] inline HashState new_hash_state(std::uint64_t seed) {
  HashState state(XXH3_createState(), &XXH3_freeState);
  ensure(state != nullptr && XXH3_64bits_reset_withSeed(state.get(), seed) == XXH_OK, "a hash can be begun");
  return state;
}

[[nodiscard]] inline std::uint64_t hash64(const RecordBody& body, std::uint64_t seed) {
  if (body.size() == body.text().size()) return XXH3_64bits_withSeed(body.text().data(), body.size(), seed);
  const HashState state = new_hash_state(seed);
  body.for_each_piece([&](std::string_view piece) { XXH3_64bits_update(state.get(), piece.data(), piece.size()); });
  return XXH3_64bits_digest(state.get());
}

[[nodiscard]] inline XXH128_hash_t hash128(const RecordBody& body) {
  if (body.size() == body.text().size()) return XXH3_128bits(body.text().data(), body.size());
  const HashState state = new_hash_state(0);
  XXH3_128bits_reset(state.get());
  body.for_each_piece([&](std::string_view piece) { XXH3_128bits_update(state.get(), piece.data(), piece.size()); });
  return XXH3_128bits_digest(state.get());
}

}  // namespace redraft::store
