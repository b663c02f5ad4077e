#include "server/replica/clients/writes/applied_replies.h"

#include <utility>
#include <vector>

#include "resp/number.h"
#include "server/commands/memory/transient_memory.h"
#include "server/replica/clients/blocking/unblocking.h"
#include "server/replica/clients/reads/prefetching.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

namespace {

// The buffer for discarded replies is shrunk when its capacity exceeds this many bytes.
constexpr std::size_t kUnreadKept = std::size_t{4} << 20;

// Returns the arguments that the client sent, or only the command name if the node logged a different command for it.
// `words` stores any result that is built here.
std::span<const std::string_view> sent(const Command& command, const Applied& applied, const Ran& ran,
                                       std::vector<std::string_view>& words) {
  const auto same = [&](CommandId id) { return id == CommandId::kTransaction || id == command.id; };
  if (same(applied.header.id)) return applied.arguments;
  CommandReader reader(ran.whole);
  CommandHeader header;
  if (!reader.next(header, words) || !same(header.id)) words.assign(1, command.name);
  return words;
}

// A transaction that was logged again before its first attempt was applied gets the stored reply. That reply says that
// its SELECT has succeeded, so the connection must use that database.
void repeat_select(Session& session, const Applied& command, std::string_view reply, const store::Store& store) {
  if (command.header.id != CommandId::kTransaction || command.arguments.size() != 3) return;
  if (!reply.starts_with('*') || reply.starts_with("*-1")) return;
  CommandReader reader(command.arguments[2]);
  std::vector<std::string_view> arguments;
  for (CommandHeader header; reader.next(header, arguments);) {
    if (header.id != CommandId::kSelect || arguments.size() != 2) continue;
    const std::int64_t db = resp::parse_int64(arguments[1]).value_or(-1);
    if (db >= 0 && db < static_cast<std::int64_t>(store.database_count())) session.db = static_cast<std::uint32_t>(db);
  }
}

}  // namespace

AppliedReplies::AppliedReplies(const ClientServices& services, RunningCommand& running, Pushes& pushes,
                               Tracking& tracking, Monitors& monitors, RedisReplicas& redis_replicas, Events& events,
                               BlockedClients& blocked, Idempotency& idempotency, ReplyOrder& reply_order,
                               ProxySessions& proxy_sessions, ProxiedPublishers& publishers)
    : ClientComponent(services),
      running_(running),
      pushes_(pushes),
      tracking_(tracking),
      monitors_(monitors),
      redis_replicas_(redis_replicas),
      events_(events),
      blocked_(blocked),
      idempotency_(idempotency),
      reply_order_(reply_order),
      proxy_sessions_(proxy_sessions),
      publishers_(publishers) {
  serving_.discard.set_gate(commands::is_storable_size);
}

void AppliedReplies::batch_begins(const Batch& batch) {
  serving_.writers = batch.writers;
  serving_.ended_ns = serving_.untimed = 0;
  // Sessions are prefetched in groups of kSessionsPrefetched. Prefetch the first group here, which may be smaller;
  // `open` prefetches each later group when it reaches it.
  prefetch_for_replies(sessions_, serving_.writers.first(batch.writers.size() % kSessionsPrefetched));
}

void AppliedReplies::batch_applied(const Batch& batch) {
  reply_order_.drain_all(batch.writers);
  reply_order_.drain_all(batch.readers);
}

resp::Writer& AppliedReplies::open(const Applied& command) {
  events_.command_begins();
  SessionId writer = kNoSession;
  if (!serving_.writers.empty()) {
    if (serving_.writers.size() % kSessionsPrefetched == 0) prefetch_for_replies(sessions_, serving_.writers);
    writer = serving_.writers.front();
    serving_.writers = serving_.writers.subspan(1);
  }
  serving_.session = writer == kNoSession ? nullptr : sessions_.find(writer);
  serving_.gone = writer != kNoSession && serving_.session == nullptr;
  if (serving_.session != nullptr) {
    if (!serving_.session->awaits_write()) reply_order_.answer_before_write(*serving_.session);
    ensure(!serving_.session->pending.empty() && serving_.session->pending.front().number == command.header.number,
           "a connection's writes are applied in the order they were sent (pitfall H1)");
  }
  pushes_.begin_command();
  state_.store()->access_clock().set_touching(serving_.session == nullptr || !serving_.session->options.no_touch);
  if (command.is_measured && monitors_.any()) serving_.lines.emplace(monitors_);
  if (serving_.session == nullptr) {
    running_.session = 0;
    const Command* const shown = monitors_.any() ? commands::find_command(command.header.id) : nullptr;
    if (shown != nullptr) output_.show(nullptr, command.node, command.header.db, *shown, command.arguments);
    serving_.discard.set_protocol(resp::Writer::Protocol::kResp2);
    return serving_.discard;
  }
  if (command.is_measured) output_.inner_runs().begin_read();
  running_.session = serving_.session->id();
  running_.caching = serving_.session->pending.front().caching;
  serving_.begin = serving_.session->output().size();
  const std::uint64_t ended_ns = std::exchange(serving_.ended_ns, 0);
  serving_.began_ns = running_.queued_began_ns = ended_ns != 0 ? ended_ns : host_.measure_ns();
  return serving_.session->writer();
}

// In a run of writes, the measured time of each begins where the previous one's ends.
[[gnu::always_inline]] inline void AppliedReplies::record_execution(Session& session, const Command& sent_as,
                                                                    const Applied& command, const Ran& ran) {
  const bool is_as_sent = command.header.id == sent_as.id;
  const std::string_view reply(session.output().data() + serving_.begin, session.output().size() - serving_.begin);
  const bool continues = !serving_.writers.empty() && serving_.writers.front() == session.id() &&
                         session.pending.size() > 1 && session.pending[1].kind == Pending::Kind::kWrite;
  if (continues && is_as_sent &&
      output_.may_stay_untimed(session, sent_as, command.arguments, reply, session.pending[1], serving_.untimed)) {
    ++serving_.untimed;
    serving_.ended_ns = serving_.began_ns;
    return;
  }
  if (const std::uint32_t untimed = std::exchange(serving_.untimed, 0)) {
    serving_.began_ns = output_.time_untimed(sent_as, serving_.began_ns, untimed, untimed + 1);
  }
  const Arguments shown = is_as_sent ? command.arguments : sent(sent_as, command, ran, serving_.words);
  const std::uint64_t taken_ns = output_.executed(session, sent_as, shown, serving_.began_ns, reply);
  group_.command_took(command.header.id, taken_ns);
  if (continues) serving_.ended_ns = serving_.began_ns + taken_ns;
  if (!is_as_sent) serving_.words = std::vector<std::string_view>();
}

void AppliedReplies::close(const Applied& command, const Ran& ran) {
  if (commands::Effects* const effects = redis_replicas_.effects()) effects->flush();
  if (ran.id) idempotency_.applied(*ran.id);
  if (ran.is_read || command.is_measured) end_read(command, ran);
  if (serving_.session == nullptr) {
    serving_.discard.omits() ? serving_.discard.rollback(serving_.empty) : serving_.unread.clear();
    if (serving_.unread.capacity() > kUnreadKept) serving_.unread.shrink_to_fit();
    blocked_.finish_served();
    // A disconnected client must not stay blocked. It is unblocked through a log entry, so that every node does the
    // same.
    if (serving_.gone && ran.waits) withdraw_blocked(group_, command.caller());
    pushes_.end_command();
    return;
  }
  Session& session = *serving_.session;
  if (ran.is_deferred) [[unlikely]] {
    return close_deferred(session);
  }
  if (ran.selected) session.db = *ran.selected;
  if (ran.earlier_index != 0) repeat_select(session, command, session.output_from(serving_.begin), *state_.store());
  const Pending& head = session.pending.front();
  if (ran.waits) {  // the command is counted when it is unblocked
    if (monitors_.any() && session.blocked_command == nullptr) {
      output_.show(&session, self_.node, command.header.db, *head.command, command.arguments);
    }
  } else if (head.command != nullptr && static_cast<std::size_t>(head.command->id) < statistics_.per_command.size()) {
    record_execution(session, *head.command, command, ran);
  }
  // A large commit arrives in fragments.
  if (command.header.id == CommandId::kShardCommit || command.header.id == CommandId::kFragment) [[unlikely]] {
    output_.commit_replied(session, serving_.begin);
  }
  output_.end_reply(session, head.silent, serving_.begin);
  if (session.proxy.sharded) publishers_.applied(session, serving_.begin);
  pushes_.end_command();
  // The stored index of an earlier attempt is a fencing token, which may come from another shard's log.
  const std::uint64_t token = ran.earlier_index != 0 ? ran.earlier_index : state_.token();
  const std::uint64_t index = ran.is_read ? session.writes.last_index : std::min(token, state_.applied().value);
  if (!ran.waits && !ran.is_read) session.writes.last_token = token;
  ran.waits ? blocked_.begin(session, ran.timeout_ms) : reply_order_.answered_write(session, index);
  blocked_.finish_served();
}

void AppliedReplies::close_deferred(Session& session) {
  if (const std::uint32_t untimed = std::exchange(serving_.untimed, 0)) {
    output_.time_untimed(*session.pending.front().command, serving_.began_ns, untimed, untimed);
  }
  if (!session.proxy.link->awaits_retry) proxy_sessions_.defer(session);
  pushes_.end_command();
  reply_order_.answered_write(session, session.writes.last_index);
}

// Only the client's own node counts and tracks a logged read. A deferred one leaves no trace.
void AppliedReplies::end_read(const Applied& command, const Ran& ran) {
  if (serving_.lines) {
    serving_.lines->end();
    if (!ran.is_deferred) serving_.lines->show();
    serving_.lines.reset();
  }
  const std::uint64_t hits = state_.store()->take_read_hits();
  const std::uint64_t misses = state_.store()->take_read_misses();
  if (serving_.session == nullptr) return;
  Session& session = *serving_.session;
  if (command.is_measured) output_.inner_runs().end_read(session, !ran.is_deferred, now_.wall_ms);
  if (ran.is_deferred) return;
  statistics_.keyspace_hits += hits;
  statistics_.keyspace_misses += misses;
  if (session.tracking == nullptr || ran.refused) return;
  events_.remember_read(session, *session.pending.front().command, command.arguments, running_.caching);
}

void AppliedReplies::queued_ran(const commands::Context& transaction, const Command& command, Arguments arguments,
                                std::string_view reply) {
  Session* const session = tracking_.any() || monitors_.any() ? sessions_.find(running_.session) : nullptr;
  if (running_.session != 0) {
    if (session != nullptr && session->tracking != nullptr) {
      events_.remember_read(*session, command, arguments, running_.caching);
    }
    output_.executed_queued(running_.session, command, arguments, running_.queued_began_ns, reply);
    running_.queued_began_ns = host_.measure_ns();
  }
  if (monitors_.any() && !state_.scripts().wants_log()) {
    output_.show(session, transaction.origin.node, transaction.db, command, arguments);
  }
}

}  // namespace redraft::replica
