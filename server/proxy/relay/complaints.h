#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "server/proxy/routing/shard_directory.h"

namespace redraft::proxy {

// The leaders that a standalone proxy asks to hand over, because they are slow on every route. The proxy complains in
// only one term of a shard, until it has had no cause for a while. So it cannot keep the leadership moving.
class Complaints {
 public:
  // Call it in each tick, for each shard. `delay_us` is 0 if there is no cause.
  void update(ShardId shard, std::uint64_t term, const std::string& leader, std::uint64_t delay_us,
              std::uint64_t now_ms) {
    constexpr std::uint64_t kQuietMin_ms = 30'000;
    Complaint& last = by_shard_[shard];
    if (delay_us != 0) {
      if (now_ms >= last.binds_until_ms) last = {leader, term};
      last.binds_until_ms = now_ms + kQuietMin_ms;
    }
    last.delay_us = term == last.term ? delay_us : 0;
  }

  // Returns the delay to report to the node at that address, or 0.
  [[nodiscard]] std::uint64_t about(const std::string& address) const {
    for (const auto& [shard, complaint] : by_shard_) {
      if (complaint.leader == address && complaint.delay_us != 0) return complaint.delay_us;
    }
    return 0;
  }

 private:
  struct Complaint {
    std::string leader;
    std::uint64_t term = 0;
    std::uint64_t delay_us = 0;
    std::uint64_t binds_until_ms = 0;  // until then, no other term gets a complaint
  };

  std::map<ShardId, Complaint> by_shard_;
};

}  // namespace redraft::proxy
