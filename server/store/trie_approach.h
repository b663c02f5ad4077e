#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "base/little_endian.h"
#include "base/prefetch.h"
#include "server/store/part.h"

namespace redraft::store {

// What every HashTrie looks like in memory, whatever its items are.
struct TrieLeaf {
  Epoch epoch;
  std::uint32_t count;
  std::uint32_t capacity;
  std::uint32_t unused;

  // A byte of each item's hash, then the items, which are pointers.
  [[nodiscard]] std::uint8_t* tags() { return reinterpret_cast<std::uint8_t*>(this + 1); }
  [[nodiscard]] void** pointers() { return reinterpret_cast<void**>(tags() + tag_bytes(capacity)); }
  [[nodiscard]] static std::size_t tag_bytes(std::uint32_t capacity) { return (capacity + 7) & ~std::size_t{7}; }
  [[nodiscard]] static std::uint8_t tag(std::uint64_t hash) { return static_cast<std::uint8_t>(hash); }
};

// 0: nothing; lowest bit set: a TrieInner; else a TrieLeaf.
using TrieNode = std::uintptr_t;
struct TrieInner {
  std::uint64_t count;
  TrieNode child[2];
};
[[nodiscard]] inline bool is_inner(TrieNode node) {
  return (node & 1) != 0;
}
[[nodiscard]] inline TrieInner* inner_of(TrieNode node) {
  return reinterpret_cast<TrieInner*>(node & ~TrieNode{1});
}

// A search in steps. Many searches that first all ask the processor for what their next steps read, and then take them,
// wait for memory together instead of one after the other (the idea of valkey-io/valkey:src/memory_prefetch.c). It
// changes nothing and holds only while nothing else changes the trie.
class TrieApproach {
 public:
  TrieApproach() = default;
  TrieApproach(const TrieNode& root, std::uint64_t hash) : node_(&root), hash_(hash), first_(node_), second_(node_) {}

  // Apart from `step`, whose branches are often guessed wrong: that keeps the next searches from asking meanwhile.
  void ask() const {
    prefetch(first_);
    prefetch(second_);
  }
  // False: all that `find` will read is on its way.
  [[nodiscard]] [[gnu::always_inline]] bool step() {
    if (node_ != nullptr) {
      const TrieNode node = *node_;
      if (is_inner(node)) {
        first_ = second_ = node_ = &inner_of(node)->child[hash_ >> bit_-- & 1];
        return true;
      }
      node_ = nullptr;
      leaf_ = reinterpret_cast<TrieLeaf*>(node);
      if (leaf_ == nullptr) return false;
      first_ = leaf_;
      second_ = leaf_->tags() + kCacheLine;
      return true;
    }
    if (leaf_ == nullptr) return false;
    const std::uint8_t* tags = leaf_->tags();
    const std::uint8_t wanted = TrieLeaf::tag(hash_);
    for (std::uint32_t first = 0; first < leaf_->count; first += sizeof(std::uint64_t)) {
      // Compares eight tags at once. The lowest set bit marks the first equal one.
      constexpr std::uint64_t kOnes = 0x0101010101010101U;
      const auto differences = load_little<std::uint64_t>(reinterpret_cast<const char*>(tags) + first) ^ wanted * kOnes;
      const std::uint64_t equal = (differences - kOnes) & ~differences & kOnes << 7;
      if (equal == 0) continue;
      const std::uint32_t found = first + static_cast<std::uint32_t>(std::countr_zero(equal)) / 8;
      if (found < leaf_->count) candidate_ = leaf_->pointers()[found];
      break;
    }
    prefetch(candidate_);
    leaf_ = nullptr;
    return false;
  }
  [[nodiscard]] std::uint64_t hash() const { return hash_; }
  // What the search has come to: most often the item, else one that looks like it or nullptr.
  [[nodiscard]] const void* candidate() const { return candidate_; }

 private:
  static constexpr std::size_t kCacheLine = 64;
  const TrieNode* node_ = nullptr;
  TrieLeaf* leaf_ = nullptr;
  const void* candidate_ = nullptr;
  std::uint64_t hash_ = 0;
  const void* first_ = nullptr;  // what the next step reads
  const void* second_ = nullptr;
  int bit_ = 63;
};

inline constexpr std::size_t kApproachesMax = 32;

// Advances up to kApproachesMax searches in turn, until all are done.
inline void take_steps(std::span<TrieApproach> searches) {
  std::array<TrieApproach*, kApproachesMax> under_way;
  std::size_t left = 0;
  for (TrieApproach& search : searches) under_way[left++] = &search;
  while (left > 0) {
    const std::span<TrieApproach*> round(under_way.data(), std::exchange(left, 0));
    for (const TrieApproach* const search : round) search->ask();
    for (TrieApproach* const search : round) {
      if (search->step()) under_way[left++] = search;
    }
  }
}

}  // namespace redraft::store
