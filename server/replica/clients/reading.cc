#include <array>
#include <exception>
#include <set>
#include <utility>

#include "base/out_of_memory.h"
#include "server/replica/clients/clients.h"
#include "server/replica/clients/prefetching.h"
#include "server/replica/slice.h"
#include "server/replica/state/lookahead.h"

// Runs reads after their barrier (ReadIndex, thesis 6.4, or a lease, 6.4.1), and keeps a connection's replies in order.

namespace redraft::replica {

namespace {

// A megabyte of input can request tens of thousands of values. Yield to Raft after this many replies or bytes.
constexpr std::size_t kReadsPerPump = 128;
constexpr std::size_t kBytesPerPump = std::size_t{1} << 20;

// The most buffer capacity that a connection keeps after a large pipeline.
constexpr std::size_t kArenaKept = std::size_t{64} << 10;
constexpr std::size_t kPendingKept = 1024;  // requests

}  // namespace

// Serves the reads whose round has passed, until the time slice is over.
void Clients::pass_read_rounds() {
  const Slice slice(host_);
  std::size_t prefetched = 0;
  std::size_t served = 0;
  for (auto sessions = group_.reads().ready(state_.applied()); !sessions.empty();
       sessions = group_.reads().ready(state_.applied())) {
    if (served++ % kSessionsPrefetched == 0) prefetch_for_replies(sessions_, sessions);
    if (prefetched == 0) prefetched = prefetch_reads(sessions);
    --prefetched;
    Session* const session = sessions_.find(sessions.front());
    group_.reads().served();
    if (session != nullptr) drain(*session);
    if (slice.over()) return;
  }
}

// Prefetches the keys of the pending reads of the first few sessions. Returns the number of sessions covered.
std::size_t Clients::prefetch_reads(std::span<const SessionId> sessions) {
  KeyGroup group;
  CommandHeader header;
  std::size_t seen = 0;
  std::size_t looked_at = 0;  // bounds the scan, since many reads have no key
  for (; seen < sessions.size() && !group.full() && looked_at < kReadsPerPump; ++seen) {
    Session* const session = sessions_.find(sessions[seen]);
    if (session == nullptr) continue;
    for (Pending& pending : session->pending) {
      if (pending.kind != Pending::Kind::kRead || group.full() || ++looked_at > kReadsPerPump) break;
      pending.prefetched = true;
      if (pending.refused) continue;
      CommandReader reader(std::string_view(session->arena).substr(pending.offset, pending.size));
      if (reader.next(header, lookahead_arguments_)) group.add(*pending.command, pending.db, lookahead_arguments_);
    }
  }
  group.prefetch(*state_.store());
  return seen;
}

// Called when leadership changes. Reads that waited for a ReadIndex round have not been answered, so each is redirected
// in request order. A session is listed once per read but scanned only once.
void Clients::cancel_reads() {
  const std::uint64_t passed = group_.reads().passed();
  std::set<SessionId> cancelled;
  for (const ReadRounds::Round& round : group_.reads().take_all()) {
    for (const SessionId id : round.sessions) {
      Session* const session = sessions_.find(id);
      if (session == nullptr || !cancelled.insert(id).second) continue;
      for (Pending& pending : session->pending) {
        if (pending.kind == Pending::Kind::kRead && pending.round > passed) pending.cancelled = true;
      }
      drain(*session);
    }
  }
}

// Writes the replies that are due at the front of the session, in the order of its requests.
void Clients::drain(Session& session) {
  std::size_t pumped_at = session.output().size();
  for (std::size_t served = 0; !session.pending.empty(); ++served) {
    if (served % kReadsPerPump == kReadsPerPump - 1 || session.output().size() >= pumped_at + kBytesPerPump) {
      host_.pump();
      pumped_at = session.output().size();
    }
    Pending& head = session.pending.front();
    if (head.kind == Pending::Kind::kWrite) return;
    if (head.kind == Pending::Kind::kRead) {
      const bool passed =
          head.batch != 0 ? head.batch <= group_.resolved_batch() : head.round <= group_.reads().passed();
      if (head.cancelled && read_awaits_write(session)) return;
      if (head.blocked || (!head.cancelled && (!passed || waits_for_reader(session)))) return;
      if (!head.prefetched && !head.cancelled && session.pending.size() > 1) prefetch_reads(std::array{session.id()});
      if (!run_read(session)) return;
      end_read_wait(session);
    } else {
      const ClientOutput::Reply written(output_, session, head.silent);
      session.output().append(session.arena, head.offset, head.size);
    }
    session.pending.pop_front();
  }
  session.arena.clear();
  if (session.arena.capacity() > kArenaKept) session.arena.shrink_to_fit();
  session.pending.trim(kPendingKept);
  if (session.held(Hold::kOrder)) resume(session, Hold::kOrder);
  if (session.closing) close_now(session);
}

// True if the session's first request is a cancelled read whose redirect has to wait for a later write of the same
// pipeline. If that write commits, the read runs just before it; a proxy could no longer send it to the next leader.
bool Clients::read_awaits_write(const Session& session) {
  return session.proxied && session.writes_pending > 0 && session.pending.front().kind == Pending::Kind::kRead;
}

// Runs the read at the front of the session's queue. Returns false if the read has to wait, either for a stream to
// change (waiting_reads.cc) or because it met a key whose expiry time lies between the last applied clock and the
// leader's. An expiry that a client has seen must be committed, so such a read waits for an entry that carries the
// leader's clock.
bool Clients::run_read(Session& session) {
  Pending& head = session.pending.front();
  // Skip pure reads for a client that can no longer be written to. WATCH and MIGRATE have side effects, so they still
  // run.
  if (session.deaf && head.command->is(commands::kReadonly)) return true;
  // A yield inside a long read never runs another read, but a read inside apply may. Reuse one vector per nesting
  // depth.
  if (read_depth_ == read_commands_.size()) read_commands_.emplace_back();
  std::vector<std::string_view>& arguments = read_commands_[read_depth_++];
  CommandReader reader(std::string_view(session.arena).substr(head.offset, head.size));
  CommandHeader header;
  const bool whole = reader.next(header, arguments);
  ensure(whole, "a session's arena holds whole commands");
  const Once once = take_id(header, arguments);
  bool answered = true;
  {
    const Pushes::Running running(pushes_);
    const ClientOutput::Reply written(output_, session, head.silent);
    const std::uint64_t outer = std::exchange(running_.session, session.id());
    if (head.cancelled) {
      redirect(session, head, head.refused ? Arguments() : Arguments(arguments), session.writer());
    } else if (!once.id.empty() && answer_as_retry(session, head, once.id)) {
      // An earlier attempt has decided the reply.
    } else if (head.refused) {
      session.writer().error(arguments.front());
    } else if (head.command->id == commands::CommandId::kWatch) {
      const std::uint64_t clock_ms = group_.clock_ms();
      host_.read_ran(session, head.number, {state_.applied().value, state_.applied_commands(), clock_ms});
      run_watch(session, arguments);
      output_.executed(session, *head.command, arguments, host_.measure_ns(), {});
    } else {
      answered = execute_read(session, head, arguments, once);
    }
    running_.session = outer;
  }
  --read_depth_;
  if (answered && head.tries) --session.tries;
  return answered;
}

// The user's rights may have changed since the read was sent: while it waited for its barrier, or for a stream.
bool Clients::refuse_read(Session& session, const Pending& head, Arguments arguments) {
  if (!session.restricted) return false;
  const std::string why = state_.refusal(session.user_id, *head.command, arguments);
  if (why.empty()) return false;
  denied(*head.command, arguments, "toplevel");
  session.writer().error(why);
  return true;
}

bool Clients::execute_read(Session& session, Pending& head, Arguments arguments, const Once& once) {
  Random random(group_.next_seed());
  const bool by_leader_clock = group_.leading() && !head.settled;
  const std::uint64_t clock_ms = by_leader_clock ? group_.clock_ms() : state_.store()->clock_ms();
  state_.store()->begin_read(clock_ms);
  const auto start = session.writer().defer();
  commands::Context context = state_.context(session.writer(), random);
  context.command = head.command;
  context.arguments = arguments;
  context.db = head.db;
  context.clock_ms = clock_ms;
  context.may_block = false;
  commands::ReadWait wait;
  if (head.command->is(commands::kBlocking) && !head.settled) context.read_wait = &wait;
  context.migration = migrations_.wanted();
  context.user = session.user_id;
  running_.caching = head.caching;
  const std::size_t begin = session.output().size();
  const std::uint64_t begin_ns = running_.queued_began_ns = host_.measure_ns();
  output_.inner_runs().begin_read();
  state_.store()->access_clock().set_touching(!session.no_touch);
  Monitors::Held lines(monitors_);
  try {
    const OnOutOfMemory only_a_read(OnOutOfMemory::kThrow);  // also applies between two commands of an entry
    if (head.command->id == commands::CommandId::kExec) {
      state_.run_transaction(context);
      if (!state_.scripts().wants_log()) session.db = context.db;
    } else if (!refuse_read(session, head, arguments)) {
      commands::execute(context);
    }
  } catch (const std::exception& error) {  // a read has changed nothing except this reply
    session.writer().rollback(start);
    session.writer().error(std::string("ERR ") + error.what());
  }
  lines.end();
  if (session.tracking != nullptr && head.command->id != commands::CommandId::kExec) {
    events_.remember_read(session, *head.command, arguments, head.caching);
  }
  const bool needs_clock = state_.store()->end_read() && by_leader_clock;
  const bool again = state_.scripts().wants_log() || needs_clock || !still_leads(head);
  output_.inner_runs().end_read(session, !again, now_.wall_ms);
  if (state_.scripts().take_wants_log()) {
    session.writer().rollback(start);
    return move_to_log(session, head, arguments, once);
  }
  if (again) {
    session.writer().rollback(start);
    needs_clock ? wait_for_entry(session, head) : wait_for_round(session, head);
    return false;
  }
  if (context.blocked && head.command->id == commands::CommandId::kMigrate) return migrations_.begin(session, head);
  if (context.blocked) {
    if (monitors_.any() && session.blocked_command == nullptr) {
      output_.show(&session, self_.node, head.db, *head.command, arguments);
    }
    begin_read_wait(session, head, std::move(wait));
    return false;
  }
  host_.read_ran(session, head.number, {state_.applied().value, state_.applied_commands(), clock_ms});
  lines.show();
  output_.executed(session, *head.command, arguments, begin_ns, session.output_from(begin));
  statistics_.keyspace_hits += state_.store()->take_read_hits();
  statistics_.keyspace_misses += state_.store()->take_read_misses();
  return true;
}

// Checks the lease again after the read has run (pitfall C4). If it has expired, the caller asks a quorum instead.
bool Clients::still_leads(const Pending& read) const {
  if (read.batch != 0 || read.round <= group_.reads().passed_by_quorum()) return true;
  return group_.raft()->lease_holds(host_.monotonic_us());
}

void Clients::wait_for_entry(Session& session, Pending& read) {
  read.round = 0;
  read.batch = group_.want_entry(session.id());
}

void Clients::wait_for_round(Session& session, Pending& read) {
  read.round = group_.reads().join(session.id());
}

}  // namespace redraft::replica
