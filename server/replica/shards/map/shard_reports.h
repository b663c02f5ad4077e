#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "server/replica/shards/shard_map.h"
#include "server/replica/state/shard_report.h"

namespace redraft::replica {

// Keeps the latest report of every shard. Leaders send their own with the map's heartbeats, and pass all of them on to
// their followers.
class ShardReports {
 public:
  // All arguments must outlive this object.
  ShardReports(const ShardMap& map, Group& group, const Time& now) : map_(map), group_(group), now_(now) {}

  // Notes the locks and the shards that have appeared or disappeared. Call it once a second, in any role.
  void sample();
  void set_placement(std::string machine, bool wants_transfer);

  // Returns this shard's report, from this node's applied state.
  [[nodiscard]] ShardReport own() const;
  // Returns a report for this shard and for each other shard of the map.
  [[nodiscard]] std::map<ShardId, AgedShardReport> all() const;

  void receive(ShardId shard, ShardReport report) { heard_[shard] = {std::move(report), now_.monotonic_us}; }
  [[nodiscard]] std::string encode_all() const;
  // Adopts the result of `encode_all` on this shard's leader, unless it is malformed.
  void receive_all(std::string_view bytes);

 private:
  struct Heard {
    ShardReport report;
    std::uint64_t at_us = 0;           // when this node received it
    std::uint64_t earlier_age_ms = 0;  // its age at that time
  };

  [[nodiscard]] AgedShardReport aged(ShardId shard) const;

  const ShardMap& map_;
  Group& group_;
  const Time& now_;
  std::map<ShardId, Heard> heard_;
  // When this node first saw each lock, by the lock's log index and attempt. Followers keep this too, so that a
  // failover does not reset the ages.
  std::map<std::pair<std::uint64_t, store::AttemptId>, std::uint64_t> locked_since_us_;
  std::string machine_;
  bool wants_transfer_ = false;
};

}  // namespace redraft::replica
