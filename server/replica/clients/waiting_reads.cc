#include <utility>

#include "server/replica/clients/clients.h"

// XREAD BLOCK: a read that waits on its own node, without an entry (redis-semantics, "Blocking"). It ran behind its
// barrier and found nothing; each later entry was committed after the request came, so the state behind any of them may
// answer it. It stays at its session's front, and runs again when one of its streams changes.

namespace redraft::replica {

// `head` is the session's front, and its command's arguments are what the wait says from now on: "$" was the last id of
// this moment.
void Clients::begin_read_wait(Session& session, Pending& head, commands::ReadWait wait) {
  if (session.blocked_command == nullptr) {
    session.blocked_command = head.command;
    session.hold(Hold::kBlocked);
    const std::uint64_t began_us = session.wait_began_us(now_.monotonic_us);
    if (wait.timeout_ms != 0) session.blocked_until_us = began_us + wait.timeout_ms * 1000;
    const std::vector<std::string_view> arguments(wait.arguments.begin(), wait.arguments.end());
    keep_arguments(session, head, {.id = head.command->id, .db = head.db}, arguments);
    proxied_.read_blocked(session, arguments);
  }
  head.blocked = true;
  read_waits_.add(session.id(), head.db, std::move(wait.keys), session.blocked_until_us);
  state_.store()->observe_for_readers(&read_waits_);
  if (session.hung_up) close_now(session);
}

// Whatever ended it: the read at the front is answered.
void Clients::end_read_wait(Session& session) {
  if (session.blocked_command == nullptr) return;
  session.blocked_command = nullptr;
  session.blocked_until_us = 0;
  session.release(Hold::kBlocked);
}

// As in Redis a key that goes or becomes something else than a stream wakes nobody.
void Clients::wake_reads() {
  if (!read_waits_.any_changed()) return;
  const auto is_stream = [&](std::uint32_t db, std::string_view name) {
    const store::Key* key = state_.store()->find(db, name);
    return key != nullptr && key->type() == store::Type::kStream;
  };
  for (const std::uint64_t id : read_waits_.take_woken(is_stream)) {
    Session* session = sessions_.find(id);
    if (session == nullptr) continue;
    session->pending.front().blocked = false;
    drain(*session);
  }
  if (read_waits_.empty()) state_.store()->observe_for_readers(nullptr);
}

// By its time or by CLIENT UNBLOCK. Redis answers the null array.
void Clients::finish_read_wait(Session& session, bool with_error) {
  read_waits_.remove(session.id());
  {
    const ClientOutput::Reply written(output_, session, session.pending.front().silent);
    with_error ? session.writer().error("UNBLOCKED client unblocked via CLIENT UNBLOCK")
               : session.writer().null_array();
  }
  if (with_error) output_.count_failed(*session.pending.front().command);
  session.pending.pop_front();
  end_read_wait(session);
  drain(session);
}

void Clients::time_out_reads() {
  for (const std::uint64_t id : read_waits_.due(now_.monotonic_us)) {
    if (Session* session = sessions_.find(id)) finish_read_wait(*session, false);
  }
}

// Another node leads, or the state was replaced: who came for the leader's answer is redirected, who reads here looks
// again.
void Clients::restart_read_waits() {
  for (const std::uint64_t id : read_waits_.take_all()) {
    Session* session = sessions_.find(id);
    if (session == nullptr) continue;
    Pending& head = session->pending.front();
    head.blocked = false;
    head.cancelled = !group_.leading() && !reads_here(*session);
    drain(*session);
  }
}

}  // namespace redraft::replica
