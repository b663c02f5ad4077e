#include "server/replica/clients/proxy_sessions.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "base/planted.h"
#include "resp/number.h"
#include "server/replica/clients/writes/request_encoding.h"
#include "server/replica/state/session_marks.h"

namespace redraft::replica {

using store::SessionTable;

namespace {

// No client waits for the end of a session or for a confirmation, so they share entries with other commands.
constexpr std::uint64_t kSessionChangeDelay_us = 100'000;
// Stored replies up to this size stay until the session's next write confirms them.
constexpr std::size_t kIdleReplyBytesMax = std::size_t{4} << 10;

}  // namespace

ProxySessions::ProxySessions(const ClientServices& services, ProxiedClients& proxied, Closer& closer, ReadyQueue& ready,
                             Proposer& proposer)
    : settings_(services.settings),
      group_(services.group),
      state_(services.state),
      self_(services.self),
      now_(services.now),
      sessions_(services.sessions),
      output_(services.output),
      proxied_(proxied),
      closer_(closer),
      ready_(ready),
      proposer_(proposer) {}

// OUTCOME reveals the replies of another connection, so it counts only right after a proven handshake.
bool ProxySessions::is_form(const Session& session, Arguments arguments) {
  if (arguments[0] != "CLIENT" || session.proxy.proven_request == 0) return false;
  if (arguments[2] == "OUTCOME") return arguments.size() == 6 && session.command_number == session.proxy.proven_request;
  return (arguments[2] == "SEEN" && arguments.size() == 5) || (arguments[2] == "SESSION" && arguments.size() == 7) ||
         (arguments[2] == "END" && arguments.size() == 3);
}

bool ProxySessions::serve(Session& session, Arguments arguments) {
  const auto number = [arguments](std::size_t at) { return resp::parse_uint64(arguments[at]).value_or(0); };
  if (arguments[2] == "SEEN") {
    if (session.proxy.session != nullptr) confirm(session, number(3), number(4));
  } else if (arguments[2] == "END") {
    session.proxy.link->ends_session = true;
    if (session.proxy.session != nullptr) session.proxy.session->confirmed = ~std::uint64_t{0};
  } else if (!session.pending.empty()) {
    session.hold(Hold::kOrder);
    return false;
  } else if (arguments[2] == "SESSION" && level_is_rising()) {
    awaiting_level_.push_back(session.id());
    session.hold(Hold::kOutcome);
    return false;
  } else if (arguments[2] == "SESSION") {
    begin(session, number(3) != 0, {number(4), number(5)});
    if (number(6) != 0) session.proxy.misrouted = true;
  } else {
    ask(session, {number(3), number(4)}, number(5));
  }
  return true;
}

// ---- A session's requests

bool ProxySessions::is_available() const {
  return group_.leading() && state_.applied_level() >= commands::kFourthLevel;
}

// A new cluster may be bootstrapped before its members know each other's levels. Level 4 then begins with the next
// entry, which must not be the first write of a proxied client.
bool ProxySessions::level_is_rising() const {
  return group_.leading() && state_.applied_level() < commands::kFourthLevel && !state_.replaying() &&
         group_.takes_writes() && group_.feature_level() >= commands::kFourthLevel;
}

void ProxySessions::await_level() {
  if (!level_is_rising()) {
    for (const SessionId id : std::exchange(awaiting_level_, {})) {
      if (Session* const session = sessions_.find(id)) ready_.resume(*session, Hold::kOutcome);
    }
  } else if (const std::uint64_t term = group_.raft()->term().value; std::exchange(raised_term_, term) != term) {
    static_cast<void>(group_.want_entry(kNoSession));
  }
}

// The reply has the term, or 0 without a session; the connection; the number of its last request; and 1 if this node
// renames commands.
void ProxySessions::begin(Session& session, bool wanted, const Key& previous) {
  const Key key{wanted && is_available() ? group_.raft()->term().value : 0, connection_of(self_, session)};
  session.proxy.link->wants_session = wanted;
  const bool is_current = group_.leading() && previous == Key{group_.raft()->term().value, key.connection};
  if (previous.term != 0 && !is_current) endings_.push_back({previous, true});
  session.proxy.session.reset();
  if (key.term != 0) {
    session.proxy.session = std::make_unique<ProxySession>();
    session.proxy.session->term = key.term;
    session.proxy.session->confirmed = session.command_number;
  }
  session.writer().simple(fmt::format("SESSION {} {} {} {}", key.term, key.connection, session.command_number,
                                      settings_.values().renamed_commands.empty() ? 0 : 1));
  output_.report(session);
}

void ProxySessions::confirm(Session& session, std::uint64_t confirmed, std::uint64_t writes_until) {
  ProxySession& own = *session.proxy.session;
  own.confirmed = std::min(confirmed, session.command_number);
  own.writes_until = writes_until;
  while (!own.unlogged.empty() && own.unlogged.front().number <= own.confirmed) own.unlogged.pop_front();
  if (writes_until > session.command_number || !group_.leading() || !group_.takes_writes()) return;
  // No write follows that would carry the confirmation.
  const SessionTable::Session* const record =
      state_.store()->session_table().find({own.term, connection_of(self_, session)});
  if (record != nullptr && record->bytes > kIdleReplyBytesMax) log_replies(session, own.confirmed + 1);
}

// A read that is not logged delays the write after it by a commit, because its reply must be logged first.
bool ProxySessions::logs_read(const Session& session) const {
  return session.command_number <= session.proxy.session->writes_until && session.tracking == nullptr &&
         !session.options.import_source && group_.takes_writes() && !state_.disputed() &&
         !group_.poison().reads().is_watchful();
}

void ProxySessions::mark(Session& session, CommandHeader& header) {
  ProxySession& own = *session.proxy.session;
  if (!own.unlogged.empty() && own.unlogged.front().number < header.number) log_replies(session, header.number);
  session.proxy.link->recorded_term = own.term;
  const bool reply_is_local = header.number == session.command_number && session.transaction.has_local_reply;
  add_mark({own.term, own.confirmed, session.writer().resp3(), reply_is_local}, header);
}

void ProxySessions::log_replies(Session& session, std::uint64_t before) {
  ProxySession& own = *session.proxy.session;
  std::vector<std::string> words{std::string(session_change::kReplies)};
  for (; !own.unlogged.empty() && own.unlogged.front().number < before; own.unlogged.pop_front()) {
    words.push_back(std::to_string(own.unlogged.front().number));
    words.push_back(std::move(own.unlogged.front().text));
  }
  CommandHeader header{
      .id = commands::CommandId::kProxySession, .connection = connection_of(self_, session), .number = before};
  add_mark({.term = own.term, .confirmed = own.confirmed}, header);
  group_.log_deferred(header, std::vector<std::string_view>(words.begin(), words.end()), kSessionChangeDelay_us);
}

// ---- After a failover

// A session of this term may still have commands on their way into the log. Closing it there makes its outcome final.
void ProxySessions::ask(Session& session, const Key& key, std::uint64_t confirmed) {
  if (group_.leading() && key.term == group_.raft()->term().value) {
    Session* const earlier = find_caller(self_, sessions_, {self_.node, key.connection, 0});
    if (earlier != nullptr && earlier != &session && !earlier->closing) closer_.kill(*earlier);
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
    reply.error("CLUSTERDOWN The leader has changed");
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
  if (!sessions_.linked().empty()) await_level();
  if (!is_available()) {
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
