#include "server/replica/clients/cross_shard/cross_shard_commands.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "resp/reply_reader.h"
#include "server/commands/scripts.h"
#include "server/commands/shards/shard_access.h"
#include "server/replica/clients/cross_shard/cache_invalidation.h"
#include "server/replica/clients/cross_shard/shard_gate.h"
#include "server/replica/clients/writes/request_encoding.h"
#include "server/replica/shards/commit/fetched_values.h"
#include "server/replica/state/shards/map_records.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;
using Form = CrossShardPlan::Form;
using store::Change;

namespace {

constexpr std::uint32_t kLockFreeReadsMax = 2;  // after this many failures a read takes locks
constexpr std::uint32_t kSetbacksMax = 3;       // after this many, waiting for FlowControl counts toward the timeout
constexpr std::uint64_t kStaleMapPause_us = 5'000;
// An attempt whose session does not continue within this time, for example during CLIENT PAUSE, releases its locks.
constexpr std::uint64_t kIdleAttemptMax_us = 200'000;
constexpr std::uint64_t kKeysPatience_us = 10'000'000;  // KEYS can keep a large shard busy for seconds

constexpr std::string_view kUnsplittableError =
    "CROSSSLOT A command for all shards cannot be combined with CLIENT ONCE, scripts, SORT, node-local commands or a "
    "command that needs values of several shards, and INFO cannot be part of a transaction";
constexpr std::string_view kSlotsInFluxError = "TRYAGAIN The shards did not agree on who serves which slot";
constexpr std::string_view kTooLargeError =
    "CROSSSLOT The values that the command needs from other shards exceed cross-shard-max-bytes";

// Returns true while large replies of other shards are on their way into the log. The request waits for that, so that
// its reservation covers their copies.
bool logs_large_replies(const store::ShardState& shards, const AttemptId& id, const Attempts::Attempt& attempt) {
  const auto is_large = [&id](const auto& part) {
    return part.first != id.shard && part.second.replies && part.second.replies->size() > kPayloadMax;
  };
  const auto decision = shards.decisions.find(id);
  return decision != shards.decisions.end() && !decision->second.unjoined_reply.empty() &&
         std::ranges::any_of(attempt.parts, is_large);
}

}  // namespace

CrossShardCommands::CrossShardCommands(const ClientServices& services, CommitProtocol& protocol, ReadyQueue& ready,
                                       Events& events, WatchedKeys& watched_keys, Idempotency& idempotency,
                                       Refusals& refusals, Writes& writes, Reads& reads, LocalCommands& local_commands,
                                       ProxiedClients& proxied, FlowControl& flow)
    : ClientComponent(services),
      protocol_(protocol),
      attempts_(protocol.attempts()),
      ready_(ready),
      events_(events),
      watched_keys_(watched_keys),
      idempotency_(idempotency),
      refusals_(refusals),
      writes_(writes),
      reads_(reads),
      local_commands_(local_commands),
      flow_(flow),
      waits_(services, protocol, ready, refusals, proxied) {
  protocol.participant().checks().set_write_error([this] { return writes_.error_for_parts(); });
}

bool CrossShardCommands::means_all_shards(const Session& session, const Command& command, Arguments arguments) const {
  if (!state_.store()->shards().several || !group_.leading()) return false;
  if (session.proxy.active && command.id == CommandId::kScan) {
    return all_shards_have(Feature::kSmallCursors, protocol_.network()) &&
           scan_leaves_shard(arguments, *state_.store(), session.db);
  }
  if (session.proxy.active) return reach_of_request(session, command, arguments) != ShardScope::kOneShard;
  return flushes_indexes(command, arguments, session.transaction.commands, session.db, *state_.store());
}

bool CrossShardCommands::in_progress(const Session& session) const {
  if (waits_.in_progress(session)) return true;
  const auto request = requests_.find(session.id());
  return request != requests_.end() && request->second.number == session.command_number && request->second.attempt;
}

bool CrossShardCommands::dispatch(Session& session, const Command& command, Arguments arguments,
                                  const RequestKeys& keys) {
  if (!session.pending.empty()) {
    session.hold(Hold::kOrder);
    return false;
  }
  const bool blocks = BlockingRequest::may_block(command, arguments) && !idempotency_.awaits_reply(session);
  if (blocks) {
    if (!in_progress(session) && flow_.refuses(session, command, arguments)) return true;
    const CrossShardWaits::Step step = waits_.advance(session, command, arguments);
    if (step != CrossShardWaits::Step::kTry) return step == CrossShardWaits::Step::kAnswered;
  }
  Request& request = requests_[session.id()];
  if (request.number != session.command_number) {
    end_attempt(request);
    flow_.end(session.id());
    waits_.tried(session.id(), request.number);
    request = {session.command_number, &command, session.silent, now_.monotonic_us + ShardGate::kWaitMax_us};
    request.blocks = blocks;
    request.general_info = is_general_info(command, arguments);
    if (request.general_info) request.give_up_us = now_.monotonic_us + Attempts::kPatience_us;
  }
  return advance(session, request, arguments, keys);
}

bool CrossShardCommands::advance(Session& session, Request& request, Arguments arguments, const RequestKeys& keys) {
  request.wake_us = 0;
  if (!request.attempt) return start(session, request, arguments, keys);
  const Attempts::Attempt& attempt = attempts_.at(*request.attempt);
  if (attempt.state == Attempts::State::kAsking) {
    session.hold(Hold::kShards);
    return false;
  }
  if (attempt.state == Attempts::State::kRefused) return handle_refusal(session, request, attempt.refusal);
  if (attempt.state == Attempts::State::kSilent || !protocol_.serving()) return handle_refusal(session, request, {});
  ensure(attempt.state == Attempts::State::kAnswered, "a request is not dispatched again after its commit");
  ensure(!request.blocks || request.plan.takes_locks(), "a blocking command learns from its locks which key is ready");
  if (request.plan.form == Form::kWatch) return finish_watch(session, request, arguments);
  if (request.plan.form == Form::kRead) return advance_read(session, request, arguments);
  if (request.plan.form == Form::kQuery) return advance_query(session, request, arguments);
  return advance_locked(session, request, arguments, keys);
}

bool CrossShardCommands::advance_read(Session& session, Request& request, Arguments arguments) {
  ensure(request.plan.reach == ShardScope::kOneShard, "a read of all shards is planned as a query");
  if (request.read_reply) return answer_read(session, request, arguments);
  const MemberFilter::Verdict values = check_values(session, request);
  if (values == MemberFilter::Verdict::kTooLarge) return handle_too_large(session, request);
  if (values == MemberFilter::Verdict::kStale) return retry(session, request, 0, kLockedError);
  return run_read(session, request, arguments);
}

bool CrossShardCommands::advance_query(Session& session, Request& request, Arguments arguments) {
  if (request.query.round != Query::Round::kAsking) return continue_count(session, request, arguments);
  if (misses_slots(request)) return retry(session, request, kStaleMapPause_us, kSlotsInFluxError);
  return take_query_answers(session, request, arguments);
}

bool CrossShardCommands::advance_locked(Session& session, Request& request, Arguments arguments,
                                        const RequestKeys& keys) {
  ensure(!request.read_reply && request.query.round == Query::Round::kAsking, "locks are taken in a single round");
  const Attempts::Attempt& attempt = attempts_.at(*request.attempt);
  if (misses_slots(request)) return retry(session, request, kStaleMapPause_us, kSlotsInFluxError);
  if (request.plan.reach != ShardScope::kOneShard && !covers_all_shards(attempt, protocol_.network()) &&
      !asks_about_known_scripts(*request.command, arguments, state_) &&
      needs_every_shard(*request.command, arguments, session.transaction.commands, session.db, *state_.store())) {
    return retry(session, request, kStaleMapPause_us, kShardDownError);
  }
  const MemberFilter::Verdict values = check_values(session, request);
  if (values == MemberFilter::Verdict::kTooLarge) return handle_too_large(session, request);
  if (values == MemberFilter::Verdict::kStale) return retry(session, request, 0, kLockedError);
  if (request.plan.split && RequestConditions::rejects_scripts(request.plan, attempt)) {
    request.findings.gathers_scripts = true;
    return retry(session, request, 0, kShardDownError);
  }
  FlowControl::Size size{FlowControl::request_bytes(session, arguments),
                         request.conditions.sent_bytes() + fetched_bytes(attempt)};
  for (const auto& [shard, part] : attempt.parts) size.value_bytes += part.answer->max_bytes;
  if (flow_.measured(session, request.plan, size, request.allowance)) {
    const Group::Admission admission = admit(session, request, arguments);
    if (admission != Group::Admission::kPropose) return admission == Group::Admission::kRefuse;
  }
  return request.blocks ? commit_blocking(session, request, arguments, keys) : commit(session, request, arguments);
}

MemberFilter::Verdict CrossShardCommands::check_values(const Session& session, Request& request) {
  const Attempts::Attempt& attempt = attempts_.at(*request.attempt);
  const bool is_too_large = !request.plan.split && fetched_bytes(attempt) > cross_shard_max_bytes(*state_.store());
  return is_too_large ? MemberFilter::Verdict::kTooLarge : request.filter.check(attempt, session.db, state_);
}

Group::Admission CrossShardCommands::admit(Session& session, Request& request, Arguments arguments) {
  const Group::Admission admission = flow_.admit(session, *request.command, arguments);
  if (admission == Group::Admission::kRefuse) {
    end(session);
  } else if (admission == Group::Admission::kWait) {
    end_attempt(request);
    stop_timeout(request);
  } else if (request.give_up_us == 0) {
    request.give_up_us = now_.monotonic_us + ShardGate::kWaitMax_us;
  }
  return admission;
}

// The timeout begins again when FlowControl admits the request.
void CrossShardCommands::stop_timeout(Request& request) {
  if (request.setbacks < kSetbacksMax) request.give_up_us = 0;
}

bool CrossShardCommands::start(Session& session, Request& request, Arguments arguments, const RequestKeys& keys) {
  const Command& command = *request.command;
  if (const Group::Admission admission = admit(session, request, arguments); admission != Group::Admission::kPropose) {
    return admission == Group::Admission::kRefuse;
  }
  // The requests for a shard that is down must not keep the window from others, nor time out one after the other.
  const auto is_reachable = [this](const auto& share) { return protocol_.channel().reaches(share.first); };
  if (flow_.is_large(session.id()) && !std::ranges::all_of(request.plan.shares, is_reachable)) {
    flow_.end(session.id());
    return retry(session, request, 0, kShardDownError);
  }
  const bool for_all_shards = means_all_shards(session, command, arguments);
  if (const std::string_view why = CrossShardPlan::restriction(session, command, keys, for_all_shards); !why.empty()) {
    return fail(session, request, why);
  }
  if (!protocol_.serving()) return retry(session, request, kStaleMapPause_us, kShardDownError);
  if (idempotency_.awaits_reply(session)) return retry(session, request, kStaleMapPause_us, kUndeliveredError);
  const bool may_write =
      command.id != CommandId::kWatch && !command.is(commands::kReadonly) && command.id != CommandId::kInfo;
  if (may_write && !group_.takes_writes()) {
    if (command.id == CommandId::kExec) watched_keys_.end_transaction(session);
    end(session);
    return refusals_.refuse_write(session, command);
  }
  if (command.id == CommandId::kExec && !request.findings.is_aborted()) {
    const auto shard_has_left = [this](const Watched& key) { return protocol_.network().has_left(key.shard); };
    const bool is_lost = std::ranges::any_of(session.watched, shard_has_left);
    request.findings.watched = std::max(watched_keys_.change_of(session), is_lost ? Change::kUnknown : Change::kNo);
  }
  if (request.findings.is_aborted() && !key_of_id(session, command, keys)) return answer_aborted(session, request);
  std::vector<ShardId> all;
  if (asks_about_known_scripts(command, arguments, state_)) {
    all = reachable_shards(protocol_.network(), state_.store()->shards().self);
  } else if (for_all_shards) {
    all = needs_every_shard(command, arguments, session.transaction.commands, session.db, *state_.store())
              ? protocol_.network().shards()
              : shards_for_all_keys(protocol_.network(), state_.store()->shards());
  }
  request.plan = CrossShardPlan::of(session, command, arguments, keys, *state_.store(),
                                    command.id == CommandId::kExec ? watched_keys_.encode(session) : std::string(),
                                    request.read_failures < kLockFreeReadsMax, all, protocol_.network());
  if (!all.empty() && request.plan.form == Form::kGather) return fail(session, request, kUnsplittableError);
  const bool locks_all = request.plan.reach >= ShardScope::kFunctions && request.plan.form == Form::kSplit;
  if (locks_all && !first_awaited_shard(state_.store()->shards()).empty()) {
    return retry(session, request, kStaleMapPause_us, kAwaitedShardError);
  }
  if (request.blocks) plan_blocking(session, request);
  if (request.plan.takes_locks()) {
    request.conditions = plan_commit(request.plan, request.findings, session, command, arguments, keys, state_);
  }
  if (request.plan.shares.contains(store::kNoShard)) return fail(session, request, kUnassignedSlotError);
  request.allowance = flow_.allowance(session.id(), requests_.size());
  // Large values would travel in vain if another shard refused its lock meanwhile.
  const bool waits_for_locks = request.contended || flow_.is_large(session.id());
  Attempts::Requests requests = request.plan.requests(*state_.store(), session.db, waits_for_locks, request.allowance);
  request.conditions.add_to(requests);
  for (auto& [shard, step] : requests)
    step.fetch = step.fetch && !request.findings.is_aborted() && keys.first() != nullptr;
  request.filter.narrow(requests, state_.store()->shards().self);
  if (request.plan.form == Form::kRead && request.read_failures == 0) {
    const std::vector<std::string>& own_keys = request.plan.shares.at(state_.store()->shards().self).keys;
    protocol_.remote_reads().ask_for_early_confirmation(requests, own_keys, session.db);
  }
  if (request.plan.form == Form::kQuery) begin_query(request, requests);
  const bool lists_keys = command.id == CommandId::kKeys || command.id == CommandId::kScan;
  request.attempt =
      attempts_.begin(session.id(), std::move(requests), lists_keys ? kKeysPatience_us : Attempts::kPatience_us);
  session.hold(Hold::kShards);
  return false;
}

// The grants tell which keys are ready. Only then can the command be split.
void CrossShardCommands::plan_blocking(const Session& session, Request& request) {
  BlockingRequest& blocking = waits_.of(session).request;
  request.plan.split.reset();
  if (!blocking.moves()) {
    request.plan.mixed.reset();
    request.plan.form = Form::kSplit;
  }
  for (auto& [shard, probes] : blocking.probes(state_.store()->shards())) {
    request.plan.shares[shard].probes = std::move(probes);
  }
}

bool CrossShardCommands::commit_blocking(Session& session, Request& request, Arguments arguments,
                                         const RequestKeys& keys) {
  CrossShardWaits::Wait& wait = waits_.of(session);
  wait.request.take_answers(attempts_.at(*request.attempt));
  std::optional<SplitPlan> split = wait.request.plan(wait.has_blocked);
  if (!split) {  // another client was faster
    const Command& command = *request.command;
    waits_.found_nothing(session);
    end(session);
    return dispatch(session, command, arguments, keys);
  }
  if (request.plan.form == Form::kSplit) request.plan.split = std::move(split);
  return commit(session, request, wait.request.arguments());
}

// `refusal` is not set if a shard has not answered.
bool CrossShardCommands::handle_refusal(Session& session, Request& request, std::optional<StepOutcome> refusal) {
  // After a silence, the lock that an attempt meets is usually that of the previous attempt.
  request.met_silence = request.met_silence || (!refusal && !request.contended);
  const std::string_view timeout_error = request.met_silence ? kShardDownError : kLockedError;
  if (!refusal || (*refusal == StepOutcome::kBusy && attempts_.at(*request.attempt).met_stuck_lock)) {
    handle_stall(session, request);
  }
  request.query.pauses = request.plan.form == Form::kQuery && refusal == StepOutcome::kChanged;
  if (!refusal || request.query.pauses) return retry(session, request, 0, timeout_error);
  switch (*refusal) {
    case StepOutcome::kOutOfMemory:
      return fail(session, request, "OOM command not allowed when used memory > 'maxmemory'.");
    case StepOutcome::kUnacceptable:
      return answer_refusal(session, request);
    case StepOutcome::kTooLarge:
      return fetch_more(session, request);
    case StepOutcome::kForeign:
      return retry(session, request, kStaleMapPause_us, kShardDownError);
    default:
      break;
  }
  if (request.plan.form == Form::kRead) {
    ++request.read_failures;
    if (flow_.is_large(session.id())) stop_timeout(request);  // the values have taken their time
  } else if (*refusal == StepOutcome::kChanged && !idempotency_.has_run(session)) {
    request.findings.watched = attempts_.at(*request.attempt).refusal_reply.empty() ? Change::kYes : Change::kUnknown;
    if (session.idempotency_key.empty()) return answer_aborted(session, request);
  } else {
    request.contended = true;
  }
  return retry(session, request, 0, timeout_error);
}

// After a silence or a stuck lock, a large request gives up its place, and continues as a small one. A small request
// may have met the lock of a large one. It then queues with those, or they could keep its key until it times out.
void CrossShardCommands::handle_stall(Session& session, Request& request) {
  if (flow_.is_large(session.id())) {
    flow_.end(session.id());
    ++request.setbacks;
  } else if (request.setbacks < kSetbacksMax && flow_.queue_with_rival(session, request.plan)) {
    stop_timeout(request);
    ++request.setbacks;
  }
}

// A shard's values exceed the allowance. A shard of release 0.6.0 does not say by how much.
bool CrossShardCommands::fetch_more(Session& session, Request& request) {
  constexpr std::uint64_t kGuessedGrowth = 8;
  const std::uint64_t bytes_max = request.plan.fetched_bytes_max(*state_.store());
  if (request.allowance >= bytes_max) return handle_too_large(session, request);
  const Attempts::Attempt& attempt = attempts_.at(*request.attempt);
  const std::uint64_t each =
      attempt.refusal_bytes > request.allowance ? attempt.refusal_bytes : kGuessedGrowth * request.allowance;
  std::uint64_t bytes = 0;
  for (const auto& [shard, part] : attempt.parts) bytes += part.request.fetch ? each : 0;
  const FlowControl::Size size{FlowControl::request_bytes(session, session.parser.arguments()),
                               std::min(bytes, bytes_max) + request.conditions.sent_bytes()};
  flow_.measured(session, request.plan, size, request.allowance);
  stop_timeout(request);
  return retry(session, request, 0, kLockedError);
}

bool CrossShardCommands::handle_too_large(Session& session, Request& request) {
  flow_.end(session.id());  // an attempt with a guide may be small
  const bool may_narrow = request.plan.form != Form::kGather &&
                          request.filter.choose_next_guide(*request.command, session.parser.arguments());
  return may_narrow ? retry(session, request, 0, kTooLargeError) : fail(session, request, kTooLargeError);
}

// The request is dispatched again from the start, because its slots or this node's role may have changed.
bool CrossShardCommands::retry(Session& session, Request& request, std::uint64_t pause_us, std::string_view error) {
  if (request.give_up_us != 0 && now_.monotonic_us >= request.give_up_us) return fail(session, request, error);
  end_attempt(request);
  request.wake_us = now_.monotonic_us + pause_us;
  session.hold(Hold::kShards);
  return false;
}

bool CrossShardCommands::fail(Session& session, Request& request, std::string_view error) {
  if (request.general_info) return answer_info(session, request, {});
  const Command& command = *request.command;
  if (command.id == CommandId::kExec) watched_keys_.end_transaction(session);
  end(session);
  refusals_.answer_error(session, command, error);
  return true;
}

// A shard has sent the reply: an error, or what an earlier run with the same CLIENT ONCE id has returned.
bool CrossShardCommands::answer_refusal(Session& session, Request& request) {
  const Attempts::Attempt& attempt = attempts_.at(*request.attempt);
  const std::string stored = attempt.refusal_reply;
  if (attempt.refusal_token != 0) session.writes.last_token = attempt.refusal_token;
  if (stored.starts_with('-')) return fail(session, request, error_for(*request.command, stored));
  const std::optional<std::uint32_t> selected = session.transaction.selected_db;
  if (selected && stored.starts_with('*') && !stored.starts_with("*-1")) session.db = *selected;
  output_.count(session, *request.command);
  if (request.command->id == CommandId::kExec) watched_keys_.end_transaction(session);
  end(session);
  output_.answer(session, [&](resp::Writer& reply) { reply.raw(stored); });
  return true;
}

bool CrossShardCommands::answer_aborted(Session& session, Request& request) {
  if (request.findings.watched == Change::kUnknown) {
    const Command& command = *request.command;
    end(session);
    return refusals_.refuse(session, &command, commands::kWatchLost);
  }
  output_.count(session, *request.command);
  watched_keys_.end_transaction(session);
  end(session);
  output_.answer(session, [](resp::Writer& reply) { reply.null_array(); });
  return true;
}

// ---- Writes, and reads that take locks

bool CrossShardCommands::commit(Session& session, Request& request, Arguments arguments) {
  const Command& command = *request.command;
  const bool is_transaction = command.id == CommandId::kExec;
  const CommandId command_id = is_transaction ? CommandId::kTransaction : command.id;
  const bool is_mset = request.plan.split && command.split == commands::Split::kByPair;
  CommitPlan plan{.id = *request.attempt,
                  .form = is_mset              ? CommitPlan::Form::kSplitMset
                          : request.plan.split ? CommitPlan::Form::kSplit
                                               : CommitPlan::Form::kGather,
                  .command = command_id,
                  .resp3 = session.writer().resp3(),
                  .drops_indexes = request.plan.split && request.plan.split->flushes_indexes()};
  if (plan.form == CommitPlan::Form::kSplit && (!session.idempotency_key.empty() || session.proxy.session != nullptr)) {
    plan.reply_layout = store::encode(request.plan.split->replies());
  }
  for (const auto& [shard, part] : attempts_.at(plan.id).parts) {
    CommitPlan::Part& planned = plan.parts[shard];
    planned = {part.answer->index, part.answer->token, part.answer->shift_ms};
    planned.data = request.plan.split ? request.plan.split->commands_of(shard) : part.answer->data;
    if (part.request.fetch) planned.keys = part.request.keys;
  }
  if (request.plan.mixed) request.plan.mixed->complete(plan, attempts_.at(plan.id));
  request.conditions.complete(plan, attempts_.at(plan.id));

  std::vector<std::string_view> replaced;
  const bool is_aborted = request.findings.is_aborted();
  const std::string changed = is_aborted ? WatchedKeys::encode_result(request.findings.watched) : std::string();
  const std::array<std::string_view, 3> transaction{arguments[0], changed,
                                                    is_aborted ? std::string_view() : session.transaction.commands};
  Arguments inner = is_transaction ? Arguments(transaction) : arguments;
  if (commands::is_script_call(command)) inner = script_for_log(state_, command, arguments, plan.command, replaced);
  const std::string encoded = store::encode(plan);
  std::vector<std::string_view> logged{"commit", encoded};
  if (plan.form == CommitPlan::Form::kGather) logged.insert(logged.end(), inner.begin(), inner.end());

  if (request.plan.awaited_replies() != nullptr && session.tracking != nullptr) {
    request.tracked_commands = is_transaction ? session.transaction.commands : std::string();
    if (command.is(commands::kReadonly)) append_command(request.tracked_commands, {.id = command.id}, arguments);
  }
  request.caching = session.tracking != nullptr && session.tracking->caching;
  // A large commit may have to wait until the log has taken the others in the window.
  const bool is_large = flow_.is_large(session.id());
  request.wake_us = now_.monotonic_us + (is_large ? Attempts::kPatience_us : kIdleAttemptMax_us);
  if (!writes_.propose(session, command_id, command, inner, logged)) return false;
  if (is_transaction) watched_keys_.end_transaction(session);
  if (session.writes.pending == 0) {  // it was refused
    end(session);
    return true;
  }
  // A large MSET keeps its place in the window until its parts have arrived.
  const bool withholds = withheld_.begin(session, command, plan.id, is_mset && !is_large);
  attempts_.mark_committing(plan.id, is_mset && !withholds);
  request.earlier_write_index = session.writes.last_index;
  request.wake_us = 0;
  session.hold(Hold::kShards);
  return true;
}

// The commit is the session's pending write. When that has ended, the client has its reply, except after the commit of
// a split request.
bool CrossShardCommands::follow_commit(Session& session, Request& request) {
  if (!session.pending.empty()) return false;
  const AttemptId id = *request.attempt;
  const Attempts::Attempt& attempt = attempts_.at(id);
  if (request.wake_us == 0) {
    request.wake_us = now_.monotonic_us + request.plan.delivery_patience_us(attempt, protocol_.window(), settings_);
  }
  const bool was_applied = session.writes.last_index != request.earlier_write_index;  // rather than reported as lost
  if (was_applied && attempt.state == Attempts::State::kCommitted && request.plan.awaited_replies() != nullptr &&
      request.command->split != commands::Split::kByPair) {
    const auto has_replies = [](const auto& part) { return part.second.replies.has_value(); };
    const bool waits =
        !std::ranges::all_of(attempt.parts, has_replies) || logs_large_replies(state_.store()->shards(), id, attempt);
    if (waits && now_.monotonic_us < request.wake_us) return false;
    join_replies(session, request);
    invalidate_split_reads(events_, session, request.tracked_commands, request.caching,
                           request.plan.shares.at(id.shard).keys);
  }
  if (output_.withholds_reply(session.id())) {
    const bool is_late = now_.monotonic_us >= request.wake_us;
    if (!withheld_.release(session, *request.command, id, is_late, request.silent, request.caching)) return false;
  }
  invalidate_foreign_keys(events_, session, request.plan, id.shard);
  ready_.resume(session, Hold::kShards);
  return true;
}

void CrossShardCommands::join_replies(Session& session, const Request& request) {
  PartReplies replies;
  for (const auto& [shard, part] : attempts_.at(*request.attempt).parts) {
    if (part.replies) replies[shard] = *part.replies;
  }
  const ClientOutput::Reply written(output_, session, request.silent);
  if (!request.plan.awaited_replies()->join(replies, group_.next_seed(), session.writer())) {
    session.write_own_error(session.writer(), kUndeliveredError);
  }
}

// ---- Each event loop iteration

void CrossShardCommands::end_attempt(Request& request) {
  if (request.attempt) attempts_.end(*std::exchange(request.attempt, std::nullopt));
  request.read_reply.reset();
  request.query.round = Query::Round::kAsking;
}

void CrossShardCommands::end(const Session& session) {
  Request& request = requests_.at(session.id());
  end_attempt(request);
  flow_.end(session.id());
  waits_.tried(session.id(), request.number);
  requests_.erase(session.id());
}

void CrossShardCommands::turn() {
  for (const SessionId id : attempts_.take_changed()) {
    waits_.attempt_changed(id);
    const auto request = requests_.find(id);
    Session* const session = sessions_.find(id);
    if (request == requests_.end() || session == nullptr || request->second.number <= session->command_number) continue;
    request->second.wake_us = now_.monotonic_us + kIdleAttemptMax_us;
    ready_.resume(*session, Hold::kShards);
  }
  for (auto next = requests_.begin(); next != requests_.end();) {
    Request& request = next->second;
    Session* const session = sessions_.find(next->first);
    const bool commits = request.attempt && attempts_.at(*request.attempt).state >= Attempts::State::kCommitting;
    // A request that the dispatcher has consumed without a commit was refused, redirected, or ran on this shard alone.
    const bool ended =
        session == nullptr || (commits ? follow_commit(*session, request) : request.number <= session->command_number);
    const bool is_due = !ended && !commits && request.wake_us != 0 && now_.monotonic_us >= request.wake_us;
    if (ended || is_due) end_attempt(request);
    if (is_due) {
      request.wake_us = 0;
      ready_.resume(*session, Hold::kShards);
    }
    // A client that cannot continue, for example during CLIENT PAUSE, must not hold up the others.
    if (!ended && !request.attempt && session->held() && !session->held(Hold::kShards)) flow_.suspend(next->first);
    if (ended) flow_.end(next->first);
    if (ended) output_.release_reply(next->first);
    if (ended) waits_.tried(next->first, request.number);
    next = ended ? requests_.erase(next) : std::next(next);
  }
  waits_.turn();
}

std::uint64_t CrossShardCommands::next_step_us() const {
  std::uint64_t at_us = attempts_.any_changed() ? 0 : waits_.next_step_us();
  for (const auto& [id, request] : requests_) {
    const Session* const session = sessions_.find(id);
    const bool is_consumed =
        session == nullptr || (request.number <= session->command_number && session->pending.empty());
    if (request.wake_us != 0 || is_consumed) at_us = std::min(at_us, request.wake_us);
  }
  return at_us;
}

}  // namespace redraft::replica
