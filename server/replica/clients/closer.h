#pragma once

#include "server/replica/clients/client_services.h"

namespace redraft::replica {

// Closes client connections. The host completes each close later, so a session stays valid until the host calls
// `ClientLayer::closed`.
class Closer : private ClientComponent {
 public:
  explicit Closer(const ClientServices& services);

  // Accepts no further requests, and closes the connection once the pending ones are answered.
  void close_after_replies(Session& session);
  // Runs no further request of the session. Its input is still read, so that a client that writes a long pipeline
  // before it reads gets its replies. If the connection is closed later, it is not reset.
  void dismiss(Session& session);
  // Closes the connection without waiting for pending requests. Buffered output is still sent.
  void close_now(Session& session);
  // Closes the connection at once, and withdraws the client's blocking command so that it pops nothing.
  void kill(Session& session);
  // Closes a session whose user was deleted.
  void close_deleted(Session& session);
  // Called when this node begins to shut down. Proxied clients that are closed after this call are moved to the next
  // leader by their proxy.
  void begin_shutdown() { shutting_down_ = true; }
  void kill_all();

 private:
  bool shutting_down_ = false;
};

}  // namespace redraft::replica
