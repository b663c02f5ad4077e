#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/proxy/host.h"
#include "server/proxy/link/links.h"
#include "server/proxy/memory/client_memory.h"
#include "server/proxy/relay/complaints.h"
#include "server/proxy/routing/shard_directory.h"
#include "server/proxy/statistics.h"

namespace redraft::proxy {

class ProxyClient;

// The leader according to LeaderWatch.
struct KnownLeader {
  std::uint64_t term = 0;
  bool is_own_node = false;
  std::string address;  // host:port, as redirects name it

  // Returns true if a connection to the address `dialled` reaches this leader. An empty address means the local node.
  [[nodiscard]] bool is_at(const std::string& dialled) const {
    return dialled.empty() ? is_own_node : dialled == address;
  }
};

// How much a client depends on news of the leader. A standalone proxy asks and sends heartbeats accordingly.
enum class Demand : std::uint8_t {
  kIdle,
  kWaiting,  // for a reply or a message
  kStalled,  // it has no leader, or a reply is late
};

// The state needed to reach the leaders. It is shared by all clients of a proxy and outlives them.
struct Upstream {
  Host& host;
  Links links;
  std::optional<KnownLeader> leader = {};  // unset while no leader is known
  bool node_is_busy = false;  // this process's node has not answered LeaderWatch for a while, so `leader` may be old
  Demand demand = Demand::kIdle;  // the highest of any client since the last tick
  // A tick sets this if a link is to change its route. A client that would get an error from that resets it.
  bool may_reroute = false;
  // Why no node of a standalone proxy answers. The reason reads "the node at ...: reason", and is empty if one does.
  Link::Failure trouble = {};
  bool has_served = false;  // a client has had a stream to a node, so it may have seen the cluster's data
  std::uint64_t election_timeout_ms = 0;
  ShardDirectory routes = {};
  std::vector<ProxyClient*> scheduled = {};  // clients that had events in this event loop iteration

  // Set while the proxy dismisses its clients.
  struct Dismissal {
    std::uint64_t cutoff_ms = 0;  // from then on, no new request is sent even for a client that is never idle
    bool spares_main_port = false;
    std::uint64_t last_client = 0;  // clients with a higher number have connected later, and are served
  };
  std::optional<Dismissal> dismissal = {};

  ClientMemory memory{host, /*shares_process=*/!is_standalone()};
  Statistics statistics = {};
  std::uint64_t memory_closed_ms = 0;  // when a client was last closed for lack of memory, or 0
  std::uint64_t close_warned_ms = 0;
  std::string report = {};  // what a standalone proxy tells the nodes of itself
  Complaints complaints = {};

  [[nodiscard]] bool is_standalone() const { return links.credentials().is_standalone(); }
  // Counts and logs the end of a client's connection. `peer` is its address, and `detail` may be empty.
  void report_close(std::string_view peer, CloseReason reason, std::string_view detail = {});
};

}  // namespace redraft::proxy
