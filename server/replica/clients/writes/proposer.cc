#include "server/replica/clients/writes/proposer.h"

#include <algorithm>

#include "server/replica/clients/writes/request_encoding.h"

namespace redraft::replica {

using commands::MemoryDemand;

Proposer::Proposer(const ClientServices& services) : ClientComponent(services) {}

void Proposer::add_large_write(Session& session, const Pending& pending, const CommandHeader& header,
                               Arguments arguments) {
  Pieces pieces(host_, header.connection, header.number, header, arguments);
  session.pending.push_back(pending);
  ++session.writes.pending;
  send_in_fragments(session, std::move(pieces));
}

void Proposer::propose_for(Session& session, commands::CommandId id, const commands::Command& command,
                           Arguments arguments) {
  CommandHeader header{.id = id, .connection = connection_of(self_, session), .number = session.command_number};
  header.db = session.db;
  Pending pending{
      .kind = Pending::Kind::kWrite, .silent = session.silent, .command = &command, .number = header.number};
  if (!Pipeline::fits(encoded_size(header, arguments))) return add_large_write(session, pending, header, arguments);
  pending.batch = log(header, arguments, &session);
  session.pending.push_back(pending);
  ++session.writes.pending;
}

void Proposer::log_again(Session& session, const CommandHeader& header, Arguments arguments) {
  if (Pipeline::fits(encoded_size(header, arguments))) {
    session.pending.back().batch = log(header, arguments, &session);
  } else {
    send_in_fragments(session, Pieces(host_, header.connection, header.number, header, arguments));
  }
}

std::uint64_t Proposer::log(const CommandHeader& header, Arguments arguments, Session* writer) {
  if (writer == nullptr) return group_.log(header, arguments);
  return writer->writes.last_batch = group_.log(header, arguments, writer->id());
}

// A fragmented command reserves its memory with the last fragment, in `propose_fragments`.
void Proposer::reserve_memory(const Session& session, const MemoryDemand& demand) {
  const bool fragmented = !fragmenting_.empty() && fragmenting_.back().session == session.id();
  if (fragmented) {
    fragmenting_.back().demand = demand;
  } else {
    group_.reserve_memory(session.writes.last_batch, demand);
  }
}

// Starts proposing the session's newest request in fragments, as backpressure allows.
void Proposer::send_in_fragments(Session& session, Pieces pieces) {
  fragmenting_.push_back({session.id(), std::move(pieces)});
  session.writes.last_batch = 0;
  session.hold(Hold::kFragments);
  propose_fragments();
}

void Proposer::propose_fragments() {
  while (!fragmenting_.empty() && group_.may_close() && group_.room_for(Pieces::kSizeMax)) {
    Fragmented& sending = fragmenting_.front();
    Session* session = sessions_.find(sending.session);
    if (session != nullptr && session->pending.empty()) session = nullptr;
    const Pieces::Piece piece = sending.pieces.take();
    const bool last = sending.pieces.empty();
    const std::uint64_t batch = log(piece.header, piece.arguments, last ? session : nullptr);
    if (last) {
      if (session != nullptr) session->pending.back().batch = batch;
      if (sending.demand.any()) group_.reserve_memory(batch, sending.demand);
      fragmenting_.pop_front();
    }
    host_.pump();
  }
}

bool Proposer::is_fragmenting(std::uint64_t connection) const {
  return std::ranges::any_of(
      fragmenting_, [connection](const Fragmented& sending) { return sending.pieces.connection() == connection; });
}

std::uint64_t Proposer::unproposed_bytes() const {
  std::uint64_t bytes = 0;
  for (const Fragmented& sending : fragmenting_) bytes += sending.demand.bytes + sending.demand.open_ended_bytes;
  return bytes;
}

}  // namespace redraft::replica
