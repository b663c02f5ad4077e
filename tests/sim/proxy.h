#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/net/proxy/conversation.h"
#include "tests/sim/ledger.h"
#include "tests/sim/node.h"

namespace redraft::sim {

// The proxy port of one client: the production Conversation between that client and the nodes. It loses patience at
// random, and sooner than the real one. The ledger has what it says to the nodes; what the client is told is for the
// workloads to judge.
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
  void connect_later();
  void disconnect();
  void watch_later();
  void settle();
  void send(std::string bytes);
  void note_replies(std::string_view bytes);

  ClientEnd& client_;
  const std::uint64_t client_id_;
  Random random_;
  Schedule& schedule_;
  Ledger& ledger_;
  std::vector<Node*> nodes_;  // index 0 is node 1

  std::uint64_t client_token_ = 0;  // 0: it is not connected
  std::optional<proxy::Conversation> conversation_;

  // The connection to a node.
  std::size_t target_ = 0;
  std::uint64_t token_ = 0;
  std::uint64_t number_ = 0;  // the node's name for it; 0: there is none
  std::uint64_t last_arrival_us_ = 0;
  std::string requests_;  // not whole yet, and so not in the ledger
  std::string replies_;   // likewise
  std::uint64_t answered_ = 0;
  bool heard_ = false;  // since it was last looked at
};

}  // namespace redraft::sim
