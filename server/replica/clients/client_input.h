#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "server/replica/clients/backpressure.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/clients/dispatcher.h"
#include "server/replica/clients/leader_wait.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/clients/scripts.h"
#include "server/replica/clients/writes/memory_admission.h"

namespace redraft::replica {

// Parses the bytes that the host reads from clients, and passes each request to the dispatcher. A session's input stays
// unparsed while the session is held.
class ClientInput : private ClientComponent {
 public:
  ClientInput(const ClientServices& services, Closer& closer, ReadyQueue& ready, LeaderWait& leader_wait,
              Backpressure& backpressure, MemoryAdmission& memory, Scripts& scripts, Dispatcher& dispatcher,
              ClientBudget& budget);

  // Returns the free end of the input buffer, so that a bulk string is read directly into place.
  [[nodiscard]] std::span<char> space(Session& session, std::size_t suggested);
  // Called when the host has written `size` bytes to the front of `space`.
  void received(Session& session, std::size_t size);
  // Dispatches the session's requests until it is held, has no complete request left, or has used up its share of this
  // event loop iteration.
  void process(Session& session);
  // Continues to parse the input of sessions that are no longer held. Call it in each event loop iteration.
  void process_resumed();

 private:
  void parse_requests(Session& session);
  void admit_more_input(Session& session);
  [[nodiscard]] bool skip_request(Session& session);
  void close_on_error(Session& session, std::string_view why);

  Closer& closer_;
  ReadyQueue& ready_;
  LeaderWait& leader_wait_;
  Backpressure& backpressure_;
  MemoryAdmission& memory_;
  Scripts& scripts_;
  Dispatcher& dispatcher_;
  ClientBudget& budget_;
};

}  // namespace redraft::replica
