#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "server/store/script_inputs.h"

namespace redraft::replica {

// Subscriber counts with their recent changes, so that a copy in the Raft log or at another shard can follow them.
class CountHistory {
 public:
  void set(std::string key, std::uint64_t count);
  void clear();
  [[nodiscard]] const store::SubscriberCounts& counts() const { return counts_; }

  // The version grows with each change, and is never 0.
  [[nodiscard]] std::uint64_t version() const { return oldest_version_ + changed_.size(); }
  // Encodes what a copy of that version lacks, for store::read_count_changes. A copy of version 0 gets all counts.
  [[nodiscard]] std::string changes_since(std::uint64_t copied, store::Breather& breather) const;

 private:
  store::SubscriberCounts counts_;
  std::deque<std::string> changed_;  // the keys that have changed after `oldest_version_`
  std::size_t changed_bytes_ = 0;
  std::uint64_t oldest_version_ = 1;
};

}  // namespace redraft::replica
