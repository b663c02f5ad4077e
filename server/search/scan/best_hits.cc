#include "server/search/scan/best_hits.h"

#include <utility>

#include "base/check.h"

namespace redraft::search {

BestHits::BestHits(RankOrder order, std::size_t offset, std::size_t count, std::size_t spare)
    : order_(order),
      capacities_{offset, count, spare},
      tiers_{Tier(EntryOrder{order}), Tier(EntryOrder{order}), Tier(EntryOrder{order})} {}

void BestHits::enter(Entry& entry, std::size_t tier) {
  entry.tier = tier;
  const bool is_new = tiers_[tier].insert(&entry).second;
  ensure(is_new, "a key's earlier hit is removed before its next hit is added");
  if (tier == kPage) unprepared_.insert(entry.id);
}

void BestHits::leave(Entry& entry) {
  tiers_[entry.tier].erase(&entry);
  if (entry.tier != kPage || unprepared_.erase(entry.id) > 0) return;
  withdrawn_.push_back(entry.id);
  text_bytes_ -= entry.row.size();
  std::string().swap(entry.row);
}

void BestHits::add(const Rank& rank, DocumentId id, double score, std::vector<double> distances) {
  Entry* entry = &entries_.try_emplace(entries_.end(), id)->second;
  const std::string_view bytes = entry->bytes.append(rank.text).append(rank.key);
  entry->rank = {rank.is_missing, rank.number, bytes.substr(0, rank.text.size()), bytes.substr(rank.text.size())};
  entry->id = id;
  entry->score = score;
  entry->distances = std::move(distances);
  text_bytes_ += bytes.size();
  // A full tier passes the worse of the entry and its own last one to the next tier.
  for (std::size_t tier = 0; tier < tiers_.size(); ++tier) {
    if (tiers_[tier].size() < capacities_[tier]) return enter(*entry, tier);
    if (tiers_[tier].empty() || !order_(entry->rank, (*tiers_[tier].rbegin())->rank)) continue;
    Entry* last = *tiers_[tier].rbegin();
    leave(*last);
    enter(*std::exchange(entry, last), tier);
  }
  text_bytes_ -= entry->bytes.size();
  cutoff_ = entries_.extract(entry->id);
}

void BestHits::remove(DocumentId id) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;
  leave(found->second);
  for (std::size_t tier = found->second.tier; tier < kSpare; ++tier) {
    if (tiers_[tier + 1].empty()) break;
    Entry& first = **tiers_[tier + 1].begin();
    leave(first);
    enter(first, tier);
  }
  text_bytes_ -= found->second.bytes.size();
  entries_.erase(found);
}

bool BestHits::has_run_short() const {
  return cutoff_ && tiers_[kPage].size() < capacities_[kPage];
}

void BestHits::widen() {
  cutoff_.reset();
  capacities_[kSpare] = 8 * (capacities_[kSpare] + 1);
}

BestHits::Entry* BestHits::take_unprepared(std::size_t steps) {
  if (unprepared_.empty() || (steps == 0 && unprepared_.size() < backlog_)) {
    backlog_ = unprepared_.empty() ? std::numeric_limits<std::size_t>::max() : unprepared_.size();
    return nullptr;
  }
  return &entries_.at(unprepared_.extract(unprepared_.begin()).value());
}

std::vector<DocumentId> BestHits::take_withdrawn() {
  return std::exchange(withdrawn_, {});
}

void BestHits::set_row(Entry& entry, std::string row) {
  text_bytes_ += row.size();
  entry.row = std::move(row);
}

}  // namespace redraft::search
