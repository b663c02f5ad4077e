#include "server/replica/state/shards/shard_entries.h"

#include <algorithm>
#include <set>
#include <vector>

#include "base/check.h"
#include "base/planted.h"
#include "server/commands/effects.h"
#include "server/commands/feature_level.h"
#include "server/commands/memory/memory_demand.h"
#include "server/commands/shards/key_transfer.h"
#include "server/commands/shards/shard_access.h"
#include "server/commands/watch.h"
#include "server/replica/state/shards/map_changes.h"
#include "server/replica/state/shards/map_records.h"
#include "server/replica/state/state_machine.h"
#include "server/search/registry.h"

namespace redraft::replica {

namespace {

// No release can read these search definitions, so the target of a move keeps its own.
constexpr std::string_view kWithheldDefinitions = "\xff";

std::uint64_t applied_wall_ms(const store::Store& store) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(store.to_wall_ms(store.clock_ms()), 0));
}

// No command describes a moved slot to a Redis replica, so its stream ends and it resynchronizes.
void end_replication_stream(Replies& replies) {
  if (commands::Effects* const effects = replies.effects()) effects->end();
}

}  // namespace

store::ShardState& ShardEntries::shards() {
  return state_.store()->shards();
}

// The leader holds back commands that would fail here, so this check rarely refuses one.
bool ShardEntries::admit(commands::Context& context, commands::CommandId id) {
  const commands::Command* const command = commands::find_command(id);
  const bool is_simple = command != nullptr && commands::is_simple(*command);
  if (is_simple && is_unlocked(shards()) && serves_keys(context.store, *command, context.arguments)) return true;
  keys_.clear();
  if (id == commands::CommandId::kTransaction) {
    keys_.add_watched(context.arguments[1]);
    keys_.add_queued(context.arguments[2]);
  } else if (command != nullptr) {
    keys_.add_command(*command, context.arguments);
  }
  if (keys_.changes_indexes() && (shards().several || shards().phase == store::ShardState::Phase::kJoining)) {
    context.reply.error(id == commands::CommandId::kTransaction ? commands::kNestedIndexChangeError
                                                                : "TRYAGAIN This shard has just joined other shards");
    return false;
  }
  // With kStuckLocks, only the gate decides for which locks a read of the whole keyspace waits.
  const RequestKeys::Verdict verdict = keys_.check(shards(), context.has(Feature::kStuckLocks) ? 0 : context.index);
  if (verdict == RequestKeys::Verdict::kLocked) context.reply.error(kLockedError);
  if (verdict == RequestKeys::Verdict::kForeign)
    replies_.redirect_to_slot(context.origin, keys_.first()->slot, context.reply);
  return verdict == RequestKeys::Verdict::kRun;
}

void ShardEntries::apply_step(commands::Context& context) {
  const std::optional<ShardStep> step = store::decode<ShardStep>(context.arguments.back());
  ensure(step.has_value() && shards().active(), "the leader of a shard has encoded the step that it logged");
  StepOutcome outcome = StepOutcome::kOk;
  std::string result;
  switch (step->type) {
    case ShardStep::Type::kLock:
      outcome = lock(context, *step, result);
      break;
    case ShardStep::Type::kImport:
      outcome = import(*step, result);
      break;
    case ShardStep::Type::kUnlock:
      outcome = unlock(context, *step, result);
      break;
    case ShardStep::Type::kAbort:
      abort(step->id, step->index);
      break;
    case ShardStep::Type::kHandOver:
      outcome = hand_over(context, *step);
      break;
    case ShardStep::Type::kFailJob:
      fail_job(*step);
      break;
    case ShardStep::Type::kDone:
      end_decision(*step);
      break;
    default:
      fail("only the steps that change a shard's state are logged");
  }
  commands::serve_waiters(context);
  if (listener_ != nullptr) listener_->step_applied(*step, outcome, result);
}

void ShardEntries::change_map(commands::Context& context) {
  const std::optional<store::SlotSet> dropped = apply_map_change(context.store, context.index, context.arguments);
  if (!dropped) return;
  redirect_blocked_clients(context, *dropped);
  end_replication_stream(replies_);
  replies_.slots_left(*dropped);
}

void ShardEntries::begin_term() {
  std::vector<AttemptId> own;
  for (const auto& [id, held] : shards().locks.all()) {
    if (id.shard == shards().self) own.push_back(id);
  }
  for (const AttemptId& id : own) release(id);
}

void ShardEntries::skip_step(const ShardStep& step) {
  if (step.type != ShardStep::Type::kUnlock) return;
  abort(step.id, step.index);
  if (listener_ != nullptr) listener_->step_applied(step, StepOutcome::kUnacceptable, "it crashed the nodes");
}

// ---- Locks

StepOutcome ShardEntries::lock(commands::Context& context, const ShardStep& step, std::string& error) {
  if (shards().locks.find(step.id) != nullptr) return StepOutcome::kOk;  // a repeated request
  // A coordinator's own lock stands for its undecided attempt, which cannot outlive its term.
  if (step.id.shard == shards().self && step.id.term != term_base(shards()) + state_.applied_term().value) {
    return StepOutcome::kBusy;
  }
  store::Lock wanted = step.lock(state_.applied_level());
  wanted.index = state_.applied().value;
  if (shards().locks.conflicts_with(wanted)) return StepOutcome::kBusy;
  const store::Change change = state_.check_watched(context, step.watched);
  if (change == store::Change::kUnknown) error = commands::kWatchLost;
  if (change != store::Change::kNo) return StepOutcome::kChanged;
  // Once a shard has left, the others abort the attempts that it coordinates and send it no decisions.
  if (shards().phase == store::ShardState::Phase::kLeaving) return StepOutcome::kForeign;
  const auto is_served = [this](const std::string& key) { return shards().slots.serves(store::slot_of(key)); };
  if (!std::ranges::all_of(step.keys, is_served) || !shards().slots.serves_all(step.slots))
    return StepOutcome::kForeign;
  const bool locks_keys = step.scope == LockScope::kKeys;
  if (context.has(locks_keys ? Feature::kRehearsingLocks : Feature::kMachineBudget)) {
    const std::string part = step.conditions().value_or(LockConditions()).rehearsal;
    // The decision depends on the present state of the keys, so the part must not find them expired.
    if (locks_keys && (step.fetch || !step.probes.empty() || !part.empty())) wanted.clock_ms = context.store.clock_ms();
    if (!part.empty()) error = rehearse(context, step.id, part, wanted);
    if (!error.empty()) return StepOutcome::kUnacceptable;
  }
  shards().locks.add(step.id, std::move(wanted));
  return StepOutcome::kOk;
}

store::Lock ShardEntries::release(const AttemptId& id) {
  for (const auto& [db, key] : std::exchange(shards().postponed_keys, {}))
    state_.store()->waiters().mark_ready(db, key);
  state_.store()->script_inputs().rehearsed.erase(id);
  return shards().locks.remove(id);
}

void ShardEntries::abort(const AttemptId& id, std::uint64_t index) {
  const store::Lock* const held = shards().locks.find(id);
  if (held == nullptr || (index != 0 && held->index != index)) return;
  const store::Lock released = release(id);
  if (released.is_import()) state_.store()->drop_staged_slots(released.slots);
}

void ShardEntries::raise_token_above(std::uint64_t token) {
  if (token >= state_.token()) shards().token_base += token - state_.token() + 1;
}

// The lock's index tells the lock that the coordinator has counted on from one that a late request has taken again.
StepOutcome ShardEntries::unlock(commands::Context& context, const ShardStep& step, std::string& result) {
  const store::Lock* const held = shards().locks.find(step.id);
  if (held == nullptr || (held->index != step.index && !planted::is(planted::Bug::kUnlockWithoutIndex))) {
    return StepOutcome::kBusy;
  }
  const auto rehearsed_inputs = context.store.script_inputs().rehearsed.extract(step.id);
  const store::Lock released = release(step.id);
  raise_token_above(step.token);
  store::MutationObserver* const hidden_observer =
      planted::is(planted::Bug::kCopyMissesUnlock) ? state_.store()->observe_mutations(nullptr) : nullptr;
  const std::optional<PartWork> work = store::decode<PartWork>(step.data);
  Status status = Done{};
  const std::uint64_t entry_ms = context.clock_ms;
  if (work && work->extension.given && released.clock_ms != 0) {
    context.clock_ms = std::max(released.clock_ms, std::min(work->extension.clock_ms, entry_ms));
    context.store.rewind(context.clock_ms);
  }
  // A rehearsed part has fitted into the budget then, and must not fail because other writes have used that since.
  was_rehearsed_ = context.has(Feature::kMachineBudget) && !rehearsed_inputs.empty();
  const std::int64_t credit = was_rehearsed_ && context.budget->active() ? std::int64_t{1} << 56 : 0;
  context.budget->charge(-credit);
  if (!work || work->db >= state_.store()->database_count()) {
    status = Error{ErrorCode::kCorrupt, "it is malformed"};
  } else if (work->kind == PartWork::Kind::kCommands) {
    UndoLog inactive(context.store, replies_);
    if (rehearsed_inputs) inactive.replay_inputs(rehearsed_inputs.mapped());
    result = run_part(context, inactive, *work, released);
  } else if (work->kind == PartWork::Kind::kSteps) {
    status = run_steps(context, *work, released, step.shift_ms, result);
  } else {
    status = work->kind == PartWork::Kind::kValues ? store_values(*work, released, step.shift_ms)
                                                   : adopt_slots(*work, released);
  }
  context.budget->charge(credit);
  was_rehearsed_ = false;
  context.store.rewind(0);
  context.clock_ms = entry_ms;
  if (status) store_reply(*work, step, result);
  if (hidden_observer != nullptr) state_.store()->observe_mutations(hidden_observer);
  if (status) return StepOutcome::kOk;
  result = status.error().message;
  return StepOutcome::kUnacceptable;
}

Status ShardEntries::store_values(const PartWork& work, const store::Lock& lock, std::int64_t shift_ms) {
  store::Store& store = *state_.store();
  if (work.extension.given && !planted::is(planted::Bug::kShiftOnEveryCrossing)) shift_ms = work.extension.shift_ms;
  const std::set<std::string_view> locked(lock.keys.begin(), lock.keys.end());
  const auto accept = [&](std::uint32_t db, std::string_view name) {
    if (!locked.contains(name)) return false;
    if (commands::Effects* const effects = replies_.effects()) effects->key_changed(db, name);
    return true;
  };
  // This node raises the event of a key that has expired here. The coordinator's report must not repeat it.
  std::vector<bool> is_repeated;
  is_repeated.reserve(work.events.size());
  for (const PartWork::Event& event : work.events) {
    is_repeated.push_back(event.event == commands::Event::kExpired && event.db < store.database_count() &&
                          commands::peek_key(store, event.db, event.key) == nullptr &&
                          !planted::is(planted::Bug::kExpiryEventTwice));
  }
  Status status = commands::load_keys(store, work.values, {.shift_ms = shift_ms, .accept = accept}, state_.breather());
  for (const auto& [db, key] : work.touched) {
    if (db < store.database_count()) store.touch(db, key);
  }
  for (std::size_t i = 0; i < work.events.size(); ++i) {
    const PartWork::Event& event = work.events[i];
    if (!is_repeated[i]) replies_.notify(event.event, event.name, event.key, event.db);
  }
  return status;
}

// ---- Moving slots

StepOutcome ShardEntries::import(const ShardStep& step, std::string& error) {
  store::Store& store = *state_.store();
  if (shards().locks.find(step.id) == nullptr) {
    if (shards().phase == store::ShardState::Phase::kLeaving) {
      error = "the target is leaving the cluster";
      return StepOutcome::kUnacceptable;
    }
    store::Lock wanted{.kind = store::Lock::Kind::kImporting, .index = state_.applied().value, .slots = step.slots};
    const bool is_free = planted::is(planted::Bug::kImportIntoLockedSlot) ||
                         (!shards().locks.conflicts_with(wanted) && !shards().slots.served().intersects(step.slots));
    if (step.piece != 0 || step.slots.empty() || !is_free) return StepOutcome::kBusy;
    shards().locks.add(step.id, std::move(wanted));
  }
  const store::Lock& held = *shards().locks.find(step.id);
  if (step.piece < held.pieces) return StepOutcome::kOk;  // a repeated piece
  const bool follows = step.piece == held.pieces || planted::is(planted::Bug::kImportWithGap);
  if (held.kind != store::Lock::Kind::kImporting || !follows) return StepOutcome::kBusy;

  const auto accept = [&](std::uint32_t, std::string_view name) { return held.slots.contains(store::slot_of(name)); };
  const Status loaded = commands::load_keys(
      store, step.data, {.shift_ms = step.shift_ms, .staged = true, .accept = accept}, state_.breather());
  if (!loaded || (!step.once_ids.empty() && !store.idempotency_table().import_ids(step.once_ids))) {
    error = loaded ? "the CLIENT ONCE ids are malformed" : loaded.error().message;
    abort(step.id, 0);
    return StepOutcome::kUnacceptable;
  }
  store::Lock advanced = shards().locks.remove(step.id);
  advanced.pieces = step.piece + 1;
  if (step.last) advanced.kind = store::Lock::Kind::kImported;
  shards().locks.add(step.id, std::move(advanced));
  return StepOutcome::kOk;
}

Status ShardEntries::adopt_slots(const PartWork& work, const store::Lock& lock) {
  const std::vector<std::uint32_t> slots = lock.slots.slots();
  if (!lock.is_import() || work.epochs.size() != slots.size()) {
    return Error{ErrorCode::kCorrupt, "its slots differ from the imported ones"};
  }
  // With its first slots a shard takes the source's index definitions, which match the arriving keys. A shard with a
  // lock keeps its own: the lock may be for a change that the source has already applied. Unreadable definitions make
  // searches fail, but lose no slots.
  if (shards().slots.served().empty() && !shards().locks.blocks_any() &&
      !has_wider_lock(shards().locks, state_.applied().value)) {
    static_cast<void>(search::replace_registry(*state_.store(), work.values, state_.has(Feature::kLanguageOptions)));
  }
  if (work.extension.given && !planted::is(planted::Bug::kExpiryEventTwice)) {
    state_.store()->drop_staged_until(lock.slots, work.extension.expired_until_ms);
  }
  state_.store()->adopt_staged_slots(lock.slots);
  for (std::size_t i = 0; i < slots.size(); ++i) shards().slots.serve(slots[i], work.epochs[i], state_.applied().value);
  end_replication_stream(replies_);
  return Done{};
}

// The decision of a move. The source's lock proves that nothing has changed since the last piece was sent.
StepOutcome ShardEntries::hand_over(commands::Context& context, const ShardStep& step) {
  store::MoveJob* const job = shards().find_job(step.job);
  if (shards().locks.find(step.id) == nullptr) return StepOutcome::kBusy;
  const store::SlotSet slots = release(step.id).slots;
  if (job == nullptr || job->state != store::MoveJob::State::kRunning) return StepOutcome::kBusy;

  // This shard raises the events of all that has expired by now, and the target those of the rest.
  state_.store()->expire_slots(slots);
  state_.store()->drop_slots(slots);
  shards().slots.hand_over(slots, job->target);
  job->remaining.remove(slots);
  job->updated_ms = applied_wall_ms(*state_.store());
  if (job->remaining.empty()) job->state = store::MoveJob::State::kSuccess;

  PartWork work{.kind = PartWork::Kind::kSlots, .values = search::encode_registry(*state_.store())};
  if (step.wait) {
    const std::int64_t until_ms = static_cast<std::int64_t>(state_.store()->expired_until_ms()) + step.shift_ms;
    work.extension = {.given = true,
                      .expired_until_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(until_ms, 0))};
  }
  // The target may already have applied the change for which the definitions are locked here.
  if (context.has(Feature::kDefinitionLocks) && has_wider_lock(shards().locks, context.index)) {
    work.values = kWithheldDefinitions;
  }
  for (const std::uint32_t slot : slots.slots()) work.epochs.push_back(shards().slots.at(slot).epoch);
  record_decision(step.id, {.parts = {{job->target, {step.index, store::encode(work)}}}});

  redirect_blocked_clients(context, slots);
  end_replication_stream(replies_);
  replies_.slots_left(slots);
  return StepOutcome::kOk;
}

void ShardEntries::redirect_blocked_clients(commands::Context& context, const store::SlotSet& slots) {
  store::Waiters& waiters = context.store.waiters();
  std::vector<std::pair<store::WaiterId, std::uint32_t>> moved;  // with the slot of each one's first key
  store::Steps steps(state_.breather());
  waiters.for_each([&](const store::Waiter& waiter) {
    steps.step();
    const std::vector<std::string_view> arguments(waiter.arguments.begin(), waiter.arguments.end());
    keys_.clear();
    keys_.add_command(*commands::find_command(static_cast<commands::CommandId>(waiter.command)), arguments);
    const auto has_moved = [&](const RequestKeys::Key& key) { return slots.contains(key.slot); };
    if (std::ranges::any_of(keys_.keys(), has_moved)) moved.emplace_back(waiter.id, keys_.first()->slot);
  });
  for (const auto& [id, slot] : moved) {
    steps.step();
    waiters.remove(id);
    static_cast<void>(context.store.idempotency_table().end_wait(id));
    context.store.session_table().unblock(id);
    const Caller caller{id.node, id.connection, id.number};
    if (resp::Writer* const client = replies_.waiting_client(caller)) replies_.redirect_to_slot(caller, slot, *client);
  }
}

void ShardEntries::fail_job(const ShardStep& step) {
  store::MoveJob* const job = shards().find_job(step.job);
  if (job == nullptr || job->state != store::MoveJob::State::kRunning) return;
  job->state = store::MoveJob::State::kFailed;
  job->message = step.data;
  job->updated_ms = applied_wall_ms(*state_.store());
}

}  // namespace redraft::replica
