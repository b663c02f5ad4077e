#pragma once

#include <array>
#include <cstddef>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/search/index/document.h"

namespace redraft::search {

// A hit's place in a result. It sorts by a number or by a text, and the other one stays at its default.
struct Rank {
  bool is_missing = false;  // comes last in both directions
  double number = 0;        // never NaN
  std::string_view text = {};
  std::string_view key = {};  // breaks ties, always in ascending order
};

struct RankOrder {
  bool descending = false;
  bool operator()(const Rank& left, const Rank& right) const {
    if (left.is_missing != right.is_missing) return right.is_missing;
    if (left.number != right.number) return (left.number < right.number) != descending;
    if (const int order = left.text.compare(right.text); order != 0) return (order < 0) != descending;
    return left.key < right.key;
  }
};

// Keeps the best hits of a scan while hits come and go: first those before the page, then the page, and then spare hits
// that move up when others are removed. It discards the rest. The owner prepares each hit that enters the page.
class BestHits {
 public:
  struct Entry {
    Rank rank;  // its views point into `bytes`
    std::string bytes;
    DocumentId id = 0;
    double score = 0;
    std::vector<double> distances;
    std::string row;  // for the owner; it is cleared when the entry leaves the page
    std::size_t tier = 0;
  };

  // With a `count` of 0, no hit may be added.
  BestHits(RankOrder order, std::size_t offset, std::size_t count, std::size_t spare);

  // Returns false if a hit of this rank would be discarded.
  [[nodiscard]] bool admits(const Rank& rank) const { return !cutoff_ || order_(rank, cutoff_->mapped().rank); }
  // Returns the number of the best hit that was discarded, or infinity.
  [[nodiscard]] double cutoff_number() const {
    return cutoff_ ? cutoff_->mapped().rank.number : std::numeric_limits<double>::infinity();
  }
  // Returns the number of the page's last hit, or infinity while the page is not full.
  [[nodiscard]] double last_number() const {
    const bool is_full = !tiers_[kPage].empty() && tiers_[kPage].size() == capacities_[kPage];
    return is_full ? (*tiers_[kPage].rbegin())->rank.number : std::numeric_limits<double>::infinity();
  }
  [[nodiscard]] bool contains(DocumentId id) const { return entries_.contains(id); }
  // Requires `admits` and a key that has no entry.
  void add(const Rank& rank, DocumentId id, double score, std::vector<double> distances);
  // Accepts any id.
  void remove(DocumentId id);

  // Returns true if so many hits were removed that discarded ones belong on the page. The owner must then scan again.
  [[nodiscard]] bool has_run_short() const;
  // Forgets that hits were discarded, and keeps more spare hits from now on.
  void widen();

  // Returns an entry of the page that the owner has not prepared yet. Returns null if there is none, or if `steps` is 0
  // and fewer are left than when the previous slice ended. Each slice thus gains on the writes.
  [[nodiscard]] Entry* take_unprepared(std::size_t steps);
  [[nodiscard]] bool is_prepared() const { return unprepared_.empty(); }
  // Returns the prepared hits that have left the page since the last call.
  [[nodiscard]] std::vector<DocumentId> take_withdrawn();

  [[nodiscard]] std::size_t skipped_count() const { return tiers_[kSkipped].size(); }
  // Returns the size of the texts that the entries hold, counting rows that were set with `set_row`.
  [[nodiscard]] std::size_t text_bytes() const { return text_bytes_; }
  void set_row(Entry& entry, std::string row);

  // Calls visit(entry, is_on_page) for the entries in order and frees them, until `visit` returns false. Returns true
  // if it has visited all of them. Only this function and the destructor may follow.
  template <class Visit>
  bool drain(Visit visit) {
    for (std::size_t tier = 0; tier < tiers_.size(); ++tier) {
      while (!tiers_[tier].empty()) {
        const Entry* entry = tiers_[tier].extract(tiers_[tier].begin()).value();
        const bool continues = visit(*entry, tier == kPage);
        entries_.erase(DocumentId{entry->id});
        if (!continues) return entries_.empty();
      }
    }
    return true;
  }

 private:
  static constexpr std::size_t kSkipped = 0;
  static constexpr std::size_t kPage = 1;
  static constexpr std::size_t kSpare = 2;
  struct EntryOrder {
    RankOrder order;
    bool operator()(const Entry* left, const Entry* right) const { return order(left->rank, right->rank); }
  };
  using Tier = std::set<Entry*, EntryOrder>;
  using Entries = std::map<DocumentId, Entry>;

  void enter(Entry& entry, std::size_t tier);
  void leave(Entry& entry);

  RankOrder order_;
  std::array<std::size_t, 3> capacities_;
  std::array<Tier, 3> tiers_;
  Entries entries_;
  std::optional<Entries::node_type> cutoff_;  // every entry is better than this hit, and no discarded hit is
  std::set<DocumentId> unprepared_;
  std::size_t backlog_ = std::numeric_limits<std::size_t>::max();  // unprepared hits when the previous slice ended
  std::vector<DocumentId> withdrawn_;
  std::size_t text_bytes_ = 0;
};

}  // namespace redraft::search
