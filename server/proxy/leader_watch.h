#pragma once

#include <uv.h>

#include <cstdint>
#include <string>

#include "server/net/handle.h"
#include "server/node_link/node_link.h"
#include "server/proxy/upstream.h"

namespace redraft::proxy {

// Keeps the leader, the routes and the identities in `Upstream` up to date by asking this process's node, and reports
// mismatches to it. Lives on the proxy's thread.
class LeaderWatch {
 public:
  // `upstream` outlives this object. `node` is the name of the node's socket for its proxy.
  LeaderWatch(uv_loop_t* loop, Upstream& upstream, const std::string& node);

  // Asks this node who the leader is, unless the previous query is still unanswered. Call it several times a second.
  void ask();

 private:
  void read_reply_soon();

  Upstream& upstream_;
  node_link::NodeLink link_;
  bool leaders_by_tls_ = false;  // the value of the setting leaders_by_tls when `link_` was connected
  std::uint64_t asked_ms_ = 0;
  net::UniqueHandle<uv_timer_t> timer_;
};

}  // namespace redraft::proxy
