#include "server/replica/clients/blocking/unblocking.h"

#include <array>
#include <string>
#include <string_view>

#include "server/replica/clients/writes/request_encoding.h"

namespace redraft::replica {
namespace {

void log_unblock_of(Group& group, const Caller& caller, commands::UnblockReason reason) {
  const std::string node = std::to_string(caller.node);
  const std::string connection = std::to_string(caller.connection);
  const std::string number = std::to_string(caller.number);
  const std::string why = std::to_string(static_cast<int>(reason));
  const std::array<std::string_view, 5> arguments{"unblock", node, connection, number, why};
  group.log({.id = commands::CommandId::kUnblockWaiter}, arguments);
}

}  // namespace

void log_unblock(Group& group, const Self& self, const Session& session, commands::UnblockReason reason) {
  log_unblock_of(group, {self.node, connection_of(self, session), session.pending.back().number}, reason);
}

void withdraw_blocked(Group& group, const Self& self, const Session& session) {
  if (group.leading() && session.newest_request_may_block()) {
    log_unblock(group, self, session, commands::UnblockReason::kClosed);
  }
}

void withdraw_blocked(Group& group, const Caller& caller) {
  if (group.leading()) log_unblock_of(group, caller, commands::UnblockReason::kClosed);
}

}  // namespace redraft::replica
