#include "server/replica/clients/cross_shard/cross_shard_waits.h"

#include <algorithm>
#include <vector>

#include "server/replica/clients/cross_shard/cross_shard_plan.h"
#include "server/replica/clients/cross_shard/shard_gate.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kProbeRetryPause_us = 5'000;
constexpr std::uint64_t kBlockedMax_ms = std::uint64_t{1} << 50;  // keeps a timeout in microseconds from overflowing

}  // namespace

CrossShardWaits::CrossShardWaits(const ClientServices& services, CommitProtocol& protocol, ReadyQueue& ready,
                                 Refusals& refusals, ProxiedClients& proxied)
    : ClientComponent(services), protocol_(protocol), ready_(ready), refusals_(refusals), proxied_(proxied) {}

bool CrossShardWaits::in_progress(const Session& session) const {
  const auto wait = waits_.find(session.id());
  return wait != waits_.end() && wait->second.number == session.command_number;
}

bool CrossShardWaits::is_idle(const Session& session) const {
  return in_progress(session) && !trying_.contains(session.id());
}

CrossShardWaits::Step CrossShardWaits::advance(Session& session, const commands::Command& command,
                                               Arguments arguments) {
  if (!in_progress(session) && !begin(session, command, arguments)) return Step::kAnswered;
  Wait& wait = of(session);
  awake_.erase(session.id());
  if (!wait.line.empty()) lines_[wait.line][wait.ticket] = session.id();  // also after a stall
  if (wait.has_blocked && session.half_closed) return sleep(session, wait);
  if (wait.unblocked_with_error) return finish(session, wait, arguments);
  if (wait.phase == Wait::Phase::kTrying) return Step::kTry;
  if (const std::optional<Step> step = wait.attempt ? take_answers(session, wait) : std::nullopt) {
    if (*step != Step::kTry) return *step;
    wait.phase = Wait::Phase::kTrying;
    trying_.insert(session.id());
    return Step::kTry;
  }
  if (wait.has_blocked && has_timed_out(wait)) return finish(session, wait, arguments);
  if (wait.attempt || (wait.has_polled && !has_turn(wait))) return sleep(session, wait);
  return ask(session, wait);
}

// Returns false if the request is malformed and has been answered.
bool CrossShardWaits::begin(Session& session, const commands::Command& command, Arguments arguments) {
  end(session.id());
  Wait wait{.request = BlockingRequest(command, arguments, session.db), .number = session.command_number};
  std::string error;
  resp::Writer writer(error, session.writer().protocol());
  Random random(0);
  commands::Context context = group_.state().context(writer, random);
  context.clock_ms = group_.clock_ms();
  const std::optional<std::uint64_t> timeout_ms = wait.request.validate(context);
  if (!timeout_ms) {
    output_.count(session, command);
    output_.executed(session, command, arguments, host_.measure_ns(), error);
    output_.answer(session, [&](resp::Writer& reply) { reply.raw(error); });
    return false;
  }
  if (*timeout_ms != 0) {
    wait.timeout_us = session.wait_began_us(now_.monotonic_us) + std::min(*timeout_ms, kBlockedMax_ms) * 1000;
  }
  wait.line = wait.request.line();
  wait.ticket = ++last_ticket_;
  if (!session.idempotency_key.empty() && !command.is(commands::kReadonly)) {
    wait.once_id = session.idempotency_key.id();
    supersede(wait.once_id);
    once_ids_.emplace(wait.once_id, session.id());
  }
  waits_.emplace(session.id(), std::move(wait));
  return true;
}

// A client that retries has given up on its earlier attempts, so they must not pop. One that is committing continues.
void CrossShardWaits::supersede(const std::string& once_id) {
  for (auto at = once_ids_.lower_bound({once_id, {}}); at != once_ids_.end() && at->first == once_id; ++at) {
    if (is_consumed(at->second)) continue;
    waits_.at(at->second).unblocked_with_error = true;
    wake(at->second);
  }
}

bool CrossShardWaits::has_timed_out(const Wait& wait) const {
  return wait.timeout_us != 0 && now_.monotonic_us >= wait.timeout_us;
}

// A request that has never found its keys empty cannot time out, so it leaves the line at its timeout.
bool CrossShardWaits::has_turn(const Wait& wait) const {
  return wait.line.empty() || lines_.at(wait.line).begin()->first == wait.ticket || has_timed_out(wait);
}

// ---- Asking the shards

CrossShardWaits::Step CrossShardWaits::ask(Session& session, Wait& wait) {
  if (!protocol_.serving()) return retry(session, wait);
  const bool polls = wait.phase == Wait::Phase::kPolling;
  Attempts::Requests requests;
  for (auto& [shard, probes] : wait.request.probes(group_.state().store()->shards())) {
    if (shard == store::kNoShard) return fail(session, wait, kUnassignedSlotError);
    requests[shard] = {.type = polls ? ShardStep::Type::kPoll : ShardStep::Type::kAwait,
                       .index = protocol_.known_index_of(shard),
                       .probes = std::move(probes)};
  }
  wait.attempt = protocol_.attempts().begin(session.id(), std::move(requests),
                                            Attempts::kPatience_us + (polls ? 0 : KeyWaits::kHold_us));
  return sleep(session, wait);
}

// Handles the shards' answers. Returns the request's next step, or nullopt if the client stays blocked.
std::optional<CrossShardWaits::Step> CrossShardWaits::take_answers(Session& session, Wait& wait) {
  const Attempts::Attempt& attempt = protocol_.attempts().at(*wait.attempt);
  if (attempt.state == Attempts::State::kAsking) return std::nullopt;
  const bool is_ready = attempt.state == Attempts::State::kRefused && attempt.refusal == StepOutcome::kChanged;
  const bool is_answered = attempt.state == Attempts::State::kAnswered;
  const bool polls = wait.phase == Wait::Phase::kPolling;
  if (is_answered && polls) wait.request.take_answers(attempt);
  end_attempt(wait);
  if (!is_answered && !is_ready) return retry(session, wait);
  wait.give_up_us = 0;
  if (is_ready) return Step::kTry;
  return polls ? take_poll(session, wait) : std::nullopt;
}

// A locked key may be part of a write that has been acknowledged, so only a lock of its own tells the request more.
// The shards answer at different times, so the same holds for a key that has changed since the poll began: an element
// may have moved from it to a key that was polled earlier.
std::optional<CrossShardWaits::Step> CrossShardWaits::take_poll(Session& session, Wait& wait) {
  bool is_ready = false;
  bool is_uncertain = false;
  for (const KeyReadiness& key : wait.request.readiness()) {
    if (key.state == KeyReadiness::State::kWrongType || key.state == KeyReadiness::State::kFails) return Step::kTry;
    is_ready = is_ready || key.state == KeyReadiness::State::kReady;
    is_uncertain = is_uncertain || key.locked;
  }
  // The first poll often names an old state. Its answers bring newer ones, and a second poll is cheaper than locks.
  if (!is_ready && is_uncertain && !std::exchange(wait.has_repeated_poll, true)) return std::nullopt;
  wait.has_polled = true;
  const bool may_be_ready = is_ready || is_uncertain;
  if (!may_be_ready) block(session, wait);
  return may_be_ready && has_turn(wait) ? std::optional(Step::kTry) : std::nullopt;
}

void CrossShardWaits::block(Session& session, Wait& wait) {
  wait.phase = Wait::Phase::kAwaiting;
  if (std::exchange(wait.has_blocked, true)) return;
  if (wait.request.command().id != commands::CommandId::kXread) return proxied_.report_blocked(session);
  proxied_.read_blocked(session, wait.request.arguments());
}

void CrossShardWaits::found_nothing(Session& session) {
  trying_.erase(session.id());
  block(session, of(session));
}

CrossShardWaits::Step CrossShardWaits::retry(Session& session, Wait& wait) {
  if (wait.give_up_us == 0) wait.give_up_us = now_.monotonic_us + ShardGate::kWaitMax_us - Attempts::kPatience_us;
  if (now_.monotonic_us >= wait.give_up_us) return fail(session, wait, kShardDownError);
  return sleep(session, wait, now_.monotonic_us + kProbeRetryPause_us);
}

// ---- Holding and answering the client

CrossShardWaits::Step CrossShardWaits::sleep(Session& session, Wait& wait, std::uint64_t until_us) {
  timers_.erase({wait.wake_us, session.id()});
  wait.wake_us = until_us != 0 || has_timed_out(wait) ? until_us : wait.timeout_us;
  if (wait.wake_us != 0) timers_.emplace(wait.wake_us, session.id());
  session.hold(Hold::kShards);
  if (!wait.has_blocked) return Step::kHeld;
  session.hold(Hold::kBlocked);
  session.blocked_command = &wait.request.command();
  if (session.half_closed) host_.close_client(session);  // as in Redis, such a client pops nothing
  return Step::kHeld;
}

void CrossShardWaits::wake(SessionId id) {
  const auto found = waits_.find(id);
  Session* const session = sessions_.find(id);
  if (found == waits_.end() || session == nullptr || found->second.phase == Wait::Phase::kTrying) return;
  if (!awake_.insert(id).second) return;
  session->blocked_command = nullptr;
  session->release(Hold::kBlocked);
  ready_.resume(*session, Hold::kShards);
}

CrossShardWaits::Step CrossShardWaits::finish(Session& session, Wait& wait, Arguments arguments) {
  const bool with_error = wait.unblocked_with_error.value_or(false);
  output_.count(session, wait.request.command());
  output_.executed_later(session, wait.request.command(), arguments, with_error ? "-" : "");
  output_.answer(session, [&](resp::Writer& reply) {
    with_error ? reply.error("UNBLOCKED client unblocked via CLIENT UNBLOCK") : reply.null_array();
  });
  end(session.id());
  return Step::kAnswered;
}

CrossShardWaits::Step CrossShardWaits::fail(Session& session, Wait& wait, std::string_view error) {
  refusals_.answer_error(session, wait.request.command(), error);
  end(session.id());
  return Step::kAnswered;
}

bool CrossShardWaits::unblock(const Session& session, bool with_error) {
  const auto found = waits_.find(session.id());
  if (found == waits_.end() || is_consumed(session.id())) return false;
  Wait& wait = found->second;
  if (!wait.has_blocked || wait.phase == Wait::Phase::kTrying || wait.unblocked_with_error) return false;
  wait.unblocked_with_error = with_error;
  wake(session.id());
  return true;
}

void CrossShardWaits::attempt_changed(SessionId id) {
  wake(id);
}

// ---- The end of a wait

void CrossShardWaits::end_attempt(Wait& wait) {
  if (wait.attempt) protocol_.attempts().end(*std::exchange(wait.attempt, std::nullopt));
}

void CrossShardWaits::tried(SessionId id, std::uint64_t number) {
  const auto wait = waits_.find(id);
  if (wait != waits_.end() && wait->second.number == number && wait->second.phase == Wait::Phase::kTrying) end(id);
}

void CrossShardWaits::end(SessionId id) {
  auto node = waits_.extract(id);
  if (node.empty()) return;
  Wait& wait = node.mapped();
  end_attempt(wait);
  timers_.erase({wait.wake_us, id});
  awake_.erase(id);
  trying_.erase(id);
  leave_line(wait);
  if (once_ids_.erase({wait.once_id, id}) == 0) return;
  // A retry may now find the reply of this request.
  for (auto at = once_ids_.lower_bound({wait.once_id, {}}); at != once_ids_.end() && at->first == wait.once_id; ++at) {
    wake(at->second);
  }
}

// A client that cannot be dispatched must not hold up its line. It returns to its place with its next dispatch. Holds
// that apply to all clients alike do not count.
void CrossShardWaits::pass_turn_if_stalled(SessionId id) {
  const Session* const session = sessions_.find(id);
  if (session != nullptr && (session->held(Hold::kSlowReader) || session->held(Hold::kMemory))) {
    leave_line(waits_.at(id));
  }
}

void CrossShardWaits::leave_line(const Wait& wait) {
  const auto line = lines_.find(wait.line);
  if (line == lines_.end()) return;
  const bool was_first = line->second.begin()->first == wait.ticket;
  line->second.erase(wait.ticket);
  if (line->second.empty()) {
    lines_.erase(line);
  } else if (was_first) {
    wake(line->second.begin()->second);
  }
}

bool CrossShardWaits::is_consumed(SessionId id) const {
  const Session* const session = sessions_.find(id);
  return session == nullptr || waits_.at(id).number <= session->command_number;
}

void CrossShardWaits::turn() {
  for (const SessionId id : std::vector(awake_.begin(), awake_.end())) {
    is_consumed(id) ? end(id) : pass_turn_if_stalled(id);
  }
  for (const SessionId id : trying_) pass_turn_if_stalled(id);
  // KeyRouter must redirect the clients of a leaving shard before the operator stops its nodes.
  const store::Store* const store = group_.state().store();
  if (store != nullptr && store->shards().phase == store::ShardState::Phase::kLeaving) {
    for (const auto& [id, wait] : waits_) wake(id);
  }
  while (!timers_.empty() && timers_.begin()->first <= now_.monotonic_us) {
    wake(timers_.extract(timers_.begin()).value().second);
  }
}

std::uint64_t CrossShardWaits::next_step_us() const {
  if (std::ranges::any_of(awake_, [this](SessionId id) { return is_consumed(id); })) return 0;
  return timers_.empty() ? ~std::uint64_t{0} : timers_.begin()->first;
}

}  // namespace redraft::replica
