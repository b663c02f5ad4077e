#include "server/replica/shards/commit/participant.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "server/commands/feature_level.h"
#include "server/replica/shards/commit/fetched_values.h"
#include "server/replica/shards/commit/key_readiness.h"
#include "server/replica/shards/commit/whole_shards.h"
#include "server/replica/state/shards/map_records.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kLockCheckInterval_us = 50'000;
constexpr std::uint64_t kAskAfter_us = 500'000;
constexpr std::uint64_t kQueuedMax_us = 1'000'000;     // a coordinator that still waits repeats its request sooner
constexpr std::uint64_t kProposalLost_us = 3'000'000;  // a proposal that takes longer may be repeated
constexpr std::uint64_t kUnlockDelay_us = 1'000;
constexpr std::uint64_t kContention_us = 10'000;  // no Unlock is deferred for this long after a request has met a lock
constexpr std::uint64_t kOwnLockDelay_us = 10'000;
constexpr std::size_t kKeptRepliesMax = std::size_t{8} << 20;  // bytes
constexpr std::size_t kKeptReplyOverhead = 128;

// A request for the whole shard gets the slots that are served now. Its log entry and its grant name them.
store::Lock lock_for(ShardStep& step, const StepChannel& channel) {
  if (step.scope == LockScope::kWholeShard) step.slots = channel.shards().slots.served();
  return step.lock(channel.level_of(channel.shards().self));
}

// Returns true for a coordinator's own lock on keys that needs nothing from its entry, and will succeed if it conflicts
// with no applied or proposed lock. Such a lock can share the entry of its Commit, which fails without it in any case.
bool can_grant_unapplied(const ShardStep& step, const store::ShardState& shards) {
  const auto is_served = [&](const std::string& key) { return shards.slots.serves(store::slot_of(key)); };
  return step.id.shard == shards.self && step.scope == LockScope::kKeys && step.slots.empty() && step.watched.empty() &&
         step.probes.empty() && !step.fetch && std::ranges::all_of(step.keys, is_served);
}

// Returns true if an MSET of the request's keys would change neither now nor later which keys exist.
bool has_persistent_strings(const store::Store& store, const ShardStep& request) {
  return request.db < store.database_count() && std::ranges::all_of(
                                                    request.keys,
                                                    [&](const std::string& name) {
                                                      const store::Key* const key = store.peek(request.db, name);
                                                      return key != nullptr && key->object() == nullptr &&
                                                             !key->has_deadline();
                                                    });
}

bool step_calls_functions(const ShardStep& step) {
  const std::optional<LockConditions> conditions = step.readiness.empty() ? std::nullopt : step.conditions();
  return conditions && !conditions->functions.empty();
}

}  // namespace

void Participant::receive(ShardStep step) {
  switch (step.type) {
    case ShardStep::Type::kLock:
      return request_lock(std::move(step));
    case ShardStep::Type::kImport:
      return request_import(step);
    case ShardStep::Type::kUnlock:
      return request_unlock(step);
    default:
      ensure(step.type == ShardStep::Type::kAbort, "a participant receives only the requests that it logs");
      return request_abort(step);
  }
}

void Participant::step_applied(const ShardStep& step, StepOutcome outcome, std::string_view result) {
  queue_is_stale_ = true;
  if (channel_.serving_term() == 0) {
    std::erase_if(publishing_, [this](const auto& part) { return !group_.state().outbox().delays(part.second); });
  }
  if (step.type == ShardStep::Type::kLock) {
    proposed_us_.erase(step.id);
    if (proposed_.find(step.id) != nullptr) proposed_.remove(step.id);
    if (outcome == StepOutcome::kOk) note_purpose(step);
  }
  if (step.type == ShardStep::Type::kUnlock) {
    proposed_us_.erase(step.id);
    if (outcome == StepOutcome::kOk) keep_replies(step.id, result);
    if (const std::uint64_t message = group_.state().outbox().added(); message != 0) publishing_[step.id] = message;
    if (outcome == StepOutcome::kUnacceptable) {
      host_.log(LogLevel::kWarning, fmt::format("Lost this shard's part of a write that shard {} has committed: {}",
                                                step.id.shard, result));
    }
  }
  if (channel_.serving_term() == 0) return;
  if (step.type == ShardStep::Type::kLock || step.type == ShardStep::Type::kImport) grant(step, outcome, result);
  if (step.type == ShardStep::Type::kUnlock && outcome != StepOutcome::kBusy) {
    finish(step.id, outcome == StepOutcome::kOk ? result : std::string_view());
  }
}

void Participant::turn() {
  if (channel_.now_us() >= check_at_us_) {
    check_at_us_ = channel_.now_us() + kLockCheckInterval_us;
    queue_is_stale_ = true;
    check_old_locks();
  }
  if (std::exchange(queue_is_stale_, false)) serve_queue();
  finish_published();
}

// The request may have arrived before the Unlock that it waits for, so the next ones are not deferred either.
void Participant::lock_was_met() {
  group_.end_deferral();
  wanted_until_us_ = channel_.now_us() + kContention_us;
}

void Participant::pause_for_reads(bool paused) {
  if (std::exchange(paused_for_reads_, paused) && !paused) serve_queue();
}

void Participant::reset() {
  paused_for_reads_ = false;
  queue_.clear();
  queued_locks_ = {};
  proposed_ = {};
  proposed_us_.clear();
  ask_at_us_.clear();
  unlock_barriers_.clear();
}

// ---- Taking locks

void Participant::note_purpose(const ShardStep& step) {
  if (!step.last && !step_calls_functions(step)) return;
  std::set<AttemptId>& attempts = step.last ? never_committing_ : calling_functions_;
  std::erase_if(attempts, [this](const AttemptId& id) {
    return channel_.shards().locks.find(id) == nullptr && proposed_.find(id) == nullptr;
  });
  attempts.insert(step.id);
}

// A part that calls functions must find those that its consent has seen, so it excludes a change of the definitions.
bool Participant::conflicts(const ShardStep& step, const store::Lock& lock, const store::LockTable& locks) const {
  if (locks.empty()) return false;
  const auto is_held = [&locks](const AttemptId& id) { return locks.find(id) != nullptr; };
  return locks.conflicts_with(lock) || (step_calls_functions(step) && has_wider_lock(locks, ~std::uint64_t{0})) ||
         (step.scope != LockScope::kKeys && std::ranges::any_of(calling_functions_, is_held));
}

bool Participant::is_blocked(const ShardStep& step, const store::Lock& lock) const {
  return paused_for_reads_ || channel_.now_us() < paused_until_us_ || conflicts(step, lock, channel_.shards().locks) ||
         conflicts(step, lock, proposed_) || conflicts(step, lock, queued_locks_);
}

// A request does not queue for a stuck lock. It would hold up later requests for its other keys, and its attempt would
// keep the locks that it has on other shards.
bool Participant::refuse_if_stuck(const ShardStep& request, const store::Lock& lock) {
  if (!conflicts(request, lock, channel_.stuck_locks()) || planted::is(planted::Bug::kLockForDoomedAttempt))
    return false;
  channel_.send(request.id.shard,
                {.type = ShardStep::Type::kGrant, .id = request.id, .outcome = StepOutcome::kBusy, .wait = true});
  return true;
}

void Participant::request_lock(ShardStep step) {
  if (channel_.is_in_transit(step.id.shard, step.id, ShardStep::Type::kGrant)) return;
  if (channel_.shards().locks.find(step.id) != nullptr) return grant(step, StepOutcome::kOk);
  if (proposed_.find(step.id) != nullptr) return;
  const std::uint64_t until_us = channel_.now_us() + kQueuedMax_us;
  if (queued_locks_.find(step.id) != nullptr) {
    const auto queued = std::ranges::find(queue_, step.id, [](const Queued& one) { return one.step.id; });
    if (queued != queue_.end()) queued->until_us = until_us;
    return;
  }
  store::Lock lock = lock_for(step, channel_);
  if (try_lock(step, lock)) return;
  lock_was_met();
  if (refuse_if_stuck(step, lock)) return;
  if (!step.wait) return grant(step, StepOutcome::kBusy);
  queued_locks_.add(step.id, std::move(lock));
  queue_.push_back({std::move(step), until_us});
}

void Participant::serve_queue() {
  queued_locks_ = {};
  for (Queued& queued : std::exchange(queue_, {})) {
    if (channel_.now_us() >= queued.until_us) continue;
    store::Lock lock = lock_for(queued.step, channel_);
    if (try_lock(queued.step, lock) || refuse_if_stuck(queued.step, lock)) continue;
    queued_locks_.add(queued.step.id, std::move(lock));
    queue_.push_back(std::move(queued));
  }
}

bool Participant::try_lock(const ShardStep& step, const store::Lock& lock) {
  if (is_blocked(step, lock)) return false;
  const LockChecks::Verdict verdict = checks_.admit(step);
  if (verdict.outcome == StepOutcome::kBusy) return false;
  if (verdict.outcome != StepOutcome::kOk) {
    grant(step, verdict.outcome, verdict.reply);
    return true;
  }
  const bool grants_now = can_grant_unapplied(step, channel_.shards());
  // If the lock cannot be proposed, the coordinator repeats its request or gives up.
  if (group_.state().disputed() || !channel_.log(step, grants_now ? kOwnLockDelay_us : 0)) return true;
  proposed_.add(step.id, lock);
  note_purpose(step);
  proposed_us_[step.id] = channel_.now_us();
  ++proposed_count_;
  if (grants_now) {
    ShardStep answer{.type = ShardStep::Type::kGrant, .id = step.id};
    checks_.complete(step, answer);
    channel_.send(step.id.shard, answer);
  }
  return true;
}

void Participant::request_import(const ShardStep& step) {
  const LockChecks::Verdict verdict = checks_.admit_import(step);
  if (verdict.outcome != StepOutcome::kOk) return grant(step, verdict.outcome, verdict.reply);
  channel_.log(step);
}

// The keys cannot change while they are locked, so a repeated request gets the same values.
void Participant::grant(const ShardStep& request, StepOutcome outcome, std::string_view error) {
  ShardStep answer{.type = ShardStep::Type::kGrant, .id = request.id, .outcome = outcome, .data = std::string(error)};
  if (outcome == StepOutcome::kOk) {
    const store::Lock* const lock = channel_.shards().locks.find(request.id);
    ensure(lock != nullptr, "a lock is in the applied state when it is granted");
    answer.index = lock->index;
    answer.piece = lock->pieces;
    answer.token = group_.state().token();
    answer.last = request.type == ShardStep::Type::kLock && has_persistent_strings(channel_.store(), request);
    if (request.scope == LockScope::kWholeShard) answer.slots = lock->slots;
    if (lock->kind == store::Lock::Kind::kDefinitions) answer.slots = channel_.shards().slots.served();
    if (request.scope != LockScope::kKeys) answer.data = encode_shard_list(channel_.known_shards());
    channel_.store().rewind(lock->clock_ms);
    answer.readiness = encode_readiness(probe_keys(group_, request.probes));
    if (request.type == ShardStep::Type::kLock) checks_.complete(request, answer);
    if (request.type == ShardStep::Type::kImport && request.wait)
      answer.consent = channel_.consent_for(request.id.shard);
  }
  if (answer.outcome == StepOutcome::kOk && request.fetch) fetch_values(group_, request, answer);
  channel_.store().rewind(0);
  channel_.send(request.id.shard, answer);
}

// ---- Releasing locks

void Participant::request_unlock(const ShardStep& step) {
  const store::Lock* const lock = channel_.shards().locks.find(step.id);
  if (lock != nullptr && (lock->index == step.index || planted::is(planted::Bug::kUnlockWithoutIndex))) {
    const bool is_wanted = channel_.now_us() < wanted_until_us_ || !queue_.empty();
    const std::uint64_t delay_us = step.wait && !is_wanted ? kUnlockDelay_us : 0;
    if (proposed_us_.contains(step.id) || !group_.takes_writes()) return;
    group_.grant_memory(0);
    if (channel_.log(step, delay_us)) proposed_us_[step.id] = channel_.now_us();
    return;
  }
  if (group_.state().applied().value < step.index && !is_lock_of_lost_group(step.id)) return;
  if (channel_.is_in_transit(step.id.shard, step.id, ShardStep::Type::kFinished)) return;
  const auto replies = replies_.find(step.id);
  if (replies != replies_.end()) return finish(step.id, replies->second);
  // The coordinator takes the first answer, and one with the replies may still be on its way.
  channel_.send_after_large(step.id.shard, {.type = ShardStep::Type::kFinished, .id = step.id});
}

// An Unlock for an index beyond this node's log usually means that the node has been replaced as the leader. In a
// reattached shard the lost group may have granted the lock. A read barrier tells the two cases apart.
bool Participant::is_lock_of_lost_group(const AttemptId& id) {
  if (term_base(channel_.shards()) == 0) return false;
  const auto [barrier, is_new] = unlock_barriers_.try_emplace(id);
  if (is_new) barrier->second = group_.reads().join(kNoSession);
  if (barrier->second > group_.reads().passed()) return false;
  unlock_barriers_.erase(barrier);
  return true;
}

void Participant::request_abort(const ShardStep& step) {
  if (std::erase_if(queue_, [&](const Queued& one) { return one.step.id == step.id; }) != 0) queue_is_stale_ = true;
  if (channel_.shards().locks.find(step.id) != nullptr || proposed_.find(step.id) != nullptr) channel_.log(step);
}

// A part that has published is finished when the home shard has its messages, so that later ones cannot overtake them.
void Participant::finish_published() {
  for (const auto& [id, message] : std::exchange(publishing_, {})) {
    if (group_.state().outbox().delays(message)) {
      publishing_.emplace(id, message);
    } else if (const auto replies = replies_.find(id); replies != replies_.end()) {
      finish(id, replies->second);
    }
  }
}

void Participant::finish(const AttemptId& id, std::string_view replies) {
  if (publishing_.contains(id) && replies_.contains(id)) return;
  channel_.send(id.shard, {.type = ShardStep::Type::kFinished, .id = id, .data = std::string(replies)});
}

void Participant::keep_replies(const AttemptId& id, std::string_view replies) {
  if (replies.empty() || replies.size() > kKeptRepliesMax || !replies_.emplace(id, replies).second) return;
  replies_order_.push_back(id);
  replies_bytes_ += replies.size() + kKeptReplyOverhead;
  while (replies_bytes_ > kKeptRepliesMax) {
    replies_bytes_ -= replies_.extract(replies_order_.front()).mapped().size() + kKeptReplyOverhead;
    replies_order_.pop_front();
  }
  ensure(replies_.size() == replies_order_.size(), "each kept reply has its place in the order of eviction");
}

// Only the coordinator knows whether an attempt has committed, unless it has said in advance that it never will.
void Participant::check_old_locks() {
  const std::uint64_t now_us = channel_.now_us();
  std::erase_if(proposed_us_, [&](const auto& proposal) {
    const bool lost = now_us >= proposal.second + kProposalLost_us;
    if (lost && proposed_.find(proposal.first) != nullptr) proposed_.remove(proposal.first);
    return lost;
  });
  const store::LockTable& locks = channel_.shards().locks;
  std::erase_if(ask_at_us_, [&](const auto& one) { return locks.find(one.first) == nullptr; });
  for (const auto& [id, lock] : locks.all()) {
    std::uint64_t& ask_at_us = ask_at_us_.try_emplace(id, now_us + kAskAfter_us).first->second;
    if (now_us < ask_at_us) continue;
    ask_at_us = now_us + kAskAfter_us / 2;
    const bool is_abandoned = never_committing_.contains(id) && !channel_.reaches(id.shard);
    if (channel_.has_left(id.shard) || is_abandoned) {
      channel_.log({.type = ShardStep::Type::kAbort, .id = id, .index = lock.index});
    } else {
      channel_.send(id.shard, {.type = ShardStep::Type::kAsk, .id = id, .index = lock.index});
    }
  }
}

}  // namespace redraft::replica
