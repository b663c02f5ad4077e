#include "server/search/aggregate/first_rows.h"

#include <iterator>
#include <utility>

namespace redraft::search::aggregate {

std::size_t FirstRows::bytes_of(Rows::const_iterator entry) {
  constexpr std::size_t kNodeBytes = 160;  // in both maps
  return kNodeBytes + entry->first.size() + entry->second.row.size();
}

void FirstRows::add(DocumentId id, std::string sort_key, std::string row) {
  const auto [entry, is_new] = rows_.emplace(std::move(sort_key), Entry{id, std::move(row)});
  ensure(is_new && by_id_.emplace(id, entry).second, "a matcher adds a key again only after it has removed it");
  held_ += bytes_of(entry);
  budget_.hold(bytes_of(entry));
  budget_.charge(8);
  if (rows_.size() <= needed_ + spare_) return;
  const auto last = std::prev(rows_.end());
  discarded_ = last->first;
  remove(last->second.id);
}

void FirstRows::remove(DocumentId id) {
  const auto found = by_id_.find(id);
  if (found == by_id_.end()) return;
  held_ -= bytes_of(found->second);
  budget_.release(bytes_of(found->second));
  rows_.erase(found->second);
  by_id_.erase(found);
}

void FirstRows::write(PartialWriter& writer) const {
  auto entry = rows_.begin();
  for (std::size_t i = 0; i < needed_ && entry != rows_.end(); ++i, ++entry) {
    writer.add(entry->second.id, entry->first, entry->second.row);
  }
}

}  // namespace redraft::search::aggregate
