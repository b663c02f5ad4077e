#include "server/replica/local/handlers.h"

namespace redraft::replica::local {

// The first command of every connection that a proxy port makes for one of its clients (server/net/proxy). Answers the
// term in which this node leads.
void client_proxied(LocalContext& context) {
  Session& session = context.session;
  if (!session.address().certified_users.empty()) context.actions.forget_connection_state(session);
  if (argument_is(context, 2, "remote")) {
    session.comes_from_afar();
    if (context.actions.settings().values().protected_mode && session.authenticated && session.user == "default") {
      context.reply.error(
          "DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the "
          "default user. In this mode connections are only accepted from the loopback interface.");
      return context.actions.kill(session);
    }
  } else if (!argument_is(context, 2, "local")) {
    return context.reply.error(kSyntaxError);
  }
  context.reply.integer(static_cast<std::int64_t>(context.actions.term()));
}

}  // namespace redraft::replica::local
