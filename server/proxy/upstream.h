#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/proxy/host.h"
#include "server/proxy/link/links.h"
#include "server/proxy/routing/shard_directory.h"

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
  std::string trouble = {};       // why no node of a standalone proxy answers, as "the node at ...: reason"
  std::uint64_t election_timeout_ms = 0;
  ShardDirectory routes = {};
  std::vector<ProxyClient*> scheduled = {};  // clients that had events in this event loop iteration

  // Set while the proxy dismisses its clients.
  struct Dismissal {
    std::uint64_t cutoff_ms = 0;  // from then on, no new request is sent even for a client that is never idle
    bool spares_main_port = false;
  };
  std::optional<Dismissal> dismissal = {};

  std::size_t clients = 0;
  std::size_t held = 0;             // bytes buffered by all clients
  std::size_t unchecked_bytes = 0;  // by which their buffers have changed since `lacks_memory` was determined
  bool lacks_memory = false;

  [[nodiscard]] bool is_standalone() const { return links.credentials().is_standalone(); }

  static constexpr std::size_t kBytesPerCheck = std::size_t{4} << 20;
  static constexpr std::size_t kHarmlessBytes = 4096;  // per client
  static constexpr std::string_view kLacksMemory = "its buffers exceed the free memory";
  void check_memory() {
    unchecked_bytes = 0;
    // A buffer is copied when it grows and when it is passed on. Each client also keeps some empty ones.
    lacks_memory = held + clients * kHarmlessBytes >= host.free_memory(true) / 4;
  }
  void note_change(std::size_t bytes) {
    unchecked_bytes += bytes;
    if (unchecked_bytes >= (lacks_memory ? kBytesPerCheck / 8 : kBytesPerCheck)) check_memory();
  }
  // Call it while memory is lacking, before each step for a client that holds `bytes`. Returns false if no memory is
  // left, and that client is among the causes.
  [[nodiscard]] bool may_serve(std::size_t bytes) {
    constexpr std::size_t kCopiedPerStep = std::size_t{32} << 10;
    constexpr std::size_t kManyClients = 256;  // their names and subscriptions matter, which `held` does not count
    if (bytes <= kHarmlessBytes) return true;
    note_change(std::min(bytes, kCopiedPerStep));
    const bool is_cause = (held > kBytesPerCheck || clients > kManyClients) && bytes >= held / clients / 2;
    return !is_cause || host.free_memory(false) != 0;
  }
};

}  // namespace redraft::proxy
