#include "server/search/index/sorted_terms.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "server/search/index/dictionary.h"

namespace redraft::search {

SortedTerms::Key::Key(std::string_view whole) : text(whole) {
  for (std::size_t i = 0; i < std::min(text.size(), sizeof(start)); ++i) {
    start |= std::uint64_t{static_cast<std::uint8_t>(text[i])} << (56 - 8 * i);
  }
}

int SortedTerms::Entry::compare(const Key& key) const {
  return start == key.start ? term->text().compare(key.text) : start < key.start ? -1 : 1;
}

std::size_t SortedTerms::Leaf::lower_bound(const Key& key, std::size_t from) const {
  const auto found = std::partition_point(entries.begin() + static_cast<std::ptrdiff_t>(from), entries.end(),
                                          [&key](const Entry& entry) { return entry.compare(key) < 0; });
  return static_cast<std::size_t>(found - entries.begin());
}

bool SortedTerms::LeafOrder::operator()(const Leaf& left, const Leaf& right) const {
  return left.first.term->text() < right.first.term->text();
}

void SortedTerms::Position::prefetch() const {
  const Term* const later = leaf_->entries[std::min(index_ + 8, leaf_->entries.size() - 1)].term;
  __builtin_prefetch(&later->size);
  __builtin_prefetch(later + 1);
}

SortedTerms::Leaves::const_iterator SortedTerms::leaf_of(const Key& key) const {
  const auto after = leaves_.upper_bound(key);
  return after == leaves_.begin() ? after : std::prev(after);
}

SortedTerms::Position SortedTerms::lower_bound(std::string_view text) const {
  if (empty()) return end();
  const Key key(text);
  const auto leaf = leaf_of(key);
  const std::size_t index = leaf->lower_bound(key);
  return index < leaf->entries.size() ? Position(leaf, index) : Position(std::next(leaf), 0);
}

SortedTerms::Position SortedTerms::upper_bound(std::string_view text) const {
  Position position = lower_bound(text);
  return position != end() && (*position)->text() == text ? ++position : position;
}

SortedTerms::Position SortedTerms::seek(Position from, std::string_view text) const {
  if (from == end()) return from;
  const Key key(text);
  if (from.leaf_->entries.back().compare(key) < 0) return lower_bound(text);
  return {from.leaf_, from.leaf_->lower_bound(key, from.index_)};
}

void SortedTerms::insert(Term& term) {
  const Key key(term.text());
  const Entry entry{key.start, &term};
  if (size_++ == 0) {
    leaves_.insert({entry, {entry}});
    return;
  }
  const auto leaf = leaf_of(key);
  std::vector<Entry>& entries = leaf->entries;
  const std::size_t index = leaf->lower_bound(key);
  if (entries.size() == entries.capacity()) entries.reserve(std::min(kLeafTerms, entries.size() + 16));
  entries.insert(entries.begin() + static_cast<std::ptrdiff_t>(index), entry);
  leaf->first = entries[0];
  if (entries.size() < kLeafTerms) return;
  // Ascending tags such as serial numbers would leave every leaf half empty after a split in the middle.
  const std::size_t kept = index + 1 == kLeafTerms ? kLeafTerms * 7 / 8 : kLeafTerms / 2;
  Leaf upper{entries[kept], {entries.begin() + static_cast<std::ptrdiff_t>(kept), entries.end()}};
  entries.resize(kept);
  entries.shrink_to_fit();
  leaves_.insert(std::next(leaf), std::move(upper));
}

void SortedTerms::erase(const Term& term) {
  --size_;
  const Key key(term.text());
  const auto leaf = leaf_of(key);
  std::vector<Entry>& entries = leaf->entries;
  entries.erase(entries.begin() + static_cast<std::ptrdiff_t>(leaf->lower_bound(key)));
  if (entries.empty()) {
    leaves_.erase(leaf);
    return;
  }
  leaf->first = entries[0];
  if (entries.capacity() > 16 + 4 * entries.size()) entries.shrink_to_fit();
}

}  // namespace redraft::search
