#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "server/replica/shards/lock_ages.h"
#include "server/replica/shards/shard_map.h"
#include "server/replica/state/shards/shard_report.h"

namespace redraft::replica {

// Keeps the latest report of every shard. Leaders send their own with the map's heartbeats, and pass all of them on to
// their followers. A shard whose reports stop is suspected, and later counts as down.
class ShardReports {
 public:
  // All arguments must outlive this object.
  ShardReports(Host& host, const ShardMap& map, Group& group, const Time& now)
      : host_(host), map_(map), group_(group), now_(now) {}

  // Notes the locks and the shards that have appeared, disappeared or fallen silent. Call it once a second, in any
  // role.
  void sample();
  void set_placement(std::string machine, bool wants_transfer);

  // Returns this shard's report, from this node's applied state.
  [[nodiscard]] ShardReport own() const;
  // Returns a report for this shard and for each other shard of the map.
  [[nodiscard]] std::map<ShardId, AgedShardReport> all() const;
  [[nodiscard]] ShardHealth health(ShardId shard) const;

  void receive(ShardId shard, ShardReport report) { heard_[shard] = {std::move(report), now_.monotonic_us}; }
  // Notes whether a shard has answered a node that gets no reports, and asks one shard each second instead.
  void note_answer(ShardId shard, bool answered);
  [[nodiscard]] std::string encode_all() const;
  // Adopts the result of `encode_all` on this shard's leader, unless it is malformed.
  void receive_all(std::string_view bytes);
  // These two pass on the reports' HTTP ports in the same way, before the reports. The result is empty if there is
  // none.
  [[nodiscard]] std::string encode_http_ports() const;
  void receive_http_ports(std::string_view bytes);

 private:
  struct Heard {
    ShardReport report;
    std::uint64_t at_us = 0;           // when this node received it
    std::uint64_t earlier_age_ms = 0;  // its age at that time
  };
  struct Silence {
    std::uint64_t ms = 0;  // counts only the time in which this node could have heard from the shard
    bool is_logged = false;
  };

  [[nodiscard]] AgedShardReport aged(ShardId shard) const;
  [[nodiscard]] bool gets_reports() const;
  void follow_silences();

  Host& host_;
  const ShardMap& map_;
  Group& group_;
  const Time& now_;
  std::map<ShardId, Heard> heard_;
  std::map<ShardId, std::uint16_t> http_ports_;  // for the next call of `receive_all`
  std::map<ShardId, Silence> silences_;
  LockAges lock_ages_;
  std::string machine_;
  bool wants_transfer_ = false;
};

}  // namespace redraft::replica
