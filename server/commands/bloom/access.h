#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "server/commands/context.h"
#include "server/store/bloom.h"

// What the BF commands do to keys. The key is always the first argument.
namespace redraft::commands {

inline constexpr std::string_view kBloomNotFound = "ERR not found";

// Sets `filter` to nullptr if the key does not exist. Returns false after replying with WRONGTYPE.
[[nodiscard]] bool find_bloom_for_read(Context& context, const store::Bloom*& filter);
[[nodiscard]] bool find_bloom_for_write(Context& context, store::Bloom*& filter);

// Creates the key, which must not exist, and raises "new". An absent `shape` stands for a filter that is too large.
// Returns nullptr after replying with an error.
[[nodiscard]] store::Bloom* create_bloom(Context& context, const std::optional<store::BloomShape>& shape);
// Adds a layer to a full filter. Returns false after replying with an error.
[[nodiscard]] bool grow_bloom(Context& context, store::Bloom& filter);

// Returns the most work that one lookup can take, in the unit of Breaths::step.
[[nodiscard]] inline std::size_t bloom_lookup_cost(const store::Bloom& filter) {
  constexpr std::size_t kCacheLineBytes = 64;
  return filter.shape().total(&store::BloomLayer::hashes) * kCacheLineBytes;
}

// Marks the key as changed, and raises the keyspace event with that name.
void bloom_changed(Context& context, std::string_view event);

}  // namespace redraft::commands
