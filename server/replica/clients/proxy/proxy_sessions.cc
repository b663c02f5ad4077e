#include "server/replica/clients/proxy/proxy_sessions.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "base/planted.h"
#include "server/commands/read_meter.h"
#include "server/commands/scripts.h"
#include "server/replica/clients/writes/request_encoding.h"
#include "server/replica/state/session_marks.h"

namespace redraft::replica {

using store::SessionTable;

namespace {

// No client waits for the end of a session or for a confirmation, so they share entries with other commands.
constexpr std::uint64_t kSessionChangeDelay_us = 100'000;

// Every node would run a logged script, so one that has only read so far is logged only if a write is likely to follow.
// The proxy cannot tell whether a later script writes, but it probably does if the connection has just written.
bool precedes_likely_write(const Session& session) {
  constexpr std::uint64_t kRecentRequests = 256;
  const std::uint64_t last_write = session.proxy.link->last_write;
  return session.command_number < session.proxy.session->sure_writes_until ||
         (last_write != 0 && session.command_number <= last_write + kRecentRequests);
}

}  // namespace

ProxySessions::ProxySessions(const ClientServices& services, ProxiedClients& proxied, Closer& closer, ReadyQueue& ready,
                             Proposer& proposer, WatchedKeys& watched_keys)
    : ClientComponent(services),
      proxied_(proxied),
      closer_(closer),
      ready_(ready),
      proposer_(proposer),
      watched_keys_(watched_keys) {}

// OUTCOME reveals the replies of another connection, so it counts only right after the handshake.
bool ProxySessions::is_form(const Session& session, Arguments arguments) {
  using namespace protocol;
  if (is_named<Seen, RestoreWatches, BeginSession, EndSession, Retry>(arguments)) return true;
  return parse<AskOutcome>(arguments) && session.command_number == session.proxy.handshake_request;
}

bool ProxySessions::serve(Session& session, Arguments arguments) {
  using protocol::parse;
  const auto is_shown = [&](const Key& key, std::optional<std::uint64_t> ticket) {
    const ProxyProofs& proofs = proxied_.proofs();
    return !session.on_standalone_link() || proofs.is_valid_ticket(session, proofs.subject_of(key), ticket.value_or(0));
  };
  if (const auto seen = parse<protocol::Seen>(arguments)) {
    if (session.proxy.session != nullptr) confirm(session, *seen);
  } else if (parse<protocol::EndSession>(arguments)) {
    return end(session);
  } else if (!session.pending.empty()) {
    session.hold(Hold::kOrder);
    return false;
  } else if (const auto watches = parse<protocol::RestoreWatches>(arguments)) {
    const bool is_restored = watched_keys_.restore(session, watches->descriptions, watches->verified_index);
    is_restored ? session.writer().integer(0) : session.writer().error("ERR The watched keys cannot be restored");
    output_.report(session);
  } else if (parse<protocol::Retry>(arguments)) {
    retry(session);
  } else if (const auto request = parse<protocol::BeginSession>(arguments)) {
    if (!request->awaits_forwarding.has_value()) {  // the proxy would pass the positions of messages on to its client
      if (session.on_standalone_link()) proxied_.reports().refused(session, "level");
      closer_.kill(session);
      return true;
    }
    const Key previous{request->previous_term, request->previous_connection};
    begin(session, *request, is_shown(previous, request->ticket) ? previous : Key{});
    if (request->misrouted) session.proxy.misrouted = true;
  } else if (const auto asked = parse<protocol::AskOutcome>(arguments);
             asked && is_shown({asked->term, asked->connection}, asked->ticket)) {
    ask(session, {asked->term, asked->connection}, asked->answered);
  } else {
    session.writer().error(asked ? "INDOUBT outcome unknown" : "ERR syntax error");
    output_.report(session);
  }
  return true;
}

// Later requests confirm all earlier ones, so they wait until it is known that none of those was deferred.
bool ProxySessions::end(Session& session) {
  session.proxy.link->ends_session = true;
  ProxySession* const own = session.proxy.session.get();
  if (own == nullptr) return true;
  if (own->may_defer && !session.pending.empty()) {
    session.hold(Hold::kOrder);
    return false;
  }
  own->confirmed = ~std::uint64_t{0};
  own->may_defer = false;
  return true;
}

// ---- A session's requests

void ProxySessions::begin(Session& session, const protocol::BeginSession& request, const Key& previous) {
  proxied_.subscribers().follow(session);
  if (request.awaits_forwarding.value_or(false)) proxied_.publishers().await_earlier_messages(session);
  const bool logs_publish = proxied_.publishers().logs_publish(session);
  const bool is_wanted = request.wanted != 0;
  const Key key{is_wanted && group_.leading() ? group_.raft()->term().value : 0, connection_of(self_, session)};
  session.proxy.link->wants_session = is_wanted;
  const bool is_current = group_.leading() && previous == Key{group_.raft()->term().value, key.connection};
  if (previous.term != 0 && !is_current) endings_.push_back({previous, true});
  if (session.proxy.session != nullptr) confirm(session, {.confirmed = session.command_number});
  session.proxy.session.reset();
  if (key.term != 0) {
    session.proxy.session = std::make_unique<ProxySession>(ProxySession{.term = key.term,
                                                                        .logs_publish = logs_publish,
                                                                        .confirmed = session.command_number,
                                                                        .recoverable = session.command_number});
  }
  protocol::SessionBegun begun{.term = key.term,
                               .connection = key.connection,
                               .last_request = session.command_number,
                               .renames_commands = !settings_.values().renamed_commands.empty(),
                               .may_defer = is_wanted,
                               .ticket = 0,
                               .logs_publish = logs_publish};
  if (session.on_standalone_link())
    begun.ticket = proxied_.proofs().ticket_for(session, proxied_.proofs().subject_of(key));
  session.writer().simple(protocol::to_line(begun));
  output_.report(session);
}

void ProxySessions::confirm(Session& session, const protocol::Seen& seen) {
  ProxySession& own = *session.proxy.session;
  own.confirmed = std::max(own.confirmed, std::min(seen.confirmed, session.command_number));
  own.writes_until = seen.writes_until;
  own.sure_writes_until = seen.sure_writes_until;
  if (group_.leading() && group_.takes_writes()) log_confirmation(session);
}

// A few replies stay until the session's next write confirms them. More must not wait for that, because the write may
// be held back, and the replies use the budget of all sessions.
void ProxySessions::log_confirmation(Session& session) {
  const ProxySession& own = *session.proxy.session;
  CommandHeader header{.id = commands::CommandId::kProxySession, .connection = connection_of(self_, session)};
  const SessionTable::Session* const record = state_.store()->session_table().find({own.term, header.connection});
  if (record == nullptr || std::max(record->bytes, record->charge) <= SessionTable::kAllowance) return;
  if (record->replies.front().first > own.confirmed) return;
  header.number = std::min(own.confirmed, session.command_number) + 1;
  add_mark({.term = own.term, .confirmed = own.confirmed}, header);
  group_.log_deferred(header, std::span(&session_change::kReplies, 1), kSessionChangeDelay_us);
}

// The write after a read that is not logged is deferred, until the proxy has confirmed the read's reply.
bool ProxySessions::may_log_read(const Session& session, const commands::Command& command, Arguments arguments) const {
  using commands::CommandId;
  const ProxySession& own = *session.proxy.session;
  if (!own.may_defer || own.needs_confirmation_before(session.command_number) || !session.idempotency_key.empty() ||
      session.options.import_source || !group_.leading() || !group_.takes_writes() || state_.disputed() ||
      group_.poison().reads().is_watchful()) {
    return false;
  }
  const bool is_exec = command.id == CommandId::kExec;
  if (is_exec ? session.transaction.needs_one_node : !commands::may_repeat_on_all_nodes(command)) return false;
  const bool may_write = is_exec ? session.transaction.calls_script : commands::may_only_read(command);
  // A script's flags may demand an error while memory is full, which only the leader knows.
  if (may_write && (!precedes_likely_write(session) || group_.lacks_memory())) return false;
  if (session.proxy.sharded && command.reach == commands::Reach::kKeyspace) return false;
  return !state_.store()->follows() && encoded_size({}, arguments) <= commands::ReadMeter::kBytes;
}

// After a failover, a proxy sends a PUBLISH again only if it was a write of the session. It must therefore learn when
// that changes, which it does by beginning the session again after -DEFERRED.
ProxySessions::Publish ProxySessions::admit_publish(Session& session) {
  const bool is_logged = proxied_.publishers().logs_publish(session);
  const ProxySession* const own = session.proxy.session.get();
  if (own == nullptr || !own->may_defer || own->logs_publish == is_logged || session.transaction.open) {
    if (is_logged && proxied_.may_log_subscribers()) group_.log_script_inputs();
    return is_logged ? Publish::kLogged : Publish::kRelayed;
  }
  if (!session.pending.empty()) {
    session.hold(Hold::kOrder);
    return Publish::kHeld;
  }
  defer(session);
  return Publish::kDeferred;
}

void ProxySessions::mark(Session& session, CommandHeader& header, bool may_defer, bool is_measured) {
  ProxySession& own = *session.proxy.session;
  ensure(!session.proxy.link->awaits_retry, "no request is logged after a deferred one");
  own.note_recoverable(header.number);
  session.proxy.link->recorded_term = own.term;
  add_mark({.term = own.term,
            .confirmed = own.confirmed,
            .resp3 = session.writer().resp3(),
            .reply_is_local = header.number == session.command_number && session.transaction.has_local_reply,
            .may_defer = may_defer && own.may_defer,
            .is_measured = is_measured},
           header);
}

// ---- Deferring

// The pending writes stay, because they are in the log. The state machine defers them too.
void ProxySessions::defer(Session& session) {
  ensure(!std::exchange(session.proxy.link->awaits_retry, true), "the proxy is told of one deferred request at a time");
  ++statistics_.proxy_deferrals;
  session.writer().raw(protocol::kNodeSpeaks);
  session.writer().error(text_of(protocol::Refusal::kDeferred));
  output_.report(session);
  for (std::size_t i = 0; i < session.pending.size(); ++i) {
    Pending& withdrawn = session.pending[i];
    if (withdrawn.kind != Pending::Kind::kReply && !withdrawn.refused) uncount(*withdrawn.command);
    if (i == 0) continue;  // the caller removes it
    withdrawn.silent = true;
    if (withdrawn.kind == Pending::Kind::kWrite) continue;
    if (withdrawn.tries) --session.writes.undecided;
    withdrawn = {.kind = Pending::Kind::kReply, .silent = true, .number = withdrawn.number};
  }
}

// The command is counted again when the proxy resends it. CONFIG RESETSTAT may have run since it was counted.
void ProxySessions::uncount(const commands::Command& command) {
  for (std::uint64_t* const count :
       {&statistics_.commands.total, &statistics_.per_command[static_cast<std::size_t>(command.id)].calls}) {
    if (*count > 0) --*count;
  }
}

// Removes the state that withdrawn requests may have changed, and which the proxy restores next. Commands that change
// any other state wait for all earlier replies, so none of them has run.
void ProxySessions::retry(Session& session) {
  session.proxy.link->awaits_retry = session.proxy.misrouted = false;
  watched_keys_.end_transaction(session);
  session.idempotency_key = {};
  session.consume_caching();
  session.writer().ok();
  output_.report(session);
}

// ---- After a failover

// A session of this term may still have commands on their way into the log. Closing it there makes its outcome final.
void ProxySessions::ask(Session& session, const Key& key, std::uint64_t confirmed) {
  if (group_.leading() && key.term == group_.raft()->term().value) {
    Session* const earlier = find_caller(self_, sessions_, {self_.node, key.connection, 0});
    const bool is_open = earlier != nullptr && earlier != &session && !earlier->closing;
    if (is_open && !planted::is(planted::Bug::kRequestAfterSessionEnd)) closer_.kill(*earlier);
    endings_.push_back({key, false});
  }
  questions_[session.id()] = {key, confirmed, now_.monotonic_us + Group::kDoubtAfter_us + failover_us(settings_)};
  session.hold(Hold::kOutcome);
}

// Returns false if the outcome is not known yet.
bool ProxySessions::answer(Session& session, const Question& question) {
  const SessionTable& table = state_.store()->session_table();
  const SessionTable::Session* const record = table.find(question.key);
  const bool has_expired = record == nullptr && table.has_expired(question.key);
  const bool is_final = state_.applied_term().value > question.key.term ||
                        (record != nullptr && record->closed_ms != 0) || planted::is(planted::Bug::kOutcomeBeforeFinal);
  const bool is_late = now_.monotonic_us >= question.give_up_us;
  resp::Writer& reply = session.writer();
  if (!group_.leading() || question.key.term > group_.raft()->term().value) {
    session.write_not_leader(reply, "CLUSTERDOWN The leader has changed");
  } else if (has_expired || (!is_final && is_late)) {
    reply.error("INDOUBT outcome unknown");
  } else if (!is_final || (record != nullptr && awaits_shards(*record) && !is_late)) {
    return false;
  } else if (record == nullptr || record->last <= question.confirmed) {
    reply.array(0);
  } else {
    write_replies(session, *record, question.confirmed);
  }
  return true;
}

// The reply to a cross-shard write is complete, and may be sent, only when all shards have run their parts.
bool ProxySessions::awaits_shards(const SessionTable::Session& record) const {
  const auto is_newest_commit = [&record](const auto& decision) {
    return decision.second.token == record.commit_token;
  };
  return record.commit_token != 0 &&
         (std::ranges::any_of(state_.store()->shards().decisions, is_newest_commit) ||
          std::ranges::any_of(record.replies, [](const SessionTable::Reply& one) { return one.text.empty(); }));
}

// Writes one string for each request up to the newest that has run. It is empty if the request had no effect and no
// reply was stored.
void ProxySessions::write_replies(Session& session, const SessionTable::Session& record, std::uint64_t confirmed) {
  resp::Writer& reply = session.writer();
  const std::string undelivered = fmt::format("-{}\r\n", kUndeliveredError);
  const bool last_is_undelivered = record.token == record.commit_token && awaits_shards(record);
  auto stored = std::ranges::upper_bound(record.replies, confirmed, {}, &SessionTable::Reply::number);
  reply.array(record.last - confirmed);
  for (std::uint64_t number = confirmed + 1; number <= record.last; ++number) {
    if (stored == record.replies.end() || stored->first > number) {
      reply.bulk("");
      continue;
    }
    reply.bulk(stored->text.empty() || (number == record.last && last_is_undelivered) ? undelivered : stored->text);
    if (stored->number == number) ++stored;
  }
  session.writes.last_token = record.token;
  session.writes.last_index = state_.applied().value;
  // The blocking command that the handshake has announced was served.
  session.proxy.link->wait_began_us = session.proxy.link->wait_rank = 0;
}

// ---- The end of a session

// A proxy sends QUIT only when all earlier requests are answered. The sessions of earlier terms are closed already.
void ProxySessions::closed(const Session& session) {
  questions_.erase(session.id());
  const ProxyLink* const link = session.proxy.link.get();
  if (link == nullptr || link->recorded_term == 0) return;
  const bool is_final = link->ends_session || session.last_command == "quit";
  if (is_final || link->recorded_term == group_.raft()->term().value) {
    endings_.push_back({{link->recorded_term, connection_of(self_, session)}, is_final});
  }
}

void ProxySessions::turn() {
  if (!group_.leading()) {
    endings_.clear();  // the next term closes those sessions
  } else if (const std::uint64_t term = group_.raft()->term().value; std::exchange(offered_term_, term) != term) {
    for (const auto& [id, session] : sessions_.linked()) {
      const bool is_current = session->proxy.session != nullptr && session->proxy.session->term == term;
      if (session->proxy.link->wants_session && !is_current) proxied_.offer_session(*session);
    }
  }
  std::erase_if(endings_, [this](const Ending& ending) {
    // A large command of a client that has disconnected may still be on its way into the log, and must run.
    if (proposer_.is_fragmenting(ending.key.connection)) return false;
    const std::string term = std::to_string(ending.key.term);
    const std::array<std::string_view, 2> words{ending.is_final ? session_change::kEnd : session_change::kClose, term};
    group_.log_deferred({.id = commands::CommandId::kProxySession, .connection = ending.key.connection}, words,
                        questions_.empty() ? kSessionChangeDelay_us : 0);
    return true;
  });
  std::erase_if(questions_, [this](const auto& question) {
    Session& session = *sessions_.find(question.first);
    if (!answer(session, question.second)) return false;
    output_.report(session);
    ready_.resume(session, Hold::kOutcome);
    return true;
  });
}

}  // namespace redraft::replica
