#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/commands/memory/memory_budget.h"
#include "server/store/store.h"

namespace redraft::replica {

// Which keys go when the data set is past maxmemory (redis.io/docs/reference/eviction). The leader chooses by its own
// access clocks and logs the choice; a choice is no more than a proposal to delete keys as they were at some index, so
// apply on every node leaves alone what was written meanwhile. Node-local; not thread-safe.
class Eviction {
 public:
  // The cluster's settings maxmemory and maxmemory-policy, and this node's maxmemory-samples.
  void adopt(const store::Store& store, std::uint32_t samples);

  [[nodiscard]] const commands::MemoryLimit& limit() const { return limit_; }
  [[nodiscard]] bool limits() const { return limit_.bytes != 0; }
  // The policy is not noeviction.
  [[nodiscard]] bool evicts() const { return by_ != By::kNothing; }
  // A cache whose maxmemory is too high for the machines evicts at this size.
  void stay_below(std::uint64_t bytes) { evicted_from_ = evicts() ? bytes : ~std::uint64_t{0}; }
  // The data set and `wanted` more bytes are past the limit, even without what is on its way out.
  [[nodiscard]] bool over(const store::Store& store, std::uint64_t wanted = 0) const {
    return limits() && store.used_memory() + wanted > std::min(limit_.bytes, evicted_from_) + leaving_bytes_;
  }
  // An estimate of the memory of the keys that the policy may evict.
  [[nodiscard]] std::uint64_t evictable_bytes(const store::Store& store) const;
  // Some choice is in the log and not applied yet.
  [[nodiscard]] bool under_way() const { return leaving_bytes_ != 0; }

  // The arguments of the next kEvict entry (see commands/evict.h), or none when the policy lets nothing go.
  [[nodiscard]] std::vector<std::string> choose(const store::Store& store, std::uint64_t index, std::uint64_t wanted);
  // An entry that this leader chose was applied.
  void applied(std::uint64_t bytes);
  // Leadership changed: what was chosen before may or may not come.
  void forget();

 private:
  enum class By : std::uint8_t { kNothing, kLru, kLfu, kTtl, kRandom };
  struct Victim {
    std::uint32_t db = 0;
    std::string key;
    std::uint64_t bytes = 0;
    std::uint64_t score = 0;  // the higher, the sooner it goes
  };
  [[nodiscard]] std::optional<Victim> next_victim(const store::Store& store);
  void add_candidate(Victim victim);
  [[nodiscard]] std::uint64_t score(const store::Store& store, const store::Key& key);
  [[nodiscard]] std::uint64_t draw();
  [[nodiscard]] std::uint64_t next_place(const store::Store& store);

  commands::MemoryLimit limit_;
  std::uint64_t evicted_from_ = ~std::uint64_t{0};
  By by_ = By::kNothing;
  bool with_deadline_ = false;
  std::uint32_t samples_ = 5;
  std::uint64_t dice_ = 0x2545f4914f6cdd1du;
  std::vector<std::uint64_t> places_;  // random numbers for the next samples, whose keys are already prefetched
  // The best of what was sampled lately, the best last (redis/redis:src/evict.c, evictionPoolPopulate): a few samples
  // at a time then come close to what looking at every key would choose.
  std::vector<Victim> pool_;
  // Chosen and not applied.
  std::uint64_t leaving_bytes_ = 0;
  using Keys = std::set<std::pair<std::uint32_t, std::string>>;
  struct Chosen {
    Keys::iterator key;
    std::uint64_t bytes = 0;
  };
  Keys leaving_;
  std::deque<Chosen> chosen_;  // the same keys, in the order of the log
};

}  // namespace redraft::replica
