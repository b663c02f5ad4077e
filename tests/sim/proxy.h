#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/proxy/client/proxied_connection.h"
#include "tests/sim/ledger.h"
#include "tests/sim/node.h"

namespace redraft::sim {

// Simulates the proxy port for one client, with the production ProxiedConnection between that client and the nodes. The
// simulated proxy times out at random, and sooner than the real one. The ledger records what the proxy sends to the
// nodes, and what the next leader says about a session's requests. The workloads check the replies that the client
// gets. One in six proxies does not retry writes.
class Proxy final : public ClientEnd {
 public:
  Proxy(ClientEnd& client, std::uint64_t client_id, std::uint64_t seed, Schedule& schedule, Ledger& ledger,
        std::vector<Node*> nodes);

  // The client has one connection at a time.
  void client_connects(std::uint64_t token);
  void client_sends(std::uint64_t token, std::string_view bytes);
  void client_closes();

  void on_bytes(std::uint64_t token, std::string_view bytes) override;
  void on_closed(std::uint64_t token) override;

 private:
  // The connection on which the newest session began.
  struct SessionPlace {
    std::uint64_t node = 0;
    std::uint64_t number = 0;
  };

  void connect_later();
  void disconnect();
  void watch_later();
  void settle();
  void send(std::string bytes);
  void note_replies(std::string_view bytes);
  void note_deferral();
  void note_outcome(std::uint64_t confirmed, const resp::Reply& outcome);

  ClientEnd& client_;
  const std::uint64_t client_id_;
  Random random_;
  const bool retries_writes_ = !random_.chance(1, 6);
  Schedule& schedule_;
  Ledger& ledger_;
  std::vector<Node*> nodes_;  // index 0 is node 1

  std::uint64_t client_token_ = 0;  // 0 if the client is not connected
  std::optional<proxy::ProxiedConnection> proxied_;
  SessionPlace session_;
  std::vector<const Record*> watches_;  // the client's WATCH commands that are in force

  // The connection to a node.
  std::size_t target_ = 0;
  std::uint64_t token_ = 0;
  std::uint64_t number_ = 0;  // the node's id for the connection; 0 if there is no connection
  std::uint64_t last_arrival_us_ = 0;
  std::string requests_;  // incomplete requests, which are not in the ledger yet
  std::string replies_;   // incomplete replies, which are not in the ledger yet
  // One element for each unanswered request. It is empty if the request has a number, and is therefore in the ledger.
  std::deque<Command> awaited_;
  std::optional<std::vector<const Record*>> restored_watches_;  // for the next request's record
  std::uint64_t answered_ = 0;
  bool heard_ = false;  // the node has sent data since the last check
};

}  // namespace redraft::sim
