#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "server/proxy/proxy_client.h"
#include "server/proxy/relay/detour.h"
#include "server/proxy/upstream.h"
#include "server/proxy/watch/leader_watch.h"
#include "server/proxy/watch/member_checks.h"
#include "server/proxy/watch/shard_log.h"

namespace redraft::proxy {

// The clients of a proxy and its links to nodes. Sockets and time reach it only through its Host, so the simulator
// runs it too.
class Proxy {
 public:
  static constexpr std::uint64_t kTick_ms = 100;

  struct Report {
    std::string error;       // why the leader cannot be reached, as a phrase to follow "the proxy", or empty
    std::uint64_t term = 0;  // of the known leader, or 0
    std::size_t answering_nodes = 0;
    std::size_t clients = 0;
    std::uint64_t accepted_clients = 0;
    std::size_t buffered_bytes = 0;
    std::size_t unreachable_nodes = 0;  // that their peers reach
    std::size_t shards_in_outage = 0;
    std::size_t detours = 0;  // the leaders that the proxy reaches through a relay
    Statistics statistics = {};
  };

  // A proxy with `nodes` is a standalone one. `unique` must be a random word.
  Proxy(Host& host, Sign sign, std::string unique, std::vector<std::string> nodes)
      : upstream_{.host = host, .links = {host, {std::move(sign), std::move(unique), !nodes.empty()}}},
        watch_(upstream_, std::move(nodes)) {}

  ProxyClient& add(std::unique_ptr<multiplex::Socket> socket, ClientOrigin origin);
  [[nodiscard]] std::size_t client_count() const { return clients_.size(); }
  // Returns false if no memory is left for another client.
  [[nodiscard]] bool has_memory() const { return !upstream_.is_standalone() || !upstream_.memory.is_exhausted(); }
  void note_refused(std::string_view peer, CloseReason reason) { upstream_.report_close(peer, reason); }
  // Sets what a standalone proxy tells the nodes of its process, as "name=value,...".
  void describe_process(std::string fields) { process_ = std::move(fields); }
  // Closes each client once the requests that have run are answered. After `grace_ms` no new request is sent.
  // A drain spares the clients of the main port, and those that connect later.
  void dismiss_clients(std::uint64_t grace_ms, bool is_drain);
  // Keeps the clients whose requests are still being sent.
  void cancel_dismissal() { upstream_.dismissal.reset(); }
  [[nodiscard]] bool clients_are_leaving() const;
  // Handles timeouts and retries. Call it every kTick_ms.
  void tick();
  // Acts on all events since the last call. Call it in each event loop iteration, outside the sockets' callbacks.
  void end_turn();
  [[nodiscard]] Report report() const;

 private:
  void advance_clients();
  void follow_cluster();
  [[nodiscard]] ShardLog& log_of(ShardId shard);
  void check_leaders();
  void choose_routes(bool is_stalled);
  void choose_follower(Link& link);
  [[nodiscard]] std::string check_own_leader();
  [[nodiscard]] std::string keep_link_up(ShardId shard, const std::string& address);
  [[nodiscard]] std::string outage() const;
  [[nodiscard]] std::string describe() const;

  Upstream upstream_;
  LeaderWatch watch_;
  MemberChecks checks_{upstream_, watch_.queries()};
  std::map<ShardId, ShardLog> logs_;
  std::map<std::string, Detour> detours_;  // by the leader's address
  std::string process_;
  // By number. They are destroyed before the links.
  std::map<std::uint64_t, std::unique_ptr<ProxyClient>> clients_;
  std::uint64_t last_number_ = 0;
};

// Returns the text as a value for `describe_process`, which must have no comma.
[[nodiscard]] std::string report_value(std::string text);

}  // namespace redraft::proxy
