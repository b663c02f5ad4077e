// Applies the commands of proxies' sessions, and stores their replies
// (docs/internals/decisions/0031-proxy-sessions.md).

#include <string>

#include "base/check.h"
#include "base/planted.h"
#include "resp/number.h"
#include "server/commands/read_meter.h"
#include "server/commands/short_reads.h"
#include "server/commands/waiters.h"
#include "server/proxy_protocol/refusals.h"
#include "server/replica/state/state_machine.h"

namespace redraft::replica {

using store::SessionTable;

namespace {

std::uint64_t logged_number(std::string_view word) {
  const std::optional<std::uint64_t> number = resp::parse_uint64(word);
  ensure(number.has_value(), "the leader has encoded the change of a session that it logged");
  return *number;
}

[[gnu::noinline]] void refuse_ended_session(resp::Writer& reply, Ran& ran) {
  ran.refused = true;
  reply.raw(protocol::kNodeSpeaks);
  reply.error("CLUSTERDOWN The session has ended");
}

[[gnu::noinline]] void add_replies(SessionTable& table, SessionTable::Session& session,
                                   std::span<const std::string_view> arguments) {
  for (std::size_t i = 1; i + 1 < arguments.size(); i += 2) {
    table.add(session, logged_number(arguments[i]), arguments[i + 1]);
  }
}

// A session's requests run in order, so all that follow a deferred one are deferred too, until the proxy has seen that.
bool must_defer(store::Store& store, SessionTable::Session& session, const Applied& command, const SessionMark& mark,
                bool is_read) {
  if (session.deferred > mark.confirmed) return true;
  ensure(!mark.may_defer || command.header.number > session.last, "a session's requests run in order, and once each");
  session.deferred = 0;
  if (!mark.may_defer || planted::is(planted::Bug::kRepliesWithoutBudget)) return false;
  const bool fits = store.session_table().has_budget_for(session) &&
                    (!is_read || mark.is_measured ||
                     commands::is_short_read(store, command.header.db, *command.command, command.arguments));
  if (!fits) session.deferred = command.header.number;
  return !fits;
}

}  // namespace

// A session takes commands only in its own term and while it is open. After that its proxy may have asked what has run,
// and may have sent the other commands again.
void StateMachine::execute_in_session(const Applied& command, const SessionMark& mark, resp::Writer& reply, Ran& ran) {
  SessionTable& table = store_->session_table();
  const SessionTable::Request request{{mark.term, command.header.connection}, command.header.number};
  const std::uint64_t confirmed = planted::is(planted::Bug::kReplyDroppedUnconfirmed) ? request.number : mark.confirmed;
  SessionTable::Session* const session =
      mark.term == applied_term_.value ? table.open(request.session, confirmed) : nullptr;
  if (session == nullptr && planted::is(planted::Bug::kRequestAfterSessionEnd)) return execute(command, reply, ran);
  if (session == nullptr) return refuse_ended_session(reply, ran);
  if (command.header.id == commands::CommandId::kProxySession) return add_replies(table, *session, command.arguments);
  ran.is_read = mark.is_measured || (command.command != nullptr && command.command->is(commands::kReadonly) &&
                                     commands::is_simple(*command.command));
  if (must_defer(*store_, *session, command, mark, ran.is_read)) {
    ran.refused = ran.is_deferred = true;
    ran.id = store::IdempotencyTable::read(command.once.id);
    return;
  }
  // The writer of a client on this node has the mark's protocol already.
  reply.set_protocol(mark.resp3 ? resp::Writer::Protocol::kResp3 : resp::Writer::Protocol::kResp2);
  const resp::Writer::Deferred start = reply.defer();
  ran.request = request;
  if (ran.is_read) store_->begin_read(command.clock_ms);
  if (!mark.is_measured) {
    execute(command, reply, ran);
  } else if (!execute_if_short(command, reply, ran)) {
    reply.rollback(start);
    ran.refused = ran.is_deferred = true;
    session->deferred = request.number;
  }
  if (ran.is_read) static_cast<void>(store_->end_read());
  if (ran.is_deferred) return;
  if (ran.waits) return table.block(request, mark.resp3);
  if (ran.is_misplaced) return;
  mark.reply_is_local && !ran.refused ? table.add(*session, request.number, SessionTable::kReplyLost)
                                      : table.add(*session, request.number, reply, start);
  if (ran.is_read || ran.refused) return;
  session->token = ran.earlier_index != 0 ? ran.earlier_index : token();
  if (command.header.id == commands::CommandId::kShardCommit) session->commit_token = token();
}

// Returns false if the client's node must run the read alone. Its reply is then incomplete.
bool StateMachine::execute_if_short(const Applied& read, resp::Writer& reply, Ran& ran) {
  if (store_->follows()) return false;  // a logged script would get -READONLY
  commands::ReadMeter meter(breather_);
  execute(read, reply, ran, &meter);
  return !meter.is_long();
}

// A blocked command of the session must not be served after the proxy was told that it has not run.
void StateMachine::end_session(commands::Context& context) {
  ensure(context.arguments.size() == 2, "the end of a session names its term");
  SessionTable& table = store_->session_table();
  const SessionTable::Key key{logged_number(context.arguments[1]), context.origin.connection};
  if (const std::optional<SessionTable::Blocked> blocked = table.blocked(key.connection);
      blocked && blocked->term == key.term) {
    commands::unblock_waiter(context, {context.origin.node, key.connection, blocked->number},
                             commands::UnblockReason::kClosed);
  }
  context.arguments[0] == session_change::kEnd ? table.end(key) : table.close(key, context.clock_ms);
}

}  // namespace redraft::replica
