#include "server/replica/clients/closer.h"

#include <vector>

#include "server/replica/clients/blocking/unblocking.h"

namespace redraft::replica {

Closer::Closer(const ClientServices& services) : ClientComponent(services) {}

void Closer::close_after_replies(Session& session) {
  session.closing = true;
  if (session.pending.empty()) close_now(session);
}

void Closer::dismiss(Session& session) {
  session.hold(Hold::kLeaving);
  session.input.consume(session.input.size());
  host_.output_ready(session);  // the host may have paused reading because of that input
}

// When a node closes a proxied connection, the proxy assumes a shutdown and moves the client to the next leader. The
// -CLOSED error tells the proxy that the close is deliberate, so that it disconnects the client instead.
void Closer::close_now(Session& session) {
  if (session.proxy.active && !shutting_down_ && !session.is_proxied_replica()) {
    session.write_own_error(session.writer(), protocol::text_of(protocol::Refusal::kClosed));
  }
  host_.close_client(session);
}

void Closer::kill(Session& session) {
  session.closing = true;
  withdraw_blocked(group_, self_, session);
  close_now(session);
}

// A blocked command of a deleted user will never be served, so the session cannot wait for its reply.
void Closer::close_deleted(Session& session) {
  if (session.awaits_catalog) {  // it is closed after the reply
    session.closing = true;
    return;
  }
  close_after_replies(session);
  if (!session.pending.empty() && session.pending.front().blocked) close_now(session);
}

void Closer::kill_all() {
  std::vector<Session*> sessions;
  sessions_.for_each([&](Session& session) { sessions.push_back(&session); });
  for (Session* session : sessions) kill(*session);
}

}  // namespace redraft::replica
