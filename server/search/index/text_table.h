#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

namespace redraft::search {

[[nodiscard]] std::uint32_t hash_text(std::uint64_t seed, std::string_view text);

// A chained hash table of items that it does not own. It grows and shrinks by one bucket at a time (linear hashing), so
// it never pauses, and a lookup needs fewer memory accesses than one in store::HashTrie. An item has the members
// `next_in_table` and `hash`, and `kText` returns its text.
template <class Item, std::string_view (Item::*kText)() const>
class TextTable {
 public:
  TextTable() : segments_(1, Segment(1)) {}

  [[nodiscard]] bool empty() const { return size_ == 0; }

  [[nodiscard]] Item* find(std::uint32_t hash, std::string_view text) const {
    const std::size_t bucket = bucket_of(hash);
    Item* item = segments_[bucket / kSegmentBuckets][bucket % kSegmentBuckets];
    while (item != nullptr && (item->hash != hash || (item->*kText)() != text)) item = item->next_in_table;
    return item;
  }

  // Requires an item whose `hash` is set and whose text is not in the table.
  void insert(Item& item) {
    link(item);
    if (++size_ > buckets_) grow();
  }

  // Requires two items with the same text, of which `old` is in the table.
  void replace(const Item& old, Item& item) {
    item.hash = old.hash;
    item.next_in_table = old.next_in_table;
    link_to(old) = &item;
  }

  void erase(const Item& item) {
    link_to(item) = item.next_in_table;
    --size_;
    while (buckets_ > 2 * size_ + 1) shrink();
  }

 private:
  using Segment = std::vector<Item*>;
  static constexpr std::size_t kSegmentBuckets = 4096;

  [[nodiscard]] std::size_t bucket_of(std::uint32_t hash) const {
    const std::size_t bucket = hash & mask_;
    return bucket < buckets_ ? bucket : bucket & mask_ >> 1;
  }
  Item*& head(std::size_t bucket) { return segments_[bucket / kSegmentBuckets][bucket % kSegmentBuckets]; }
  void link(Item& item) { item.next_in_table = std::exchange(head(bucket_of(item.hash)), &item); }
  Item*& link_to(const Item& item) {
    Item** at = &head(bucket_of(item.hash));
    while (*at != &item) at = &(*at)->next_in_table;
    return *at;
  }
  void relink(Item* chain) {
    while (chain != nullptr) link(*std::exchange(chain, chain->next_in_table));
  }

  void grow() {
    if (segments_.back().size() == kSegmentBuckets) segments_.emplace_back();
    segments_.back().push_back(nullptr);
    mask_ = std::bit_ceil(++buckets_) - 1;
    relink(std::exchange(head((buckets_ - 1) & mask_ >> 1), nullptr));
  }

  void shrink() {
    Item* chain = segments_.back().back();
    segments_.back().pop_back();
    if (segments_.back().empty()) segments_.pop_back();
    mask_ = std::bit_ceil(--buckets_) - 1;
    relink(chain);
  }

  std::vector<Segment> segments_;
  std::size_t buckets_ = 1;
  std::size_t mask_ = 0;
  std::size_t size_ = 0;
};

}  // namespace redraft::search
