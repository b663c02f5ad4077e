#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "server/commands/command.h"
#include "server/proxy/client/connection_state.h"

namespace redraft::proxy {

// Processes the reply to one request at a time: applies the request to the connection's state, finds the end of the
// reply, and decides which parts the client gets under CLIENT REPLY. A reply has several parts if it confirms several
// subscriptions, or if it answers an EXEC that changes the connection's state. For such an EXEC, the array's header is
// the first part.
class ReplyMatcher {
 public:
  struct Verdict {
    bool shown = true;    // the client gets this part
    bool failed = false;  // the request, or one of its queued commands, has not had its usual effect on the state
  };

  // Returns true if the reply to `command` has to be split with ReplyScanner::split_next_array.
  [[nodiscard]] static bool splits(const ConnectionState& state, const commands::Command& command) {
    return command.id == commands::CommandId::kExec && state.transaction_changes_state();
  }

  // Takes the next part of the reply, or the beginning of a long part. `request` is the request as the client sent it.
  [[nodiscard]] Verdict take(ConnectionState& state, const commands::Command& command, std::string_view request,
                             std::string_view part);
  // Returns true if more parts of the current reply follow. No push message can come between the parts.
  [[nodiscard]] bool incomplete() const { return confirmations_left_ > 0 || position_ < elements_; }

 private:
  [[nodiscard]] Verdict take_first(ConnectionState& state, const commands::Command& command, std::string_view request,
                                   std::string_view part);
  [[nodiscard]] Verdict take_element(ConnectionState& state, std::string_view part);
  [[nodiscard]] Verdict run(ConnectionState& state, const commands::Command& command,
                            ConnectionState::Arguments arguments);

  std::size_t confirmations_left_ = 0;
  // The progress through the reply to an EXEC.
  std::size_t elements_ = 0;
  std::size_t position_ = 0;
  std::vector<ConnectionState::Change> changes_;  // the transaction's remaining state changes, in reverse order
};

}  // namespace redraft::proxy
