#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string_view>
#include <vector>

namespace redraft::search {

struct Term;

// The terms of a dictionary in the order of their bytes. They lie in leaves of up to 128, so a term takes about 20
// bytes here. The class does not own them.
class SortedTerms {
  // A text with its first eight bytes as a number, which decides most comparisons without reading the text.
  struct Key {
    explicit Key(std::string_view whole);
    std::uint64_t start = 0;
    std::string_view text;
  };
  struct Entry {
    std::uint64_t start = 0;
    Term* term = nullptr;

    [[nodiscard]] int compare(const Key& key) const;
  };
  struct Leaf {
    mutable Entry first;                 // a copy, which orders the leaves
    mutable std::vector<Entry> entries;  // never empty

    [[nodiscard]] std::size_t lower_bound(const Key& key, std::size_t from = 0) const;
  };
  struct LeafOrder {
    using is_transparent = void;
    bool operator()(const Leaf& left, const Leaf& right) const;
    bool operator()(const Leaf& left, const Key& right) const { return left.first.compare(right) < 0; }
    bool operator()(const Key& left, const Leaf& right) const { return right.first.compare(left) > 0; }
  };
  using Leaves = std::set<Leaf, LeafOrder>;

 public:
  // Any change of the terms invalidates a position.
  class Position {
   public:
    Term* operator*() const { return leaf_->entries[index_].term; }
    // Loads a later term into the cache, for a walk that reads them all.
    void prefetch() const;
    Position& operator++() {
      if (++index_ == leaf_->entries.size()) *this = {std::next(leaf_), 0};
      return *this;
    }
    bool operator==(const Position&) const = default;

   private:
    friend SortedTerms;
    Position(Leaves::const_iterator leaf, std::size_t index) : leaf_(leaf), index_(index) {}

    Leaves::const_iterator leaf_;
    std::size_t index_;
  };

  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] Position begin() const { return {leaves_.begin(), 0}; }
  [[nodiscard]] Position end() const { return {leaves_.end(), 0}; }
  [[nodiscard]] Position lower_bound(std::string_view text) const;
  [[nodiscard]] Position upper_bound(std::string_view text) const;
  // As `lower_bound`, but not before `from`. It is faster if the result is near.
  [[nodiscard]] Position seek(Position from, std::string_view text) const;

  // Requires a text that no other term has.
  void insert(Term& term);
  void erase(const Term& term);

 private:
  static constexpr std::size_t kLeafTerms = 128;

  // Returns the leaf in which the key belongs. Requires that there is one.
  [[nodiscard]] Leaves::const_iterator leaf_of(const Key& key) const;

  Leaves leaves_;
  std::size_t size_ = 0;
};

}  // namespace redraft::search
