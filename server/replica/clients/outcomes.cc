#include <algorithm>

#include "server/commands/scripts.h"
#include "server/replica/clients/clients.h"
#include "server/replica/slice.h"
#include "server/store/slot.h"

// The replies for commands that did not simply run on this node: redirects, waiting for a leader, writes whose entry
// was lost or is in doubt, and blocked commands that end (redis-semantics, "Who answers what" and "Outcomes").

namespace redraft::replica {

using commands::Command;

// Handles a request on a node that is not the leader. Returns true if the request was answered, and false if it stays
// in the input buffer until there is a leader or leaderless-wait has passed.
bool Clients::take_elsewhere(Session& session, const Command& command, Arguments arguments) {
  const bool nobody_serves = (!group_.leader_known() && !group_.leading()) || config_sync_.withholds_data();
  if (!group_.removed() && nobody_serves && !session.redirected && wait_for_leader(session)) return false;
  if (session.transaction.open) session.transaction.aborted = true;
  const Pending taken{.kind = Pending::Kind::kReply,
                      .has_id = !session.once.empty() && session.once != kIdRefused && !command.is(commands::kReadonly),
                      .command = &command};
  answer(session, [&](resp::Writer& reply) { redirect(session, taken, arguments, reply); });
  return true;
}

// Use this only for a command that definitely did not run and never will, because clients resend a redirected command.
void Clients::redirect(Session& session, const Command& command, Arguments arguments, resp::Writer& reply) {
  if (session.proxied && commands::is_script_call(command)) reply.raw(kNodeSpeaks);
  if (group_.removed())
    return reply.error("CLUSTERDOWN This node was removed from the cluster and serves nothing any more");
  session.redirected = session.proxied;
  if (group_.halted() && !group_.leader_known()) return reply.error(cluster_down());
  if (config_sync_.withholds_data() && (group_.leader_known() || group_.leading())) {
    return reply.error("CLUSTERDOWN This node waits until the users of its configuration are in force in the cluster");
  }
  if (!cluster_enabled() && !session.proxied) {
    if (group_.leader_known() || group_.leading()) {
      reply.error("READONLY You can't write against a read only replica.");
    } else {
      reply.error("MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.");
    }
    return;
  }
  const auto endpoint = [this, &session](const MemberAddress& address) -> std::string {
    const std::string& type = *settings_.find("cluster-preferred-endpoint-type");
    if (type == "ip" || session.proxied) return address.host;
    const raft::Member* member = group_.raft()->configuration().find(group_.raft()->leader());
    if (type != "hostname") return {};  // an empty host tells the client to use the host it is connected to
    return member == nullptr || member->hostname.empty() ? "?" : member->hostname;
  };
  const std::optional<MemberAddress> leader = group_.leader_address();
  if (!leader) {
    reply.error(cluster_down());
    return;
  }
  std::vector<std::uint32_t> positions;
  if (!arguments.empty()) commands::find_key_positions(command, arguments, positions);
  const std::uint32_t slot = positions.empty() ? 0 : store::slot_of(arguments[positions.front()]);
  const std::uint16_t tls_port = peers_.tls_port_of(group_.raft()->leader().value);
  const std::uint16_t port = session.address().tls && tls_port != 0 ? tls_port : leader->port;
  reply.error("MOVED " + std::to_string(slot) + " " + endpoint(*leader) + ":" + std::to_string(port));
}

// Each writer gets its reply in the order of its requests.
void Clients::batch_lost(const Batch& batch, Outcome outcome) {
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
    // A read only discovers that it needs an entry once it is at the front of the queue.
    const bool waits = !session->pending.empty() && session->pending.front().kind == Pending::Kind::kRead;
    if (waits && session->pending.front().batch == batch.number) session->pending.front().cancelled = true;
    drain(*session);
  }
}

// Uses binary search: a connection's pending requests are sorted by number.
std::size_t Clients::place_of(const Session& session, std::uint64_t number) {
  std::size_t begin = 0;
  std::size_t end = session.pending.size();
  while (begin < end) {
    const std::size_t middle = begin + (end - begin) / 2;
    session.pending[middle].number < number ? begin = middle + 1 : end = middle;
  }
  return begin;
}

void Clients::lose_write(Session& session, const CommandHeader& header, Arguments arguments, Outcome outcome) {
  // Earlier reads are cancelled too. Any read whose ReadIndex round had passed has been answered already.
  while (!session.pending.empty() && session.pending.front().kind != Pending::Kind::kWrite) {
    session.pending.front().cancelled = true;
    if (read_awaits_write(session)) break;
    drain(session);
  }
  const std::size_t place = place_of(session, header.number);
  if (place == session.pending.size()) return;
  Pending* const lost = &session.pending[place];
  // A fragmented command is answered only once.
  if (lost->kind != Pending::Kind::kWrite || lost->number != header.number) return;
  cancel_readers(session, place);
  ++statistics_.lost_writes;
  const bool whole = header.id != commands::CommandId::kTransaction && header.id != commands::CommandId::kFragment;
  const auto say = [&](resp::Writer& reply) {
    if (outcome == Outcome::kUnknown) {
      reply.error("INDOUBT outcome unknown: the write may or may not take effect");
    } else if (lost->command->id == commands::CommandId::kMigrate) {
      reply.error(Migrations::kCopiedOnly);
    } else {
      redirect(session, *lost, whole ? arguments : Arguments{}, reply);
    }
  };
  if (place == 0) {
    {
      const ClientOutput::Reply written(output_, session, lost->silent);
      say(session.writer());
    }
    answered_write(session, session.last_write_index);
    return;
  }
  // Older writes of the connection are still in flight, so this reply is queued after theirs (pitfall H1).
  lost->offset = session.arena.size();
  resp::Writer writer(session.arena, session.writer().protocol());
  say(writer);
  lost->size = session.arena.size() - lost->offset;
  lost->kind = Pending::Kind::kReply;
  settled_write(session, lost->may_wait);
  if (session.proxied) drain(session);
}

// Cancels the reads whose barrier was this write's batch. They directly follow this write or a later write of that
// batch.
void Clients::cancel_readers(Session& session, std::size_t write) {
  const std::uint64_t batch = session.pending[write].batch;
  for (std::size_t place = write + 1; place < session.pending.size(); ++place) {
    Pending& pending = session.pending[place];
    if (pending.kind == Pending::Kind::kWrite || pending.batch > batch) return;
    if (pending.kind == Pending::Kind::kRead && batch != 0 && pending.batch == batch) pending.cancelled = true;
  }
}

bool Clients::cluster_enabled() const {
  const std::string& setting = settings_.values().cluster_enabled;
  if (setting != "auto") return setting == "yes";
  const std::size_t members = group_.raft() != nullptr ? group_.raft()->configuration().members().size()
                                                       : settings_.values().initial_cluster.size();
  return members > 1;
}

std::string Clients::cluster_down() const {
  const std::string why = trouble_();
  return std::string("CLUSTERDOWN The cluster ") + (why.empty() ? "is down" : why);
}

}  // namespace redraft::replica
