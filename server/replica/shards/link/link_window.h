#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "server/replica/session_id.h"

namespace redraft::replica {

// Bounds the bytes that this leader's large requests have in flight between shards (docs/internals/shards.md, "Flow
// control"). Requests enter in the order of their arrival. Those inside fit into kBytes together, unless there is only
// one, and lock no common key, so that none of them waits for another.
class LinkWindow {
 public:
  using Keys = std::set<std::uint32_t>;  // digests of the keys that a request locks
  static constexpr std::uint64_t kBytes = std::uint64_t{16} << 20;
  // The timeouts between shards allow for a link, a disk and a CPU that together are this slow.
  static constexpr std::uint64_t kSlowestBytesPerUs = 2;

  // Queues the session's request, unless it is queued or inside already. Returns true if it is inside.
  [[nodiscard]] bool enter(SessionId session, std::uint64_t bytes, const Keys& keys);
  // Removes the session's request, if there is one. Returns the sessions that have entered in its place.
  [[nodiscard]] std::vector<SessionId> leave(SessionId session);

  [[nodiscard]] bool contains(SessionId session) const;
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  // Returns how long the requests inside may delay any message between shards.
  [[nodiscard]] std::uint64_t delay_us() const { return bytes_ / kSlowestBytesPerUs; }

 private:
  struct Request {
    std::uint64_t ticket = 0;
    std::uint64_t bytes = 0;
    Keys keys;
  };

  std::vector<SessionId> admit_queued();

  std::map<SessionId, Request> requests_;
  std::map<std::uint64_t, SessionId> queue_;  // the requests that are not inside, by ticket
  std::uint64_t last_ticket_ = 0;
  std::uint64_t bytes_ = 0;  // of the requests inside
  Keys keys_;                // of the requests inside
};

}  // namespace redraft::replica
