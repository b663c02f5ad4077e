#include <utility>

#include "server/replica/clients/clients.h"
#include "server/replica/clients/prefetching.h"
#include "server/replica/state/debug_poison.h"

// Delivers the state machine's replies to the clients that wait for them on this node.

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

namespace {

constexpr std::size_t kUnreadKept = std::size_t{4} << 20;  // the capacity kept for replies that no client here reads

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

}  // namespace

void Clients::batch_begins(const Batch& batch) {
  serving_.writers = batch.writers;
  // Prefetch the first, partial group. The rest are whole groups, which `open` prefetches as it reaches them.
  prefetch_for_replies(sessions_, serving_.writers.first(batch.writers.size() % kSessionsPrefetched));
}

void Clients::batch_applied(const Batch& batch) {
  drain_all(batch.writers);
  drain_all(batch.readers);
}

void Clients::drain_all(std::span<const SessionId> sessions) {
  for (const SessionId id : sessions) {
    if (Session* session = sessions_.find(id)) drain(*session);
  }
}

// For a command of this node's own batch, the reply goes to the client that sent it. If that client is on another node
// or has disconnected, the reply is discarded.
resp::Writer& Clients::open(const Applied& command) {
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
    answer_overtaken(*serving_.session);
    ensure(!serving_.session->pending.empty() && serving_.session->pending.front().number == command.header.number,
           "a connection's writes are applied in the order they were sent (pitfall H1)");
  }
  pushes_.begin_command();
  state_.store()->access_clock().set_touching(serving_.session == nullptr || !serving_.session->no_touch);
  if (serving_.session == nullptr) {
    running_.session = 0;
    const Command* const shown = monitors_.any() ? commands::find_command(command.header.id) : nullptr;
    if (shown != nullptr) output_.show(nullptr, command.node, command.header.db, *shown, command.arguments);
    serving_.unread.clear();
    if (serving_.unread.capacity() > kUnreadKept) serving_.unread.shrink_to_fit();
    return serving_.nobody;
  }
  running_.session = serving_.session->id();
  running_.caching = serving_.session->pending.front().caching;
  serving_.begin = serving_.session->output().size();
  serving_.began_ns = running_.queued_began_ns = host_.measure_ns();
  return serving_.session->writer();
}

void Clients::close(const Applied& command, const Ran& ran) {
  if (commands::Effects* const effects = redis_replicas_.effects()) effects->settle();
  if (ran.id) proposed_ids_.applied(*ran.id);
  if (serving_.session == nullptr) {
    blocked_.finish_served();
    // A disconnected client must not stay blocked. It is unblocked through a log entry, so that every node does the
    // same.
    if (serving_.gone && ran.waits) blocked_.withdraw(command.caller());
    pushes_.end_command();
    return;
  }
  Session& session = *serving_.session;
  if (ran.selected) session.db = *ran.selected;
  const Pending& head = session.pending.front();
  if (ran.waits) {  // the command is counted when it is unblocked
    if (monitors_.any() && session.blocked_command == nullptr) {
      output_.show(&session, self_.node, command.header.db, *head.command, command.arguments);
    }
  } else if (head.command != nullptr && static_cast<std::size_t>(head.command->id) < statistics_.per_command.size()) {
    std::vector<std::string_view> words;
    const Arguments shown = sent(*head.command, command, ran, words);
    const std::string_view reply = session.output_from(serving_.begin);
    group_.command_took(command.header.id, output_.executed(session, *head.command, shown, serving_.began_ns, reply));
  }
  output_.end_reply(session, head.silent, serving_.begin);
  pushes_.end_command();
  const std::uint64_t index = ran.earlier_index != 0 ? ran.earlier_index : state_.applied().value;
  ran.waits ? blocked_.begin(session, ran.timeout_ms) : answered_write(session, index);
  blocked_.finish_served();
}

// Answers the reads that precede this write on its connection. The write was proposed after them, so it is their
// barrier.
void Clients::answer_overtaken(Session& session) {
  while (!session.pending.empty() && session.pending.front().kind != Pending::Kind::kWrite) {
    Pending& head = session.pending.front();
    if (head.kind == Pending::Kind::kRead) {
      head.batch = 0;
      head.round = 0;
      head.settled = true;
      head.cancelled = head.cancelled && !session.proxied;
      if (!run_read(session)) fail("a read that its own connection's write overtakes needs no later clock");
    } else {
      const ClientOutput::Reply written(output_, session, head.silent);
      session.output().append(session.arena, head.offset, head.size);
    }
    session.pending.pop_front();
  }
}

void Clients::queued_ran(const commands::Context& transaction, const Command& command, Arguments arguments,
                         std::string_view reply) {
  Session* const session = tracking_.any() || monitors_.any() ? sessions_.find(running_.session) : nullptr;
  if (running_.session != 0) {
    if (session != nullptr && session->tracking != nullptr) {
      events_.remember_read(*session, command, arguments, running_.caching);
    }
    output_.executed_inside(running_.session, command, arguments, running_.queued_began_ns, reply);
    running_.queued_began_ns = host_.measure_ns();
  }
  if (monitors_.any() && !state_.scripts().wants_log()) {
    output_.show(session, transaction.origin.node, transaction.db, command, arguments);
  }
}

// Node-local commands of a transaction run only on the client's own node, at their position in the transaction.
void Clients::run_on_node(const Command& command, Arguments arguments, resp::Writer& reply) {
  Session* const session = sessions_.find(running_.session);
  if (session == nullptr) return reply.null();  // the reply is discarded on this node
  if (command.id == CommandId::kUnwatch) return reply.ok();
  answer_local(*session, command, arguments, reply, true);
  host_.pump();  // these commands do not yield, and some of them scan every client
}

// Called after the reply to the session's oldest pending write was written.
void Clients::answered_write(Session& session, std::uint64_t index) {
  const Pending done = session.pending.front();
  session.pending.pop_front();
  session.last_write_index = index;
  settled_write(session, done.may_wait);
  drain(session);
}

void Clients::settled_write(Session& session, bool might_wait) {
  --session.writes_pending;
  if (might_wait) resume(session, Hold::kBlocked);
  if (session.held(Hold::kFragments)) resume(session, Hold::kFragments);
}

// The first argument is the node whose client requested the change. Only a forwarded change is answered here.
void Clients::change_came(const commands::Context& context, std::string_view reply) {
  if (context.arguments[0] != std::to_string(self_.node)) return;
  config_sync_.applied(context.origin, reply);
  const Session* session = find({self_.node, context.origin.connection, context.origin.number});
  if (session != nullptr) answer_forwarded(session->id(), context.origin.number, reply);
}

void Clients::users_replaced(const std::set<std::string>& names) {
  users_.all_changed(names);
  config_sync_.acl_load_applied();
}

void Clients::poisoned(Arguments arguments) {
  const std::optional<DebugPoison> poison = DebugPoison::parse(arguments);
  if (!poison || poison->spared_node == self_.node || (poison->on_replay && !state_.replaying())) return;
  host_.crash(poison->kind);
}

void Clients::denied(const Command& command, Arguments arguments, std::string_view where) {
  users_.note_denial(sessions_.find(running_.session), command, arguments, where, now_);
}

// Updates the state that this node derives from the cluster's settings.
void Clients::settings_changed() {
  const std::uint32_t databases = state_.store()->database_count();
  if (databases < std::exchange(databases_, databases)) {
    sessions_.for_each([&](Session& session) {
      if (session.db >= databases && !session.closing) kill(session);  // selected before this node joined the cluster
    });
  }
  std::uint64_t& bulk_max = settings_.values().proto_max_bulk_len;
  const std::uint64_t before = std::exchange(bulk_max, state_.store()->setting_number("proto-max-bulk-len", bulk_max));
  if (bulk_max == before) return;
  sessions_.for_each([&](Session& session) {
    if (!session.address().own_process) session.parser.set_bulk_max(static_cast<std::int64_t>(bulk_max));
  });
}

void Clients::caught_up() {
  if (!users_.settled()) users_.settle(*state_.store());
}

void Clients::state_replaced() {
  events_.attach_store();
  watches_.change_all();
  watches_.use(*state_.store());
  redis_replicas_.state_replaced();
  users_.adopt();
  events_.forget_tracked();
  events_.miss_messages();
  blocked_.end_in_doubt();
}

bool Clients::snapshot_taken(const std::optional<Error>& error) {
  redis_replicas_.snapshot_over(error.has_value());
  return !error && dump_file_.begin();
}

void Clients::dumped(const BulkDone& done) {
  done.kind == BulkRequest::Kind::kDumpFile ? dump_file_.written(done) : redis_replicas_.dumped(done);
}

void Clients::saved(const std::optional<Error>& error) {
  for (const std::uint64_t session : std::exchange(waiting_for_snapshot_, {})) {
    answer_later(session, [&](resp::Writer& reply) { error ? reply.error("ERR " + error->message) : reply.ok(); });
  }
}

}  // namespace redraft::replica
