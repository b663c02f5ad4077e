#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "server/search/index/document.h"

namespace redraft::search {

// An inclusive range of the keys of a NumberTree.
struct KeyRange {
  std::uint64_t first = 0;
  std::uint64_t last = 0;
};

// Returns a key that sorts as the number does. Requires a number other than NaN.
[[nodiscard]] std::uint64_t number_key(double number);

// An ordered set of (key, document) pairs, for the numbers or the points of one field. The pairs lie in sorted leaves
// of bounded size, so a change takes O(log n).
class NumberTree {
 public:
  struct Entry {
    std::uint64_t key = 0;
    DocumentId id = 0;
    friend bool operator==(const Entry&, const Entry&) = default;
    friend bool operator<(const Entry& left, const Entry& right) {
      return left.key != right.key ? left.key < right.key : left.id < right.id;
    }
  };

  // A document may repeat a value, so both functions accept an entry for which there is nothing to do.
  void insert(Entry entry);
  void erase(Entry entry);

  // Appends up to one leaf of the ids from `from` on whose keys are at most `last_key`. Returns where to continue.
  [[nodiscard]] std::optional<Entry> read(Entry from, std::uint64_t last_key, std::vector<DocumentId>& ids) const;
  // Counts the entries in a range, and stops early once the count exceeds `count_max`.
  [[nodiscard]] std::size_t count(KeyRange range, std::size_t count_max) const;

  [[nodiscard]] std::size_t memory() const { return leaves_.size() * (kLeafEntries * sizeof(Entry) + 80); }
  // Frees up to `steps` leaves, and returns true when none is left. Only this function may be called afterwards.
  [[nodiscard]] bool free_some(std::size_t& steps);

 private:
  static constexpr std::size_t kLeafEntries = 128;
  using Leaf = std::vector<Entry>;

  // Each leaf is listed under the lower bound of its entries. The first bound is Entry{}.
  std::map<Entry, Leaf> leaves_;
};

}  // namespace redraft::search
