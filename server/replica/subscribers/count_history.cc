#include "server/replica/subscribers/count_history.h"

#include <utility>

namespace redraft::replica {

void CountHistory::set(std::string key, std::uint64_t count) {
  constexpr std::size_t kHistoryBytesMax = std::size_t{1} << 20;
  if (count == 0) {
    counts_.erase(key);
  } else {
    counts_[key] = count;
  }
  changed_bytes_ += changed_.emplace_back(std::move(key)).size();
  while (changed_bytes_ + changed_.size() * sizeof(std::string) > kHistoryBytesMax) {
    changed_bytes_ -= changed_.front().size();
    changed_.pop_front();
    ++oldest_version_;
  }
}

void CountHistory::clear() {
  if (counts_.empty()) return;
  const std::uint64_t next_version = version() + 1;
  *this = {};
  oldest_version_ = next_version;
}

std::string CountHistory::changes_since(std::uint64_t copied, store::Breather& breather) const {
  if (copied == version()) return {};
  store::Encoder to;
  store::Steps steps(breather);
  const bool replaces = copied < oldest_version_ || version() - copied > counts_.size();
  to.flag(replaces);
  if (replaces) {
    for (const auto& [key, count] : counts_) {
      steps.step(key.size());
      to(key, count);
    }
    return to.take();
  }
  for (std::size_t i = copied - oldest_version_; i < changed_.size(); ++i, steps.step()) {
    const auto found = counts_.find(changed_[i]);
    to(changed_[i], found == counts_.end() ? 0 : found->second);
  }
  return to.take();
}

}  // namespace redraft::replica
