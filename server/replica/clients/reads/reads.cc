#include "server/replica/clients/reads/reads.h"

#include <cstddef>
#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "server/commands/scripts.h"
#include "server/replica/clients/reads/prefetching.h"
#include "server/replica/clients/writes/request_encoding.h"
#include "server/replica/slice.h"

namespace redraft::replica {

using commands::Command;

namespace {

// Returns true for a transaction or script call, of which an earlier attempt with the same CLIENT ONCE id may have
// written even though this attempt runs as a read.
bool may_have_written(const commands::Command& command) {
  return command.id == commands::CommandId::kExec ||
         (commands::is_script_call(command) && !command.is(commands::kReadonly));
}

// Returns true if a tracking client's first read after its write must wait for the evictions that are in flight. As in
// Redis, the client then gets the invalidations that its write has caused before the next reply.
bool follows_own_eviction(Group& group, Session& session) {
  const std::uint64_t written = session.writes.last_batch;
  if (std::exchange(session.tracking->read_after_batch, written) == written || !session.pending.empty()) return false;
  if (!group.limits_memory() || !group.takes_writes() || group.disk_full()) return false;
  group.make_room();
  return group.evicting();
}

}  // namespace

Reads::Reads(const ClientServices& services, ReadRunner& read_runner, ReplyOrder& reply_order)
    : settings_(services.settings),
      host_(services.host),
      group_(services.group),
      state_(services.state),
      sessions_(services.sessions),
      output_(services.output),
      read_runner_(read_runner),
      reply_order_(reply_order) {}

void Reads::add(Session& session, const Command& command, Arguments arguments, bool tries) {
  output_.count(session, command);
  Pending pending{
      .kind = Pending::Kind::kRead, .silent = session.silent, .command = &command, .number = session.command_number};
  pending.tries = tries;
  if (tries) ++session.writes.undecided;
  pending.db = session.db;
  pending.caching = session.consume_caching();
  CommandHeader header{.id = command.id, .db = session.db};
  std::vector<std::string_view> with_id;
  if (!session.idempotency_key.empty() && (tries || (group_.leading() && may_have_written(command)))) {
    arguments = append_id(session, pending, header, arguments, with_id);
  }
  keep_arguments(host_, session, pending, header, arguments);
  place(session, pending);
}

// Chooses the read's barrier and queues the read. If the connection's last write is in the batch that is still open,
// the read needs no ReadIndex round: that batch is proposed after the read arrived, so it serves as the barrier.
void Reads::place(Session& session, Pending pending) {
  if (session.writes.pending > 0 && session.writes.last_batch == group_.open_batch()) {
    pending.batch = session.writes.last_batch;
  } else if (settings_.values().read_mode == ReadMode::kStale) {
    pending.round = group_.reads().passed();
  } else if (session.tracking != nullptr && follows_own_eviction(group_, session)) {
    pending.batch = group_.want_entry(session.id());
  } else {
    pending.round = group_.reads().join(session.id());
  }
  session.pending.push_back(pending);
  if (settings_.values().read_mode == ReadMode::kStale) reply_order_.drain(session);
}

void Reads::serve_passed_rounds() {
  const Slice slice(host_);
  std::size_t prefetched = 0;
  std::size_t served = 0;
  for (auto sessions = group_.reads().ready(state_.applied()); !sessions.empty();
       sessions = group_.reads().ready(state_.applied())) {
    if (served++ % kSessionsPrefetched == 0) prefetch_for_replies(sessions_, sessions);
    if (prefetched == 0) prefetched = read_runner_.prefetch(sessions);
    --prefetched;
    Session* const session = sessions_.find(sessions.front());
    group_.reads().served();
    if (session != nullptr) reply_order_.drain(*session);
    if (slice.over()) return;
  }
}

// The ReadIndex rounds list a session once for each of its reads, so `cancelled` makes sure that each session is
// scanned only once.
void Reads::cancel() {
  const std::uint64_t passed = group_.reads().passed();
  std::set<SessionId> cancelled;
  for (const ReadRounds::Round& round : group_.reads().take_all()) {
    for (const SessionId id : round.sessions) {
      Session* const session = sessions_.find(id);
      if (session == nullptr || !cancelled.insert(id).second) continue;
      for (Pending& pending : session->pending) {
        if (pending.kind == Pending::Kind::kRead && pending.round > passed) pending.cancelled = true;
      }
      reply_order_.drain(*session);
    }
  }
}

}  // namespace redraft::replica
