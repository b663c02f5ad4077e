#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "server/store/codec.h"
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

  void encode(store::Encoder& to) const;
  [[nodiscard]] static ShardReport decode(store::Decoder& from);
};

struct AgedShardReport {
  ShardReport report = {};
  std::uint64_t age_ms = 0;  // since the shard's leader was last heard from
};

}  // namespace redraft::replica
