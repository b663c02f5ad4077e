#include "server/store/slot_set.h"

#include <algorithm>

namespace redraft::store {

void SlotSet::add(Range range) {
  const auto first =
      std::ranges::partition_point(ranges_, [&](const Range& one) { return one.last + 1 < range.first; });
  auto end = first;
  for (; end != ranges_.end() && end->first <= range.last + 1; ++end) {
    range = {std::min(range.first, end->first), std::max(range.last, end->last)};
  }
  ranges_.insert(ranges_.erase(first, end), range);
}

void SlotSet::add(const SlotSet& other) {
  for (const Range& range : other.ranges_) add(range);
}

void SlotSet::remove(const SlotSet& other) {
  std::vector<Range> kept;
  auto cut = other.ranges_.begin();
  for (Range range : ranges_) {
    while (cut != other.ranges_.end() && cut->last < range.first) ++cut;
    for (auto next = cut; next != other.ranges_.end() && next->first <= range.last; ++next) {
      if (next->first > range.first) kept.push_back({range.first, next->first - 1});
      range.first = next->last + 1;
    }
    if (range.first <= range.last) kept.push_back(range);
  }
  ranges_ = std::move(kept);
}

bool SlotSet::contains(std::uint32_t slot) const {
  const auto range = std::ranges::lower_bound(ranges_, slot, {}, &Range::last);
  return range != ranges_.end() && range->first <= slot;
}

bool SlotSet::intersects(const SlotSet& other) const {
  return std::ranges::any_of(other.ranges_, [this](const Range& theirs) {
    const auto range = std::ranges::lower_bound(ranges_, theirs.first, {}, &Range::last);
    return range != ranges_.end() && range->first <= theirs.last;
  });
}

std::uint32_t SlotSet::count() const {
  std::uint32_t count = 0;
  for (const Range& range : ranges_) count += range.last - range.first + 1;
  return count;
}

std::vector<std::uint32_t> SlotSet::slots() const {
  std::vector<std::uint32_t> slots;
  for (const Range& range : ranges_) {
    for (std::uint32_t slot = range.first; slot <= range.last; ++slot) slots.push_back(slot);
  }
  return slots;
}

std::string SlotSet::text() const {
  std::string text;
  for (const Range& range : ranges_) {
    if (!text.empty()) text += ' ';
    text += std::to_string(range.first) + "-" + std::to_string(range.last);
  }
  return text;
}

void SlotSet::encode(Encoder& to) const {
  to(ranges_);
}

void SlotSet::decode(Decoder& from) {
  for (const Range& range : from.read<std::vector<Range>>()) add(range);
}

}  // namespace redraft::store
