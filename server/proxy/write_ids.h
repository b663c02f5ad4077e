#pragma once

#include <cstdint>

#include "server/proxy/proxied_connection.h"
#include "server/proxy/request_groups.h"

namespace redraft::proxy {

// Takes the place of sessions while a shard is below feature level 4. It gives the writes of one client idempotency
// keys (CLIENT ONCE), so that a write that was in flight when its leader crashed is resent instead of failing with
// INDOUBT (docs/internals/decisions/0031-proxy-sessions.md). The client never sees an id, nor an error about one.
class WriteIds {
 public:
  // `secret` is random, so that no other client can use an id first or read its reply. `wall_offset_ms` is the
  // difference between this machine's wall clock and the monotonic time.
  WriteIds(std::uint64_t secret, std::uint64_t wall_offset_ms) : secret_(secret), wall_offset_ms_(wall_offset_ms) {}

  // Gives `group` an id, unless it has one from an earlier attempt. `pipelined` says that the client has other
  // unanswered requests.
  void assign(RequestGroup& group, const ProxiedConnection& connection, bool pipelined, std::uint64_t now_ms);
  // Call this when a group with an id has all its replies. If the leader has refused the id, the last reply is
  // replaced. Returns true if the group has then certainly not run, and can be sent again with a new id.
  [[nodiscard]] bool answered(RequestGroup& group, const ProxiedConnection& connection);
  // Call this when the group will not be sent again. An error that means "it did not run" becomes INDOUBT if an earlier
  // attempt may have run.
  static void conclude(RequestGroup& group);

 private:
  std::uint64_t secret_;
  std::uint64_t wall_offset_ms_;
  std::uint64_t count_ = 0;
  bool clock_is_wrong_ = false;  // a leader's clock has been set since its handshake
};

}  // namespace redraft::proxy
