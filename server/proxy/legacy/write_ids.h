#pragma once

#include <cstddef>
#include <cstdint>

#include "server/proxy/legacy/id_resends.h"
#include "server/proxy/routing/request_groups.h"
#include "server/proxy/routing/shard_directory.h"

namespace redraft::proxy {

// Takes the place of sessions while a shard lacks kProxySessions. It gives the writes of one client idempotency
// keys (CLIENT ONCE), so that a write that was in flight when its leader crashed is resent instead of failing with
// INDOUBT (docs/internals/decisions/0027-proxy-and-shards.md). The client never sees an id, nor an error about one.
class WriteIds {
 public:
  struct Position {
    std::size_t in_flight = 0;  // the groups that are sent and unanswered
    bool pipelined = false;     // the client has other unanswered requests
    bool is_batch = false;      // the group is a PipelineBatch
  };

  // `secret` is random, so that no other client can use an id first or read its reply. `wall_offset_ms` is the
  // difference between this machine's wall clock and the monotonic time.
  WriteIds(std::uint64_t secret, std::uint64_t wall_offset_ms) : secret_(secret), wall_offset_ms_(wall_offset_ms) {}

  // Gives `group` an id if it needs one. Call this whenever a group is sent. `leader` belongs to its connection.
  void sending(RequestGroup& group, const Position& position, const ShardDirectory& routes, const IdResends& leader,
               std::uint64_t now_ms);
  // Returns true if nothing may be sent until the last group is answered. That group is a script, which stores no id if
  // it only reads. If it were resent, it would see the effect of a write after it.
  [[nodiscard]] bool holds_next_group() const { return last_is_lone_script_; }
  // Call this when a group with an id has all its replies. If the leader has refused the id, the last reply is
  // replaced. Returns true if the group is then to be sent again, with a new id.
  [[nodiscard]] bool answered(RequestGroup& group, const IdResends& leader, std::uint64_t now_ms);
  // Call this when the group will not be sent again. An error that means "it did not run" becomes INDOUBT if an earlier
  // attempt may have run.
  static void conclude(RequestGroup& group);

 private:
  [[nodiscard]] bool needs_id(const RequestGroup& group, const Position& position) const;
  void assign(RequestGroup& group, bool pipelined, std::uint64_t leader_time_ms, std::uint64_t now_ms);

  std::uint64_t secret_;
  std::uint64_t wall_offset_ms_;
  std::uint64_t count_ = 0;
  bool clock_is_wrong_ = false;  // a leader's clock has been set since its handshake
  bool may_be_blocked_ = false;  // a blocking command was sent since the last time that nothing was in flight
  const RequestGroup* last_sent_ = nullptr;
  bool last_is_lone_script_ = false;
};

}  // namespace redraft::proxy
