#include "server/replica/clients/writes/migrations.h"

#include <string>
#include <utility>
#include <vector>

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

Migrations::Migrations(const ClientServices& services, Proposer& proposer)
    : ClientComponent(services), proposer_(proposer) {}

bool Migrations::begin(Session& session, Pending& head) {
  ServerCall call{.id = ++last_call_, .host = wanted_.host, .port = wanted_.port};
  call.patience_ms = wanted_.timeout_ms;
  call.request = std::exchange(wanted_.request, {});
  call.login_size = wanted_.login_size;
  call.replies = wanted_.replies_ahead + wanted_.keys.size();
  if (!host_.call(std::move(call))) {
    session.writer().error("IOERR error or timeout connecting to the client");
    return true;
  }
  head.blocked = true;
  in_flight_.emplace(last_call_, InFlight{session.id(), std::exchange(wanted_, {})});
  return false;
}

// Handles the replies of MIGRATE's target server. As in Redis, the migrated keys are deleted here even if the client
// has disconnected in the meantime.
Session* Migrations::call_done(const ServerCallDone& done) {
  const auto node = in_flight_.extract(done.id);
  if (node.empty()) return nullptr;
  const InFlight& migrating = node.mapped();
  commands::MigrationReplies replies = commands::judge_replies(migrating.migration, done.errors);
  using End = ServerCallDone::End;
  if (replies.error.empty() && done.end != End::kAnswered) {
    replies.error = done.end == End::kNoConnection ? "IOERR error or timeout connecting to the client"
                    : done.end == End::kNotWritten ? "IOERR error or timeout writing to target instance"
                                                   : "IOERR error or timeout reading to target instance";
  }
  Session* session = sessions_.find(migrating.session);
  if (session != nullptr && session->pending.empty()) session = nullptr;
  if (replies.taken.empty() || migrating.migration.copy || !group_.leading()) {
    const bool kept = !replies.taken.empty() && !migrating.migration.copy;
    if (session != nullptr) finish(*session, kept ? kCopiedOnly : std::string_view(replies.error));
    return session;
  }
  const std::vector<std::string> words = commands::words_to_drop(replies);
  const std::vector<std::string_view> arguments(words.begin(), words.end());
  if (session != nullptr) {
    const Command* command = session->pending.front().command;
    session->pending.pop_front();
    proposer_.propose_for(*session, CommandId::kDropMigrated, *command, arguments);
    return nullptr;
  }
  group_.log({.id = CommandId::kDropMigrated, .db = replies.taken.front()->seen.db}, arguments);
  return nullptr;
}

// Answers a MIGRATE that deletes no keys from this cluster and therefore needs no log entry.
void Migrations::finish(Session& session, std::string_view error) {
  const Pending head = session.pending.front();
  {
    const ClientOutput::Reply written(output_, session, head.silent);
    error.empty() ? session.writer().ok() : session.writer().error(error);
  }
  output_.executed(session, *head.command, std::span(&head.command->name, 1), host_.measure_ns(),
                   error.empty() ? std::string_view() : "-");
  session.pending.pop_front();
}

}  // namespace redraft::replica
