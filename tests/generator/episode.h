#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "tests/generator/choices.h"
#include "tests/generator/redis_mirror.h"
#include "tests/generator/workload.h"

namespace redraft::generator {

struct EpisodeOptions {
  // The episode ends after this many commands, or when a fuzzer's input is used up.
  std::uint64_t commands = 4000;
  // Called with every command before it runs. If `trace` is set, it also gets the replies and the background work.
  Workload::Listener listener = {};
  bool with_modules = true;  // generate the JSON, BF and FT commands, unless `redis` is set
  bool trace = false;
  bool dooms_requests = true;  // some scripts run until they reach a limit, which Redis does not have
  // Called with the reply to every command, including commands inside transactions and scripts.
  std::function<void(const commands::Command&, std::string_view)> on_reply = {};
  // If set, this Redis server receives the replication stream.
  RedisMirror* redis = nullptr;
};

struct EpisodeResult {
  std::uint64_t commands = 0;   // commands inside transactions and scripts count individually
  std::uint64_t snapshots = 0;  // the number of snapshots that were restored and compared
  std::string failure;          // empty if every property held
};

// Runs generated commands against the production state machine, starting with an empty store, and checks that
//  - every store invariant holds after every command, and every command writes exactly one reply;
//  - a node with background work (active expiry, lazy free, snapshot iteration) and one without give the same replies
//    and have the same digest;
//  - a snapshot plus the rest of the log gives the same digest, and the same replies from then on;
//  - replaying the whole log gives the same digest;
//  - deleting everything frees all memory;
//  - the replication stream rebuilds the same data in Redis.
[[nodiscard]] EpisodeResult run_episode(Choices& choices, const EpisodeOptions& options);

}  // namespace redraft::generator
