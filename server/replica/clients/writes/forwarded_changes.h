#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/clients/writes/proposer.h"

namespace redraft::replica {

// Proposes cluster-wide changes to settings, users and search indexes. A follower forwards its client's change to the
// leader and holds the client (Hold::kBlocked).
class ForwardedChanges : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  ForwardedChanges(const ClientServices& services, ReadyQueue& ready, Redirects& redirects, Proposer& proposer);

  // Proposes the change on the leader, or forwards it from a follower. The client is answered when the entry is applied
  // on this node, or gets -INDOUBT if that takes too long.
  void propose_or_forward(Session& session, const commands::Command& command, Arguments arguments);
  // Sends the encoded `reply` to the session, if it still waits for the forwarded request with this number.
  void answer(SessionId session_id, std::uint64_t number, std::string_view reply);
  // Answers -INDOUBT to the clients that have waited too long.
  void time_out();

 private:
  struct Forwarded {
    SessionId session = 0;
    std::uint64_t number = 0;
    std::uint64_t until_us = 0;
    bool silent = false;  // CLIENT REPLY suppresses the reply
  };

  ReadyQueue& ready_;
  Redirects& redirects_;
  Proposer& proposer_;

  std::deque<Forwarded> forwarded_;  // the forwarded changes that are not answered yet, oldest first
};

}  // namespace redraft::replica
