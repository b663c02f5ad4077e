#include "server/replica/clients/writes/lost_writes.h"

#include <cstddef>
#include <cstdint>
#include <vector>

#include "server/replica/clients/writes/migrations.h"

namespace redraft::replica {
namespace {

// Returns the position of the first pending request whose number is at least `number`. Pending requests are sorted by
// number.
std::size_t place_of(const Session& session, std::uint64_t number) {
  std::size_t begin = 0;
  std::size_t end = session.pending.size();
  while (begin < end) {
    const std::size_t middle = begin + (end - begin) / 2;
    session.pending[middle].number < number ? begin = middle + 1 : end = middle;
  }
  return begin;
}

// Cancels the reads that used the batch of the lost write at position `write` as their read barrier. Only the reads up
// to the session's next write are cancelled here; later ones are cancelled with that write.
void cancel_readers(Session& session, std::size_t write) {
  const std::uint64_t batch = session.pending[write].batch;
  for (std::size_t place = write + 1; place < session.pending.size(); ++place) {
    Pending& pending = session.pending[place];
    if (pending.kind == Pending::Kind::kWrite || pending.batch > batch) return;
    if (pending.kind == Pending::Kind::kRead && batch != 0 && pending.batch == batch) pending.cancelled = true;
  }
}

}  // namespace

LostWrites::LostWrites(const ClientServices& services, Redirects& redirects, Proposer& proposer,
                       ReplyOrder& reply_order)
    : ClientComponent(services), redirects_(redirects), proposer_(proposer), reply_order_(reply_order) {}

void LostWrites::batch_lost(const Batch& batch, Outcome outcome) {
  Result<Payload> payload = read_payload(batch.payload.view());
  ensure(payload.ok(), "a batch of this node has a payload");
  CommandReader reader(payload->commands);
  CommandHeader header;
  std::vector<std::string_view> arguments;
  for (std::size_t i = 0; reader.next(header, arguments); ++i) {
    if (Session* session = sessions_.find(batch.writers[i])) lose_write(*session, header, arguments, outcome);
  }
  for (const SessionId id : batch.readers) {
    Session* session = sessions_.find(id);
    if (session == nullptr) continue;
    // Check only the oldest pending request, because a read starts to wait for a log entry only when it is the oldest.
    const bool waits = !session->pending.empty() && session->pending.front().kind == Pending::Kind::kRead;
    if (waits && session->pending.front().batch == batch.number) session->pending.front().cancelled = true;
    reply_order_.drain(*session);
  }
}

void LostWrites::cancel_fragments() {
  for (const Proposer::Fragmented& sending : proposer_.abandon_fragments()) {
    Session* session = sessions_.find(sending.session);
    if (session == nullptr || session->pending.empty()) continue;
    lose_write(*session, {.number = sending.pieces.number()}, {}, Outcome::kNotExecuted);
  }
}

void LostWrites::lose_write(Session& session, const CommandHeader& header, Arguments arguments, Outcome outcome) {
  // Cancel the reads that precede the lost write. A read whose ReadIndex round had passed has been answered already.
  while (!session.pending.empty() && session.pending.front().kind != Pending::Kind::kWrite) {
    session.pending.front().cancelled = true;
    if (ReplyOrder::read_awaits_write(session)) break;
    reply_order_.drain(session);
  }
  const std::size_t place = place_of(session, header.number);
  if (place == session.pending.size()) return;
  Pending* const lost = &session.pending[place];
  // A command that was proposed in fragments can be reported lost more than once. Answer it only the first time.
  if (lost->kind != Pending::Kind::kWrite || lost->number != header.number) return;
  cancel_readers(session, place);
  ++statistics_.lost_writes;
  const bool whole = header.id != commands::CommandId::kTransaction && header.id != commands::CommandId::kFragment;
  const auto say = [&](resp::Writer& reply) {
    if (outcome == Outcome::kUnknown) {
      session.write_own_error(reply, "INDOUBT outcome unknown: the write may or may not take effect");
    } else if (lost->command->id == commands::CommandId::kMigrate) {
      reply.error(Migrations::kCopiedOnly);
    } else {
      redirects_.redirect(session, *lost, whole ? arguments : Arguments{}, reply);
    }
  };
  if (place == 0) {
    {
      const ClientOutput::Reply written(output_, session, lost->silent);
      say(session.writer());
    }
    reply_order_.answered_write(session, session.writes.last_index);
    return;
  }
  // Older writes of the connection are still in flight, so this reply is queued after theirs (pitfall H1).
  lost->offset = session.arena.size();
  resp::Writer writer(session.arena, session.writer().protocol());
  say(writer);
  lost->size = session.arena.size() - lost->offset;
  lost->kind = Pending::Kind::kReply;
  reply_order_.settled_write(session, lost->may_wait);
  if (session.proxy.active) reply_order_.drain(session);
}

}  // namespace redraft::replica
