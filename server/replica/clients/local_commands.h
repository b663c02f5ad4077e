#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/local/actions.h"
#include "server/replica/subscribers/pushes.h"

namespace redraft::replica {

// Runs the commands that the client's own node answers, by calling their handlers in `local/`.
class LocalCommands : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  LocalCommands(const ClientServices& services, local::Actions& actions, Pushes& pushes, Closer& closer);

  // Runs the command and returns true, or holds the session until its earlier requests are answered and returns false.
  bool dispatch(Session& session, const commands::Command& command, Arguments arguments);
  // Runs a queued command when EXEC reaches it. `session` is null if the client is not connected to this node.
  void run_queued(Session* session, const commands::Command& command, Arguments arguments, resp::Writer& reply);
  // Returns the cluster-wide change that a transaction must queue in place of a command such as CONFIG SET or ACL
  // SETUSER. The result is empty if the command itself is queued. It is an error if EXEC would refuse the command,
  // and the transaction would thus run only in part.
  [[nodiscard]] Result<std::vector<std::string>> cluster_change(Session& session, const commands::Command& command,
                                                                Arguments arguments);

 private:
  [[nodiscard]] bool may_follow_change(const Session& session, Arguments arguments) const;
  void run(Session& session, const commands::Command& command, Arguments arguments, resp::Writer& reply);
  void call_handler(Session& session, const commands::Command& command, Arguments arguments, resp::Writer& reply,
                    bool in_transaction);

  local::Actions& actions_;
  Pushes& pushes_;
  Closer& closer_;
};

}  // namespace redraft::replica
