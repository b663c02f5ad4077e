#include "server/replica/clients/reads/reads.h"

#include <cstdint>
#include <exception>
#include <string>
#include <utility>

#include "base/flatten.h"
#include "base/out_of_memory.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/scripts.h"
#include "server/replica/clients/backpressure.h"
#include "server/replica/clients/writes/request_encoding.h"
#include "server/replica/state/lookahead.h"
#include "server/replica/state/shards/request_keys.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kPrefetchScanMax = 128;  // the most pending requests that one call of `prefetch` examines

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

// Returns true if the request that is being dispatched was held, and a mark after it has been confirmed meanwhile.
bool precedes_confirmed_mark(const Session& session) {
  return session.proxy.marked_bytes != 0 && session.request_end() <= session.proxy.marked_bytes;
}

}  // namespace

Reads::Reads(const ClientServices& services, RunningCommand& running, Users& users, Pushes& pushes, Monitors& monitors,
             Events& events, ProxiedClients& proxied, ReadWaits& read_waits, Migrations& migrations, Closer& closer,
             Redirects& redirects, WatchedKeys& watched_keys, Idempotency& idempotency, Writes& writes, ShardGate& gate,
             Searches& searches, ClientBudget& budget, std::function<void(Session&)> drain)
    : ClientComponent(services),
      running_(running),
      users_(users),
      pushes_(pushes),
      monitors_(monitors),
      events_(events),
      proxied_(proxied),
      read_waits_(read_waits),
      migrations_(migrations),
      closer_(closer),
      redirects_(redirects),
      watched_keys_(watched_keys),
      idempotency_(idempotency),
      writes_(writes),
      gate_(gate),
      searches_(searches),
      budget_(budget),
      drain_(std::move(drain)) {}

[[gnu::noinline]] void Reads::add(Session& session, const commands::Command& command, Arguments arguments, bool tries,
                                  bool awaits_entry) {
  output_.count(session, command);
  Pending pending{
      .kind = Pending::Kind::kRead, .silent = session.silent, .command = &command, .number = session.command_number};
  pending.tries = tries;
  if (tries) ++session.writes.undecided;
  pending.db = session.db;
  pending.caching = session.consume_caching();
  // Later writes wait until the script has run, so `run` can still correct this.
  if (tries && session.proxy.session != nullptr && may_have_written(command)) {
    session.proxy.session->note_recoverable(pending.number);
  }
  std::vector<std::string_view> with_id;
  if (!session.idempotency_key.empty() && (tries || (group_.leading() && may_have_written(command)))) {
    arguments = append_id(session, pending, arguments, with_id);
  }
  keep_arguments(host_, session, pending, arguments);
  if (!awaits_entry) return place(session, pending);
  pending.batch = group_.want_entry(session.id());
  session.pending.push_back(pending);
}

REDRAFT_FLATTEN void Reads::add_simple(Session& session, const commands::Command& command, Arguments arguments) {
  if (session.tracking != nullptr) return add(session, command, arguments);
  output_.count(session, command);
  Pending pending{.kind = Pending::Kind::kRead,
                  .silent = session.silent,
                  .simple = true,
                  .command = &command,
                  .number = session.command_number,
                  .db = session.db};
  keep_arguments(host_, session, pending, arguments);
  place(session, pending);
}

// Chooses the read's barrier and queues the read. If the connection's last write is in the batch that is still open,
// the read needs no ReadIndex round: that batch is proposed after the read arrived, so it serves as the barrier.
inline void Reads::place(Session& session, Pending& read) {
  const bool is_stale = settings_.values().read_mode == ReadMode::kStale && group_.has_replayed_log();
  if (session.writes.pending > 0 && session.writes.last_batch == group_.open_batch()) {
    read.batch = session.writes.last_batch;
  } else if (is_stale) {
    read.round = group_.reads().passed();
  } else if (session.tracking != nullptr && follows_own_eviction(group_, session)) {
    read.batch = group_.want_entry(session.id());
  } else if (precedes_confirmed_mark(session)) {
    read.round = group_.reads().passed_by_quorum();
    ++statistics_.marked_reads;
    if (session.pending.empty()) group_.reads().add_ready(session.id());
  } else {
    read.round = group_.reads().join(session.id());
  }
  session.pending.push_back(read);
  if (is_stale) drain_(session);
}

// Reads can nest, so there is one reusable argument vector for each depth. A yield inside a long read never runs
// another read, but a read that runs during apply may. The caller decrements `read_depth_`.
std::vector<std::string_view>& Reads::nested_arguments() {
  if (read_depth_ == read_commands_.size()) read_commands_.emplace_back();
  return read_commands_[read_depth_++];
}

// The reads of a run share one context and one time of the leader's clock. Each read's measured time begins where the
// previous one's ends.
std::optional<std::size_t> Reads::run_simple(Session& session) {
  const Pending first = session.pending.front();
  if (!first.simple || session.write_failed) return std::nullopt;
  store::Store& store = *state_.store();
  const bool is_sharded = store.shards().active();
  if (is_sharded && !is_unlocked(store.shards())) return std::nullopt;
  if (group_.expiry_lags()) begin_lazy_expiry(*first.command);
  const bool by_leader_clock = group_.leading() && !first.settled;
  Random random(group_.next_seed());
  commands::Context context = begin_execution(session, first, random);
  std::vector<std::string_view>& arguments = nested_arguments();
  const std::uint64_t outer = std::exchange(running_.session, session.id());
  // The run ends at this size, so that backpressure can stop a client that does not read its replies.
  const std::size_t output_max = session.output().size() + Backpressure::unsent_allowance(group_.machine_memory());
  const std::uint64_t memory = context.memory_left;
  std::uint64_t begin_ns = host_.measure_ns();
  const Pushes::Running running(pushes_);
  const commands::Command* untimed_command = nullptr;
  std::uint32_t untimed = 0;
  std::size_t answered = 0;
  bool waits = false;
  for (; answered < store::Store::kPrefetchMax && !session.pending.empty(); ++answered) {
    Pending& head = session.pending.front();
    const std::size_t begin = session.output().size();
    const bool same_barrier = head.round == first.round && head.batch == first.batch && head.settled == first.settled;
    if (!head.simple || head.cancelled || !same_barrier || head.prefetched != first.prefetched || begin > output_max)
      break;
    kept_arguments(session, head, arguments);
    const store::Store::KnownKey known(store, arguments[1], head.key_hashes);
    if (is_sharded && !serves_keys(store, *head.command, arguments)) break;
    context.command = head.command;
    context.arguments = arguments;
    context.db = head.db;
    store.begin_read(context.clock_ms, session.options.import_source);
    context.memory_left = memory;
    const bool has_run = call_handler(session, head, context);
    const bool needs_clock = store.end_read() && by_leader_clock;
    waits = !has_run || needs_clock || (first.round > group_.reads().passed_by_quorum() && !still_leads(head));
    if (waits) {
      session.output().resize(begin);
      if (has_run) wait_again(session, head, needs_clock);
      break;
    }
    host_.read_ran(session, head.number, {state_.applied().value, state_.applied_commands(), context.clock_ms});
    const std::string_view reply(session.output().data() + begin, session.output().size() - begin);
    if (session.pending.size() > 1 &&
        output_.may_stay_untimed(session, *head.command, arguments, reply, session.pending[1], untimed)) {
      untimed_command = head.command;
      ++untimed;
    } else {
      if (untimed != 0) begin_ns = output_.time_untimed(*head.command, begin_ns, untimed, untimed + 1);
      untimed = 0;
      begin_ns += output_.executed(session, *head.command, arguments, begin_ns, reply);
    }
    count_keyspace_lookups();
    output_.end_reply(session, head.silent, begin);
    session.pending.pop_front();
  }
  if (untimed != 0) output_.time_untimed(*untimed_command, begin_ns, untimed, untimed);
  running_.session = outer;
  --read_depth_;
  return answered > 0 || waits ? std::optional(answered) : std::nullopt;
}

// A read may find a key that has expired by the leader's clock, but not by the clock of the last applied entry. An
// expiry must be committed before a client sees it, so such a read waits for an entry that carries the leader's clock.
bool Reads::run(Session& session) {
  Pending& head = session.pending.front();
  if ((head.command->categories & commands::kSearchCategory) != 0 && !head.refused) [[unlikely]] {
    if (repeat_barrier(session, head)) return false;
    if (runs_as_search(*head.command)) return run_search(session, head);
  }
  // Skip pure reads for a client that can no longer be written to. WATCH and MIGRATE have side effects, so they still
  // run.
  if (session.write_failed && head.command->is(commands::kReadonly)) return true;
  std::vector<std::string_view>& arguments = nested_arguments();
  const Once once = kept_arguments(session, head, arguments);
  bool answered = true;
  bool is_failed_watch = head.command->id == commands::CommandId::kWatch;
  {
    const Pushes::Running running(pushes_);
    const ClientOutput::Reply written(output_, session, head.silent);
    const std::uint64_t outer = std::exchange(running_.session, session.id());
    if (head.cancelled) {
      redirects_.redirect(session, head, head.refused ? Arguments() : Arguments(arguments), session.writer());
    } else if (!once.id.empty() && idempotency_.answer_as_retry(session, head, once.id)) {
      // `answer_as_retry` has written the reply, based on an earlier attempt with the same CLIENT ONCE id.
    } else if (head.refused) {
      session.write_own_error(session.writer(), arguments.front());
    } else if (const auto passage = gate_.admit_read(session, head, arguments); passage != ShardGate::Passage::kPass) {
      answered = passage != ShardGate::Passage::kWait;
    } else if (session.proxy.sharded && redirects_.redirect_scan(session, *head.command, arguments)) {
      // The proxy continues the scan at another shard.
    } else if (head.command->id == commands::CommandId::kWatch) {
      const std::uint64_t clock_ms = group_.clock_ms();
      host_.read_ran(session, head.number, {state_.applied().value, state_.applied_commands(), clock_ms});
      watched_keys_.watch(session, arguments);
      is_failed_watch = false;
      output_.executed(session, *head.command, arguments, host_.measure_ns(), {});
    } else {
      if (group_.expiry_lags()) begin_lazy_expiry(*head.command);
      answered = execute(session, head, arguments, once);
    }
    running_.session = outer;
  }
  --read_depth_;
  if (is_failed_watch && answered) [[unlikely]] {  // its keys on other shards were noted already
    std::erase_if(session.watched, [&head](const Watched& watched) { return watched.request == head.number; });
  }
  if (answered && head.tries) {
    --session.writes.undecided;
    if (ProxySession* const own = session.proxy.session.get())
      own->unrecoverable = std::max(own->unrecoverable, head.number);
  }
  return answered;
}

// Gives an FT.* read another barrier and returns true, if it needs one. A cancelled read is not redirected while this
// node has a leader, because clients cannot follow a redirect for a command without keys.
bool Reads::repeat_barrier(Session& session, Pending& head) {
  if (head.settled) return false;
  // A cancelled read before a write must be answered now, because that write may be reported as lost.
  const bool may_repeat =
      !session.proxy.active && !session.closing && session.writes.pending == 0 && searches_.scans().barriers_can_pass();
  if (head.cancelled ? !may_repeat : searches_.has_begun(session.id()) || still_leads(head)) return false;
  head.cancelled = false;
  head.batch = 0;
  head.round = group_.reads().join(session.id());
  return true;
}

bool Reads::run_search(Session& session, Pending& head) {
  const bool may_wait = !head.cancelled && !head.settled && !searches_.has_begun(session.id());
  if (may_wait && gate_.holds_search(session, head)) return false;
  if (!session.write_failed) {
    std::vector<std::string_view> arguments;
    kept_arguments(session, head, arguments);
    const Pushes::Running running(pushes_);
    const ClientOutput::Reply written(output_, session, head.silent);
    if (head.cancelled) {
      redirects_.redirect(session, head, arguments, session.writer());
    } else if (refuse_if_denied(session, head, arguments)) {
      output_.executed(session, *head.command, arguments, host_.measure_ns(), "-NOPERM ");
    } else if (!searches_.run(session, head, arguments)) {
      return false;
    }
  }
  searches_.forget(session.id());
  --session.writes.undecided;
  return true;
}

// Lets the store note the expired keys that the read finds. Group::expire_lazily frees them later in this turn.
void Reads::begin_lazy_expiry(const commands::Command& command) {
  if (state_.store() == nullptr || group_.pause_holds_expiry()) return;
  const bool nests = command.id == commands::CommandId::kExec || commands::is_script_call(command);
  state_.store()->note_expired(!nests || settings_.values().lazy_expire_nested_arbitrary_keys);
}

// Checks the ACL again, and writes the error and returns true if the read is denied. The user's permissions may have
// changed while the read waited for its barrier or was blocked on a stream.
bool Reads::refuse_if_denied(Session& session, const Pending& head, Arguments arguments) {
  if (!session.login.restricted) return false;
  const std::string why = state_.refusal(session.login.user_id, head.db, *head.command, arguments);
  if (why.empty()) return false;
  users_.note_denial(&session, *head.command, arguments, state_.acl_databases(head.db), state_.store(), "toplevel",
                     now_);
  session.writer().error(why);
  return true;
}

commands::Context Reads::begin_execution(Session& session, const Pending& head, Random& random) {
  commands::Context context = state_.context(session.writer(), random);
  context.clock_ms = head.settled ? state_.store()->clock_ms() : group_.clock_ms();
  context.may_block = false;
  context.memory_left = budget_.read_bytes();
  context.sees_all_shards = session.proxy.sharded;
  if (context.sees_all_shards && head.command->id == commands::CommandId::kScan) context.level = gate_.level_for_scan();
  context.user = session.login.user_id;
  running_.caching = head.caching;
  state_.store()->access_clock().set_touching(!session.options.no_touch);
  return context;
}

// Returns false if the read has written no reply, and waits for memory.
[[gnu::always_inline]] inline bool Reads::call_handler(Session& session, const Pending& head,
                                                       commands::Context& context) {
  const auto start = session.writer().defer();
  try {
    // A failed allocation throws and fails only this read, even if the read runs between two commands of an entry.
    const OnOutOfMemory only_a_read(OnOutOfMemory::kThrow);
    const Arguments arguments = context.arguments;
    const RunningRead read(group_.poison().reads(), head.command->id, head.db, arguments);
    if (read.refused()) [[unlikely]] {
      session.writer().error(PoisonReads::kError);
    } else if (head.command->id == commands::CommandId::kExec) {
      state_.run_transaction(context);
      if (!state_.scripts().wants_log() && !session.writer().omits()) session.db = context.db;
    } else if (!session.login.restricted || !refuse_if_denied(session, head, arguments)) {
      commands::execute(context);
    }
  } catch (const commands::MemoryShortage& shortage) {
    return lack_memory(session, start, budget_.read_bytes() + shortage.missing_bytes);
  } catch (const std::exception& error) {  // a read has changed nothing except this reply
    session.writer().rollback(start);
    session.writer().error(std::string("ERR ") + error.what());
  }
  return !session.writer().omits() || state_.scripts().wants_log() || lack_memory(session, start, 0);
}

// Discards the reply since `start`. Returns true after an error reply, and false if the read is going to run again.
[[gnu::noinline]] bool Reads::lack_memory(Session& session, resp::Writer::Deferred start, std::uint64_t working_bytes) {
  const std::uint64_t size = session.writer().size();
  session.writer().rollback(start);
  const std::uint64_t bytes = std::max(working_bytes, size - session.writer().size());
  if (budget_.retry_read(session, bytes) == Group::Admission::kWait) return false;
  session.writer().error(commands::kOverFreeMemory);
  return true;
}

// A node without its keys has not applied the snapshot's index, so a new barrier holds the read until it has.
bool Reads::must_wait(Session& session, Pending& head) {
  if (!group_.lacks_keys()) return session.held(Hold::kBudget);
  head.batch = 0;
  wait_again(session, head, false);
  return true;
}

// Gives a read whose reply was discarded another barrier.
void Reads::wait_again(Session& session, Pending& head, bool needs_clock) {
  if (needs_clock) {
    head.round = 0;
    head.batch = group_.want_entry(session.id());
  } else {
    head.round = group_.reads().join(session.id());
  }
}

void Reads::count_keyspace_lookups() {
  statistics_.keyspace_hits += state_.store()->take_read_hits();
  statistics_.keyspace_misses += state_.store()->take_read_misses();
}

bool Reads::execute(Session& session, Pending& head, Arguments arguments, const Once& once) {
  Random random(group_.next_seed());
  const bool by_leader_clock = group_.leading() && !head.settled;
  commands::Context context = begin_execution(session, head, random);
  const std::uint64_t clock_ms = context.clock_ms;
  state_.store()->begin_read(clock_ms, session.options.import_source);
  const auto start = session.writer().defer();
  context.command = head.command;
  context.arguments = arguments;
  context.db = head.db;
  commands::ReadWait wait;
  if (head.command->is(commands::kBlocking) && !head.settled) context.read_wait = &wait;
  context.migration = migrations_.wanted();
  const std::size_t begin = session.output().size();
  const std::uint64_t begin_ns = running_.queued_began_ns = host_.measure_ns();
  output_.inner_runs().begin_read();
  Monitors::Held lines(monitors_);
  bool has_run = false;
  {
    const store::Store::KnownKey known(*state_.store(), arguments.size() > 1 ? arguments[1] : "", head.key_hashes);
    has_run = call_handler(session, head, context);
  }
  lines.end();
  if (session.tracking != nullptr && head.command->id != commands::CommandId::kExec) {
    events_.remember_read(session, *head.command, arguments, head.caching);
  }
  const bool needs_clock = state_.store()->end_read() && by_leader_clock;
  const bool again = state_.scripts().wants_log() || needs_clock || !still_leads(head);
  output_.inner_runs().end_read(session, has_run && !again, now_.wall_ms);
  if (!has_run) return false;
  if (state_.scripts().take_wants_log()) {
    session.writer().rollback(start);
    return writes_.promote_script(session, head, arguments, once);
  }
  if (again) {
    session.writer().rollback(start);
    wait_again(session, head, needs_clock);
    return false;
  }
  if (context.blocked && head.command->id == commands::CommandId::kMigrate) return migrations_.begin(session, head);
  if (context.blocked) {
    if (monitors_.any() && session.blocked_command == nullptr) {
      output_.show(&session, self_.node, head.db, *head.command, arguments);
    }
    block(session, head, std::move(wait));
    return false;
  }
  host_.read_ran(session, head.number, {state_.applied().value, state_.applied_commands(), clock_ms});
  lines.show();
  output_.executed(session, *head.command, arguments, begin_ns, session.output_from(begin));
  count_keyspace_lookups();
  return true;
}

// Returns false if the read relied on the leader's lease and the lease has expired by the time the read has run
// (pitfall C4). The caller then repeats the read after a ReadIndex round.
bool Reads::still_leads(const Pending& read) const {
  if (read.batch != 0 || read.round <= group_.reads().passed_by_quorum()) return true;
  return group_.raft()->lease_holds(host_.monotonic_us());
}

// Blocks the XREAD at the front of the session. Its arguments are replaced by those of `wait`, in which each "$" has
// become the last id of its stream.
void Reads::block(Session& session, Pending& head, commands::ReadWait wait) {
  if (session.blocked_command == nullptr) {
    session.blocked_command = head.command;
    session.hold(Hold::kBlocked);
    const std::uint64_t began_us = session.wait_began_us(now_.monotonic_us);
    if (wait.timeout_ms != 0) session.blocking.until_us = began_us + wait.timeout_ms * 1000;
    const std::vector<std::string_view> arguments(wait.arguments.begin(), wait.arguments.end());
    keep_arguments(host_, session, head, arguments);
    proxied_.read_blocked(session, arguments);
  }
  head.blocked = true;
  read_waits_.add(session.id(), head.db, std::move(wait.keys), session.blocking.until_us);
  state_.store()->observe_for_readers(&read_waits_);
  if (session.half_closed) closer_.close_now(session);
}

REDRAFT_FLATTEN std::size_t Reads::prefetch(std::span<const SessionId> sessions) {
  KeyGroup group;
  std::size_t seen = 0;
  std::size_t looked_at = 0;  // bounds the scan, since many reads have no key
  for (; seen < sessions.size() && !group.full() && looked_at < kPrefetchScanMax; ++seen) {
    Session* const session = sessions_.find(sessions[seen]);
    if (session == nullptr) continue;
    for (Pending& pending : session->pending) {
      if (pending.kind != Pending::Kind::kRead || group.full() || ++looked_at > kPrefetchScanMax) break;
      pending.prefetched = true;
      if (pending.refused) continue;
      kept_arguments(*session, pending, lookahead_arguments_);
      group.add(*pending.command, pending.db, lookahead_arguments_, &pending.key_hashes);
    }
  }
  group.prefetch(*state_.store());
  return seen;
}

}  // namespace redraft::replica
