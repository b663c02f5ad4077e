#pragma once

#include <poll.h>

#include <cstdint>
#include <memory>
#include <vector>

#include "server/net/clients/clients.h"
#include "server/net/clients/tls_handshakes.h"
#include "server/net/listener.h"

namespace redraft::net {

// Serves clients while a long script occupies the main thread (docs/internals/decisions/0008-busy-scripts.md). The
// event loop must not be run from inside one of its own callbacks, so this class calls poll(2) itself to find new
// connections and idle clients that have sent input. It keeps no references to clients between calls. Use it only on
// the main loop's thread.
class BusyClients {
 public:
  // All arguments must outlive this object.
  BusyClients(Clients& clients, std::vector<std::unique_ptr<Listener>>& listeners, TlsHandshakes& handshakes)
      : clients_(clients), listeners_(listeners), handshakes_(handshakes) {}

  // Reads the clients' requests and writes the replies. Returns at once if it last ran less than 10 ms ago: that rate
  // is fast enough for a person, and leaves the script enough CPU time however many clients there are.
  void serve(std::uint64_t now_us);

 private:
  Clients& clients_;
  std::vector<std::unique_ptr<Listener>>& listeners_;
  TlsHandshakes& handshakes_;
  std::uint64_t served_us_ = 0;
  std::vector<pollfd> polled_;  // the sockets of the listeners, followed by those of the clients in `idle_`
  std::vector<Client*> idle_;
};

}  // namespace redraft::net
