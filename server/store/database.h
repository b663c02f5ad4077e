#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "server/store/deadlines.h"
#include "server/store/hash_trie.h"
#include "server/store/key.h"
#include "server/store/slot.h"

namespace redraft::store {

struct Options {
  std::uint32_t databases = 16;
  std::uint64_t hash_seed = 0;  // per cluster: replicated, in the snapshot, the same on every node
};

struct DatabaseCounts {
  std::uint64_t keys = 0;  // physical, as DBSIZE
  std::uint64_t expires = 0;
};

struct KeyTraits {
  using Item = Key*;
  static std::string_view key(const Key* key) { return key->name(); }
  static std::uint64_t hash(std::uint64_t seed, const Key* key);
};
using KeyTrie = HashTrie<KeyTraits>;
[[nodiscard]] std::uint64_t hash_of(std::uint64_t seed, std::string_view bytes);

// One of the numbered databases: a trie for each hash slot, so that keys of one slot are counted in O(1) and listed in
// O(answer), and the deadlines in order. Physical: expired keys are here until they are freed.
class Database {
 public:
  // For a change; the first one makes the 128 KiB of slots.
  [[nodiscard]] KeyTrie& slot(std::uint32_t number) {
    if (slots_ == nullptr) {
      slots_ = std::make_unique<std::array<KeyTrie, kSlotCount>>();
      maybe_used_.resize(kSlotCount / 64);
    }
    maybe_used_[number / 64] |= std::uint64_t{1} << number % 64;
    return (*slots_)[number];
  }
  [[nodiscard]] const KeyTrie& slot(std::uint32_t number) const {
    return slots_ == nullptr ? empty_slot() : (*slots_)[number];
  }
  // Returns the first slot from `number` on that has keys, or kSlotCount.
  [[nodiscard]] std::uint32_t next_used_slot(std::uint32_t number) const {
    while (number / 64 < maybe_used_.size()) {
      const std::uint64_t bits = maybe_used_[number / 64] >> number % 64;
      number += bits == 0 ? 64 - number % 64 : static_cast<std::uint32_t>(std::countr_zero(bits));
      if (bits == 0) continue;
      if (!(*slots_)[number].empty()) return number;
      maybe_used_[number / 64] &= ~(std::uint64_t{1} << number % 64);
    }
    return kSlotCount;
  }
  [[gnu::noinline]] static const KeyTrie& empty_slot() {
    static const KeyTrie kEmpty;
    return kEmpty;
  }

  std::uint64_t keys = 0;
  Deadlines deadlines;
  // When fields of hashes expire, by the key (Key::fields_listed_ms).
  Deadlines field_deadlines{[](const Key& key) { return key.fields_listed_ms(); }};
  // Its number when the walk under way began; no other database has that number in this walk.
  std::uint32_t walk_number = 0;
  std::uint32_t free_next = 0;  // the first slot that may hold keys, while it is freed in slices

 private:
  std::unique_ptr<std::array<KeyTrie, kSlotCount>> slots_;
  mutable std::vector<std::uint64_t> maybe_used_;  // a bit for each slot, which is clear only if the slot is empty
};

}  // namespace redraft::store
