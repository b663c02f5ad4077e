#include <algorithm>
#include <utility>

#include "server/replica/clients/clients.h"
#include "server/replica/state/connection_id.h"

// Passes clients' writes to the log.

namespace redraft::replica {

// If a command spans several entries, `writer` gets the reply from the last one.
std::uint64_t Clients::log(const CommandHeader& header, Arguments arguments, Session* writer) {
  if (writer == nullptr) return group_.log(header, arguments);
  return writer->last_write_batch = group_.log(header, arguments, writer->id());
}

void Clients::log_for(Session& session, const Pending& pending, const CommandHeader& header, Arguments arguments) {
  if (Pipeline::fits(encoded_size(header, arguments))) {
    add_write(session, pending, header, arguments);
  } else {
    Pieces pieces(host_, header.connection, header.number, header, arguments);
    session.pending.push_back(pending);
    ++session.writes_pending;
    send_in_pieces(session, std::move(pieces));
  }
}

// The session's queue and the batch must always agree, so no exception may come between the two updates.
void Clients::add_write(Session& session, const Pending& pending, const CommandHeader& header,
                        Arguments arguments) noexcept {
  session.pending.push_back(pending);
  ++session.writes_pending;
  session.pending.back().batch = log(header, arguments, &session);
}

// Logs the session's only request again. It was blocked under an earlier leader and has to block again.
void Clients::log_again(Session& session, const CommandHeader& header, Arguments arguments) {
  if (Pipeline::fits(encoded_size(header, arguments))) {
    session.pending.back().batch = log(header, arguments, &session);
  } else {
    send_in_pieces(session, Pieces(host_, header.connection, header.number, header, arguments));
  }
}

// Logs an internal command on behalf of a session: CONFIG SET of cluster-wide settings, or the last step of MIGRATE.
void Clients::propose_for(Session& session, commands::CommandId id, const commands::Command& command,
                          Arguments arguments) {
  CommandHeader header{.id = id, .connection = connection_of(session), .number = session.command_number};
  header.db = session.db;
  Pending pending{
      .kind = Pending::Kind::kWrite, .silent = session.silent, .command = &command, .number = header.number};
  log_for(session, pending, header, arguments);
}

std::uint64_t Clients::connection_of(const Session& session) const {
  return ConnectionId{static_cast<std::uint32_t>(self_.boot), static_cast<std::uint32_t>(session.id())}.in_log();
}

Session* Clients::find(const Caller& caller) {
  const ConnectionId id = ConnectionId::from_log(caller.connection);
  const bool ours = caller.node == self_.node && id.boot == static_cast<std::uint32_t>(self_.boot);
  return ours ? sessions_.find_numbered(id.number) : nullptr;
}

// ---- Commands larger than an entry, which are sent in fragments as backpressure allows

// Copies the arguments into the session's arena, where they stay until the request has run.
void Clients::keep_arguments(Session& session, Pending& pending, const CommandHeader& header, Arguments arguments) {
  pending.offset = session.arena.size();
  append_in_pieces(host_, session.arena, header, arguments);
  pending.size = session.arena.size() - pending.offset;
}

// Starts proposing the session's newest request in fragments, as backpressure allows.
void Clients::send_in_pieces(Session& session, Pieces pieces) {
  fragmenting_.push_back({session.id(), std::move(pieces)});
  session.last_write_batch = 0;
  session.hold(Hold::kFragments);
  propose_fragments();
}

void Clients::propose_fragments() {
  while (!fragmenting_.empty() && group_.may_close() && group_.room_for(Pieces::kSizeMax)) {
    InPieces& sending = fragmenting_.front();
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

// Leadership was lost before the last fragment was proposed: the command certainly did not run.
void Clients::cancel_fragments() {
  for (const InPieces& sending : std::exchange(fragmenting_, {})) {
    Session* session = sessions_.find(sending.session);
    if (session == nullptr || session->pending.empty()) continue;
    lose_write(*session, {.number = sending.pieces.number()}, {}, Outcome::kNotExecuted);
  }
}

// ---- Cluster-wide changes, which a follower forwards to the leader

// Returns true for a change to other users. Such changes can be pipelined into the log like writes, and are checked
// when they are applied. That excludes a change that may affect the client's own permissions, or that must look up a
// password to remove.
bool Clients::changes_other_users(const Session& session, const commands::Command& command, Arguments arguments) {
  const auto none = [](Arguments words, auto matches) { return std::ranges::none_of(words, matches); };
  if (command.id == commands::CommandId::kAclSetuser) {
    return arguments[2] != session.user && none(arguments.subspan(3), [](auto rule) { return rule.starts_with('<'); });
  }
  return command.id == commands::CommandId::kAclDeluser &&
         none(arguments.subspan(2), [&](auto name) { return name == session.user; });
}

// If the newest pending request is such a change, then all pending requests are.
bool Clients::may_follow_change(const Session& session, Arguments arguments) const {
  const commands::Command* const last = session.pending.back().command;
  return last != nullptr && last->id == commands::CommandId::kChangeUsers && group_.takes_writes() &&
         group_.room_for(std::min(encoded_size({}, arguments), kPayloadMax));
}

// The client is answered when the entry is applied on this node, or gets -INDOUBT if that takes too long.
void Clients::propose_or_forward(Session& session, const commands::Command& command,
                                 std::span<const std::string_view> arguments) {
  if (group_.leading()) return propose_for(session, command.id, command, arguments);
  const CommandHeader header{.id = command.id, .connection = connection_of(session), .number = session.command_number};
  if (!Pipeline::fits(encoded_size(header, arguments))) {  // then it does not fit into a peer frame either
    session.writer().error("ERR A change of more than 1 MB must be sent to the leader");
    return output_.report(session);
  }
  std::string encoded;
  append_command(encoded, header, arguments);
  if (group_.raft() == nullptr || !peers_.forward(group_.raft()->leader().value, encoded)) {
    session.writer().error(cluster_down());
    output_.report(session);
    return;
  }
  session.hold(Hold::kBlocked);
  forwarded_.push_back({session.id(), header.number, now_.monotonic_us + Group::kDoubtAfter_us});
}

void Clients::answer_forwarded(std::uint64_t session_id, std::uint64_t number, std::string_view reply) {
  const auto found = std::ranges::find_if(
      forwarded_, [&](const Forwarded& one) { return one.session == session_id && one.number == number; });
  if (found == forwarded_.end()) return;
  forwarded_.erase(found);
  Session* session = sessions_.find(session_id);
  if (session == nullptr) return;
  session->writer().raw(reply);
  output_.report(*session);
  resume(*session, Hold::kBlocked);
}

void Clients::doubt_forwarded() {
  while (!forwarded_.empty() && now_.monotonic_us >= forwarded_.front().until_us) {
    answer_forwarded(forwarded_.front().session, forwarded_.front().number,
                     "-INDOUBT outcome unknown: the leader has not answered\r\n");
  }
}

}  // namespace redraft::replica
