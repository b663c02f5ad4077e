#include "tests/sim/shards/atomicity.h"

#include <string>
#include <utility>

namespace redraft::sim::shards {

void AtomicityCheck::logged(store::ShardId shard, const replica::ShardStep& step) {
  if (step.type == replica::ShardStep::Type::kUnlock) unlocked_.insert({step.id, shard, step.index});
}

Verdict AtomicityCheck::applied(const store::ShardState& state) {
  std::set<LockName> now;
  for (const auto& [id, lock] : state.locks.all()) now.insert({id, state.self, lock.index});
  std::set<LockName>& held = held_[state.self];
  for (const LockName& lock : std::exchange(held, std::move(now))) {
    if (held.contains(lock) || unlocked_.contains(lock)) continue;
    aborted_.insert(lock);
    if (Verdict broken = check(lock)) return broken;
  }
  for (const auto& [id, decision] : state.decisions) {
    for (const auto& [shard, part] : decision.parts) {
      const LockName lock{id, shard, part.lock_index};
      committed_.insert(lock);
      if (Verdict broken = check(lock)) return broken;
    }
  }
  return std::nullopt;
}

void AtomicityCheck::recovered(const store::ShardState& copy) {
  std::erase_if(committed_, [&copy](const LockName& lock) {
    return lock.attempt.shard == copy.self && !copy.decisions.contains(lock.attempt);
  });
}

Verdict AtomicityCheck::check(const LockName& lock) const {
  if (!committed_.contains(lock) || !aborted_.contains(lock)) return std::nullopt;
  return "shard " + std::to_string(lock.attempt.shard) + " has committed attempt " +
         std::to_string(lock.attempt.number) + " of term " + std::to_string(lock.attempt.term) + ", and shard " +
         std::to_string(lock.shard) + " has aborted its lock of entry " + std::to_string(lock.index);
}

}  // namespace redraft::sim::shards
