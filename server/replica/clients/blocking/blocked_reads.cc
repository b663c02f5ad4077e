#include "server/replica/clients/blocking/blocked_reads.h"

#include <cstdint>
#include <string_view>

namespace redraft::replica {

BlockedReads::BlockedReads(const ClientServices& services, ReadWaits& read_waits, Redirects& redirects,
                           ReplyOrder& reply_order)
    : ClientComponent(services), read_waits_(read_waits), redirects_(redirects), reply_order_(reply_order) {}

// As in Redis, a key that is deleted or replaced by another type wakes no client.
void BlockedReads::wake() {
  if (!read_waits_.any_changed()) return;
  const auto is_stream = [&](std::uint32_t db, std::string_view name) {
    const store::Key* key = state_.store()->find(db, name);
    return key != nullptr && key->type() == store::Type::kStream;
  };
  for (const std::uint64_t id : read_waits_.take_woken(is_stream)) {
    Session* session = sessions_.find(id);
    if (session == nullptr) continue;
    session->pending.front().blocked = false;
    reply_order_.drain(*session);
  }
  if (read_waits_.empty()) state_.store()->observe_for_readers(nullptr);
}

void BlockedReads::time_out() {
  for (const std::uint64_t id : read_waits_.due(now_.monotonic_us)) {
    if (Session* session = sessions_.find(id)) finish(*session, false);
  }
}

// Unblocks an XREAD because of its timeout or CLIENT UNBLOCK. As in Redis, the reply is the null array unless
// `with_error` is set.
void BlockedReads::finish(Session& session, bool with_error) {
  read_waits_.remove(session.id());
  {
    const ClientOutput::Reply written(output_, session, session.pending.front().silent);
    with_error ? session.writer().error("UNBLOCKED client unblocked via CLIENT UNBLOCK")
               : session.writer().null_array();
  }
  if (with_error) output_.count_failed(*session.pending.front().command);
  session.pending.pop_front();
  session.end_blocked_read();
  reply_order_.drain(session);
}

void BlockedReads::restart() {
  for (const std::uint64_t id : read_waits_.take_all()) {
    Session* session = sessions_.find(id);
    if (session == nullptr) continue;
    Pending& head = session->pending.front();
    head.blocked = false;
    head.cancelled = !group_.leading() && !redirects_.reads_here(*session);
    reply_order_.drain(*session);
  }
}

bool BlockedReads::unblock(Session& session, bool with_error) {
  if (!read_waits_.contains(session.id())) return false;
  finish(session, with_error);
  return true;
}

}  // namespace redraft::replica
