#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "server/store/shard_state.h"

namespace redraft::tools {

inline constexpr std::uint64_t kNeverLogged = std::numeric_limits<std::uint64_t>::max();

// The dealings of one shard with the others in a stretch of its log. Whatever has happened before the stretch and still
// shows in the state at its start has the index `base`.
struct ShardTrace {
  struct Commit {
    struct Part {
      std::uint64_t lock_index = 0;
      std::uint64_t known_term = 0;  // the participant's term according to the coordinator's map
    };
    std::uint64_t index = 0;
    std::uint64_t done = kNeverLogged;
    std::map<store::ShardId, Part> parts = {};
  };
  struct Lock {
    std::uint64_t ready = kNeverLogged;  // the lock is held, and an import has all its pieces
    std::uint64_t released = kNeverLogged;
    bool ran = false;         // it was released by an Unlock
    std::uint64_t token = 0;  // of that Unlock
  };
  using LockId = std::pair<store::AttemptId, std::uint64_t>;  // with the lock's index
  using SlotEpoch = std::pair<std::uint32_t, std::uint32_t>;
  // The shard has learned of a slot's new owner.
  struct Rumor {
    std::uint64_t index = 0;
    store::ShardId owner = store::kNoShard;
    SlotEpoch slot;
  };
  // The shard has adopted the catalog that the group `home` had at `home_index`.
  struct CatalogCopy {
    std::uint64_t index = 0;
    std::string home;
    std::uint64_t home_index = 0;
  };

  std::string group;  // in hex
  std::uint64_t term_base = 0;
  std::uint64_t base = 0;
  std::uint64_t base_token = 0;
  std::vector<std::uint64_t> clocks;     // the log's clock at `base` and at each later entry
  std::uint64_t joined = kNeverLogged;   // the group has become a shard
  std::uint64_t revived = kNeverLogged;  // the first entry that a restored group has logged itself
  std::map<store::AttemptId, Commit> commits;
  std::map<LockId, Lock> locks;  // for other coordinators
  std::map<SlotEpoch, std::uint64_t> arrivals;
  std::vector<Rumor> rumors;
  std::vector<CatalogCopy> catalogs;
  std::map<store::ShardId, std::uint64_t> met;   // the first description that another shard has given of itself
  std::map<store::ShardId, std::uint64_t> left;  // the removal of a shard has become known

  [[nodiscard]] std::uint64_t last() const { return base + clocks.size() - 1; }
  [[nodiscard]] std::uint64_t clock_at(std::uint64_t index) const { return clocks.at(index - base); }
};

}  // namespace redraft::tools
