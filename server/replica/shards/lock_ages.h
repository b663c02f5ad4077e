#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "server/store/lock_table.h"

namespace redraft::replica {

// Tells for how long this node has seen the locks of its shard. Followers keep the ages too, so that a failover does
// not reset them. An import has no age while it is copying, because no client waits for it.
class LockAges {
 public:
  // A lock of this age is stuck: it will probably stay until a shard that is down has returned.
  static constexpr std::uint64_t kStuck_us = 1'000'000;

  // Notes the locks that have appeared or ended. An age counts from the first call that has seen the lock.
  void sample(const store::LockTable& locks, std::uint64_t now_us) {
    const auto before = std::exchange(since_us_, {});
    for (const auto& [id, lock] : locks.all()) {
      if (lock.kind == store::Lock::Kind::kImporting) continue;
      const auto known = before.find({lock.index, id});
      since_us_[{lock.index, id}] = known == before.end() ? now_us : known->second;
    }
  }

  [[nodiscard]] std::uint64_t age_us(const store::AttemptId& id, const store::Lock& lock, std::uint64_t now_us) const {
    const auto since = since_us_.find({lock.index, id});
    return since == since_us_.end() ? 0 : now_us - since->second;
  }

 private:
  std::map<std::pair<std::uint64_t, store::AttemptId>, std::uint64_t> since_us_;  // by log index and attempt
};

}  // namespace redraft::replica
