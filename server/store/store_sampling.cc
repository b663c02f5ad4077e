// The part of Store that draws random keys as candidates for eviction.

#include <algorithm>
#include <array>

#include "base/prefetch.h"
#include "server/store/store.h"

namespace redraft::store {
namespace {

// A database with fewer keys than this fits into the CPU's caches.
constexpr std::uint64_t kKeysWorthPrefetching = 50'000;

// The low bits of `random` choose the slot, the middle bits a position in a leaf, and the high bits the leaf.
const KeyTrie& sampled_slot(const Database& database, std::uint64_t random) {
  return database.slot(static_cast<std::uint32_t>(random % kSlotCount));
}

// Visits `count` keys of a slot, or all if it has fewer. Returns how many it visited.
template <class Visit>
std::size_t sample_slot(const KeyTrie& keys, std::uint64_t random, std::size_t count, Visit visit) {
  count = std::min<std::size_t>(count, keys.size());
  const auto first = static_cast<std::uint16_t>(random / kSlotCount);
  std::uint64_t from = random;
  for (std::size_t left = count; left > 0;) {
    KeyTrie::Leaf* const leaf = keys.leaf_from(from, from);
    if (leaf == nullptr) {
      from = 0;
      continue;
    }
    for (std::uint32_t i = 0; i < leaf->count && left > 0; ++i, --left)
      visit(*leaf->items()[(first + i) % leaf->count]);
  }
  return count;
}

// Visits `count` keys that expire one after the other, starting at a random key.
template <class Visit>
void sample_expiring(const Deadlines& deadlines, std::uint64_t random, std::size_t count, Visit visit) {
  if (deadlines.empty()) return;
  for (auto at = deadlines.any(random); count > 0; --count, at.advance()) {
    if (at.at_end()) at = deadlines.from(deadlines.earliest_ms());
    visit(at.key());
  }
}

}  // namespace

void Store::sample(std::uint32_t db, std::uint64_t random, std::size_t count, bool with_deadline,
                   const std::function<void(const Key&)>& visit) const {
  const Database& database = *databases_[db];
  const auto visit_live = [&](const Key& key) {
    if (!expired(key)) visit(key);
  };
  if (with_deadline) return sample_expiring(database.deadlines, random, count, visit_live);
  count = std::min<std::size_t>(count, database.keys);
  for (std::uint32_t tried = 0; tried < kSlotCount && count > 0; ++tried) {
    const KeyTrie& keys = sampled_slot(database, random + tried);
    if (!keys.empty()) count -= sample_slot(keys, random, count, visit_live);
  }
}

void Store::prefetch_samples(std::uint32_t db, std::span<const std::uint64_t> randoms, std::size_t count,
                             bool with_deadline) const {
  const Database& database = *databases_[db];
  if (database.keys < kKeysWorthPrefetching) return;
  const auto prefetch_key = [](const Key& key) { redraft::prefetch(&key); };
  if (with_deadline) {
    for (const std::uint64_t random : randoms) sample_expiring(database.deadlines, random, count, prefetch_key);
    return;
  }
  randoms = randoms.first(std::min(randoms.size(), kPrefetchMax));
  std::array<TrieApproach, kPrefetchMax> searches;
  std::ranges::transform(randoms, searches.begin(),
                         [&](std::uint64_t random) { return sampled_slot(database, random).approach(random); });
  take_steps(std::span(searches).first(randoms.size()));
  for (const std::uint64_t random : randoms) {
    redraft::prefetch(sampled_slot(database, random).leaf_of(random), KeyTrie::full_leaf_bytes());
  }
  for (const std::uint64_t random : randoms) sample_slot(sampled_slot(database, random), random, count, prefetch_key);
}

}  // namespace redraft::store
