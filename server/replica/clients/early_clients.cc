#include <utility>

#include "server/commands/letter_case.h"
#include "server/replica/clients/clients.h"

// Handles clients that connect before this node knows its users. Redis serves connection setup commands while it loads,
// and client libraries fail all their queued commands if one of these is refused. So such a command waits briefly, once
// per connection.

namespace redraft::replica {
namespace {

// This reply reveals no more to an unauthenticated client than the LOADING error would. Libraries poll until it
// changes.
constexpr std::string_view kLoadingInfo = "# Persistence\r\nloading:1\r\n";

bool asks_whether_loading(const commands::Command& command, Clients::Arguments arguments) {
  if (command.name != "info") return false;
  return arguments.size() == 1 || commands::equals_ignoring_case(arguments[1], "persistence");
}

}  // namespace

bool Clients::take_early(Session& session, const commands::Command& command, Arguments arguments) {
  if (!command.is(commands::kLoading) || session.transaction.open) return refuse(session, &command, kLoadingError);
  if (wait_once(session)) return false;
  if (asks_whether_loading(command, arguments)) {
    answer(session, [](resp::Writer& reply) { reply.verbatim("txt", kLoadingInfo); });
    return true;
  }
  refuse(session, &command, kLoadingError);
  // Close the connection, because some libraries ignore the error and would continue in database 0.
  if (command.id == commands::CommandId::kSelect) close_after_replies(session);
  return true;
}

// Holds the session and returns true, unless it has waited before.
bool Clients::wait_once(Session& session) {
  if (std::exchange(session.waited_for_users, true)) return false;
  session.hold(Hold::kNoUsers);
  early_.push_back({now_.monotonic_us + std::uint64_t{settings_.values().leaderless_wait_ms} * 1000, session.id()});
  return true;
}

void Clients::release_early() {
  const bool ready = users_.known() && !config_sync_.has_changes();
  while (!early_.empty() && (ready || now_.monotonic_us >= early_.front().until_us)) {
    if (Session* session = sessions_.find(early_.front().session)) resume(*session, Hold::kNoUsers);
    early_.pop_front();
  }
}

}  // namespace redraft::replica
