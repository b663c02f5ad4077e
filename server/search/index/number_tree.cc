#include "server/search/index/number_tree.h"

#include <algorithm>
#include <bit>
#include <iterator>

namespace redraft::search {

std::uint64_t number_key(double number) {
  const auto bits = std::bit_cast<std::uint64_t>(number == 0 ? 0.0 : number);  // -0 equals 0
  return bits >> 63 != 0 ? ~bits : bits | std::uint64_t{1} << 63;
}

void NumberTree::insert(Entry entry) {
  if (leaves_.empty()) leaves_[Entry{}].reserve(kLeafEntries);
  auto leaf = std::prev(leaves_.upper_bound(entry));
  if (leaf->second.size() == kLeafEntries) {
    // Ascending values such as timestamps would leave every leaf half empty after a split in the middle.
    const std::size_t kept = leaf->second.back() < entry ? kLeafEntries * 7 / 8 : kLeafEntries / 2;
    Leaf upper;
    upper.reserve(kLeafEntries);
    upper.assign(leaf->second.begin() + static_cast<std::ptrdiff_t>(kept), leaf->second.end());
    leaf->second.resize(kept);
    const Entry bound = upper.front();
    const auto added = leaves_.emplace_hint(std::next(leaf), bound, std::move(upper));
    if (!(entry < bound)) leaf = added;
  }
  Leaf& entries = leaf->second;
  const auto place = std::lower_bound(entries.begin(), entries.end(), entry);
  if (place == entries.end() || *place != entry) entries.insert(place, entry);
}

void NumberTree::erase(Entry entry) {
  if (leaves_.empty()) return;
  auto leaf = std::prev(leaves_.upper_bound(entry));
  Leaf& entries = leaf->second;
  const auto place = std::lower_bound(entries.begin(), entries.end(), entry);
  if (place == entries.end() || *place != entry) return;
  entries.erase(place);
  if (entries.size() > kLeafEntries / 4) return;
  if (leaves_.size() == 1) {
    if (entries.empty()) leaves_.clear();
    return;
  }
  const auto upper = leaf == leaves_.begin() ? std::next(leaf) : leaf;
  Leaf& lower = std::prev(upper)->second;
  if (!entries.empty() && lower.size() + upper->second.size() > kLeafEntries * 3 / 4) return;
  lower.insert(lower.end(), upper->second.begin(), upper->second.end());
  leaves_.erase(upper);
}

std::optional<NumberTree::Entry> NumberTree::read(Entry from, std::uint64_t last_key,
                                                  std::vector<DocumentId>& ids) const {
  if (leaves_.empty()) return std::nullopt;
  const auto next = leaves_.upper_bound(from);
  const Leaf& entries = std::prev(next)->second;
  for (auto at = std::lower_bound(entries.begin(), entries.end(), from); at != entries.end(); ++at) {
    if (at->key > last_key) return std::nullopt;
    ids.push_back(at->id);
  }
  if (next == leaves_.end() || next->first.key > last_key) return std::nullopt;
  return next->first;
}

std::size_t NumberTree::count(KeyRange range, std::size_t count_max) const {
  if (leaves_.empty() || range.first > range.last) return 0;
  const Entry first{range.first, 0};
  const Entry last{range.last, ~DocumentId{0}};
  std::size_t total = 0;
  for (auto leaf = std::prev(leaves_.upper_bound(first)); leaf != leaves_.end() && total <= count_max; ++leaf) {
    if (last < leaf->first) break;
    const Leaf& entries = leaf->second;
    const auto begin = leaf->first < first ? std::lower_bound(entries.begin(), entries.end(), first) : entries.begin();
    const bool ends_here = !entries.empty() && last < entries.back();
    const auto end = ends_here ? std::lower_bound(begin, entries.end(), last) : entries.end();
    total += static_cast<std::size_t>(end - begin);
  }
  return total;
}

bool NumberTree::free_some(std::size_t& steps) {
  for (; steps > 0 && !leaves_.empty(); --steps) leaves_.erase(leaves_.begin());
  return leaves_.empty();
}

}  // namespace redraft::search
