#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

#include "server/store/slot_table.h"

namespace redraft::replica {

// A shard's figures for monitoring and for spreading leaders. Reports are never logged.
struct ShardReport {
  static constexpr std::size_t kMachineMax = 255;

  std::uint64_t keys = 0;
  std::uint64_t data_bytes = 0;
  std::uint64_t locks = 0;  // those for which clients wait
  std::uint64_t oldest_lock_ms = 0;
  store::ShardId oldest_lock_coordinator = store::kNoShard;
  std::map<store::ShardId, std::uint32_t> moves = {};  // by target: the slots that running jobs still have to move
  bool last_job_failed = false;
  std::string machine = {};     // of the leader
  bool wants_transfer = false;  // the leader has a follower on a machine that leads fewer shards
  // The leader's HTTP port, or 0. It travels apart from `fields`, whose layout release 0.3.0 has fixed.
  std::uint16_t http_port = 0;

  void fields(auto& codec) {
    codec(keys, data_bytes, locks, oldest_lock_ms, oldest_lock_coordinator, moves, last_job_failed, machine,
          wants_transfer);
  }
  [[nodiscard]] bool well_formed() const {
    const auto is_slot_count = [](const auto& move) { return move.second <= store::kSlotCount; };
    return machine.size() <= kMachineMax && std::ranges::all_of(moves, is_slot_count);
  }
};

// A shard's health, judged by how long its leaders have been silent. The last two are PFAIL and FAIL in Redis Cluster.
enum class ShardHealth : std::uint8_t { kUp, kSuspected, kDown };

struct AgedShardReport {
  ShardReport report = {};
  std::uint64_t age_ms = 0;  // since the shard's leader was last heard from

  void fields(auto& codec) { codec(age_ms, report); }
};

}  // namespace redraft::replica
