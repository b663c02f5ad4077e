#include "server/proxy_protocol/requests.h"
#include "server/replica/local/handlers.h"

namespace redraft::replica::local {

// Handles CLIENT PROXIED, the command with which a proxy port talks to a node
// (docs/internals/proxy-protocol.md). The forms LOCAL and REMOTE are the handshake, which a proxy
// sends first on each connection. ProxyProofs has already checked who sent it.
void client_proxied(LocalContext& context) {
  Session& session = context.session;
  const auto handshake = session.proxy.link == nullptr ? protocol::Handshake::parse(context.arguments) : std::nullopt;
  if (handshake && !session.address().certified_users.empty()) context.actions.forget_connection_state(session);
  if (handshake && !handshake->local) {
    session.mark_remote();
    if (context.actions.settings().values().protected_mode && session.authenticated && session.user == "default") {
      context.reply.error(
          "DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the "
          "default user. In this mode connections are only accepted from the loopback interface.");
      return context.actions.kill(session);
    }
  }
  context.actions.serve_proxy(session, context.arguments, context.reply);
}

}  // namespace redraft::replica::local
