#include "server/replica/shards/commit/attempts.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/planted.h"
#include "server/replica/state/shards/split_replies.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kRequestRepeatMax_us = 900'000;
constexpr std::uint64_t kStuckRemembered_us = 10'000'000;
constexpr std::size_t kStuckRequestsMax = 4096;

ShardStep::Type answer_type_of(ShardStep::Type request) {
  if (request == ShardStep::Type::kLock) return ShardStep::Type::kGrant;
  return request == ShardStep::Type::kConfirm ? ShardStep::Type::kConfirmed : ShardStep::Type::kValues;
}

bool asks_for_lock(const std::pair<const ShardId, Attempts::Part>& part) {
  return part.second.request.type == ShardStep::Type::kLock;
}

bool is_answered(const std::pair<const ShardId, Attempts::Part>& part) {
  return part.second.answer.has_value();
}

std::uint32_t digest_of_lock_request(const ShardStep& request) {
  return crc32c(store::encode(static_cast<std::uint32_t>(request.scope), request.keys));
}

}  // namespace

AttemptId Attempts::begin(SessionId owner, Requests requests, std::uint64_t patience_us) {
  const AttemptId id = coordinator_.open();
  const bool is_new = attempts_.emplace(id, Attempt{.owner = owner, .patience_us = patience_us}).second;
  ensure(is_new, "an attempt's id is used once");
  ask_again(id, std::move(requests));
  return id;
}

void Attempts::ask_again(const AttemptId& id, Requests requests) {
  Attempt& attempt = attempts_.at(id);
  ensure(std::ranges::none_of(attempt.parts, asks_for_lock), "a new round forgets no lock that must be aborted");
  attempt.state = State::kAsking;
  attempt.parts.clear();
  for (auto& [shard, request] : requests) {
    request.id = id;
    Part& part = attempt.parts[shard];
    part.obstacle = obstacle_to(shard, request);
    part.request = std::move(request);
  }
  // An attempt that does not lock in ascending order must not wait anywhere.
  if (std::ranges::any_of(attempt.parts, [](const auto& one) { return one.second.obstacle != Obstacle::kNone; })) {
    for (auto& [shard, part] : attempt.parts) part.request.wait = false;
  }
  attempt.silent_at_us = channel_.now_us() + attempt.patience_us;
  send_unanswered(attempt);
}

Attempts::Obstacle Attempts::obstacle_to(ShardId shard, const ShardStep& request) const {
  if (request.type != ShardStep::Type::kLock || planted::is(planted::Bug::kLockForDoomedAttempt))
    return Obstacle::kNone;
  if (!channel_.reaches(shard)) return Obstacle::kUnreachable;
  if (!stuck_until_us_.empty() && stuck_until_us_.contains({shard, digest_of_lock_request(request)})) {
    return Obstacle::kStuckLock;
  }
  if (silent_.contains(shard)) return Obstacle::kSilence;
  const bool is_own_whole = shard == request.id.shard && request.scope == LockScope::kWholeShard;
  return is_own_whole && !request.wait ? Obstacle::kOwnQuorum : Obstacle::kNone;
}

void Attempts::send_unanswered(Attempt& attempt) {
  ensure(attempt.state == State::kAsking, "no request is sent once a round has ended");
  const std::uint64_t repeat_us = attempt.patience_us * (window_.contains(attempt.owner) ? 6 : 3) / 10;
  attempt.repeat_at_us = channel_.now_us() + std::min(repeat_us, kRequestRepeatMax_us);
  Obstacle greatest = Obstacle::kNone;
  for (const auto& [shard, part] : attempt.parts) {
    if (!part.answer) greatest = std::max(greatest, part.obstacle);
  }
  for (auto& [shard, part] : attempt.parts) {
    if (part.answer || part.obstacle != greatest) continue;
    part.sent = true;
    if (part.request.type == ShardStep::Type::kConfirm && part.request.wait) attempt.paused.insert(shard);
    channel_.send(shard, part.request);
    if (greatest != Obstacle::kNone) return;
    if (part.request.wait && !planted::is(planted::Bug::kLockInAnyOrder)) return;
  }
}

void Attempts::mark_committing(const AttemptId& id, bool defer_parts) {
  Attempt& attempt = attempts_.at(id);
  ensure(attempt.state < State::kCommitting, "an attempt proposes its commit once");
  ensure(std::ranges::all_of(attempt.parts, asks_for_lock), "only an attempt that has asked for locks commits");
  ensure(std::ranges::all_of(attempt.parts, is_answered), "every shard has granted its lock before the commit");
  ensure(attempt.parts.contains(id.shard), "the coordinator is a participant, whose lock stands for the attempt");
  attempt.state = State::kCommitting;
  attempt.defer_parts = defer_parts;
}

void Attempts::end(const AttemptId& id) {
  const auto node = attempts_.extract(id);
  ensure(!node.empty(), "an attempt ends once");
  const Attempt& attempt = node.mapped();
  for (const ShardId shard : attempt.paused) channel_.send(shard, {.type = ShardStep::Type::kAbort, .id = id});
  std::vector<ShardId> locked;
  for (const auto& [shard, part] : attempt.parts) {
    if (part.sent && part.request.type == ShardStep::Type::kLock) locked.push_back(shard);
  }
  if (locked.empty() || attempt.state == State::kCommitted) return coordinator_.forget(id);
  coordinator_.close(id, std::move(locked), attempt.state == State::kCommitting);
}

void Attempts::settle(Attempt& attempt, State state) {
  attempt.state = state;
  changed_.push_back(attempt.owner);
}

void Attempts::answered(ShardId from, ShardStep answer) {
  const auto found = attempts_.find(answer.id);
  if (found == attempts_.end() || found->second.state != State::kAsking) return;
  Attempt& attempt = found->second;
  const auto part = attempt.parts.find(from);
  if (part == attempt.parts.end() || part->second.answer) return;
  if (answer.type != answer_type_of(part->second.request.type)) return;
  if (answer.type == ShardStep::Type::kConfirmed && answer.last != part->second.request.last) return;  // of round one
  if (answer.type == ShardStep::Type::kGrant && note_grant(from, part->second, answer)) {
    // Only an attempt that holds nothing, not even a place in the window, may keep asking.
    const auto is_sent_elsewhere = [from](const auto& one) { return one.first != from && one.second.sent; };
    attempt.refusal = StepOutcome::kBusy;
    attempt.met_stuck_lock = true;
    if (std::ranges::none_of(attempt.parts, is_sent_elsewhere) && !window_.contains(attempt.owner)) return;
  }
  const bool skips_own_lock =
      planted::is(planted::Bug::kCommitWithoutLock) && from == answer.id.shard && answer.outcome == StepOutcome::kBusy;
  if (answer.outcome != StepOutcome::kOk && !skips_own_lock) {
    attempt.refusal = answer.outcome;
    attempt.refusal_reply = std::move(answer.data);
    attempt.refusal_token = answer.token;
    attempt.refusal_bytes = answer.max_bytes;
    return settle(attempt, State::kRefused);
  }
  part->second.answer = std::move(answer);
  attempt.refusal = StepOutcome::kOk;
  attempt.silent_at_us = channel_.now_us() + attempt.patience_us;
  if (std::ranges::all_of(attempt.parts, is_answered)) {
    return settle(attempt, State::kAnswered);
  }
  const auto is_in_flight = [](const auto& one) { return one.second.sent && !one.second.answer; };
  if (part->second.request.wait || std::ranges::none_of(attempt.parts, is_in_flight)) send_unanswered(attempt);
}

bool Attempts::note_grant(ShardId from, const Part& part, const ShardStep& grant) {
  silent_.erase(from);
  const bool is_stuck = grant.outcome == StepOutcome::kBusy && grant.wait;
  if (is_stuck) {
    if (stuck_until_us_.size() >= kStuckRequestsMax) stuck_until_us_.erase(stuck_until_us_.begin());
    stuck_until_us_[{from, digest_of_lock_request(part.request)}] = channel_.now_us() + kStuckRemembered_us;
  } else if (part.obstacle == Obstacle::kStuckLock) {
    stuck_until_us_.erase({from, digest_of_lock_request(part.request)});
  }
  return is_stuck;
}

bool Attempts::is_overdue(const Attempt& attempt) const {
  if (channel_.now_us() < attempt.silent_at_us) return false;
  const auto is_lost = [this](const auto& one) { return !is_answered(one) && !channel_.reaches(one.first); };
  return channel_.now_us() >= attempt.silent_at_us + attempt.delay_us || attempt.refusal != StepOutcome::kOk ||
         std::ranges::any_of(attempt.parts, is_lost);
}

// An attempt that has only been told of a stuck lock ends as refused.
void Attempts::time_out(Attempt& attempt) {
  if (attempt.refusal != StepOutcome::kOk) return settle(attempt, State::kRefused);
  for (const auto& one : attempt.parts) {
    if (asks_for_lock(one) && one.second.sent && !is_answered(one)) silent_.insert(one.first);
  }
  settle(attempt, State::kSilent);
}

void Attempts::committed(const AttemptId& id, std::string_view own_replies) {
  const auto found = attempts_.find(id);
  if (found == attempts_.end()) return;
  found->second.parts.at(id.shard).replies = own_replies;
  if (found->second.defer_parts) coordinator_.defer_parts(id);
  settle(found->second, State::kCommitted);
}

void Attempts::finished(ShardId from, const AttemptId& id, std::string_view replies) {
  const auto found = attempts_.find(id);
  if (found == attempts_.end()) return;
  const auto part = found->second.parts.find(from);
  if (part == found->second.parts.end() || part->second.replies) return;
  part->second.replies = replies;
  changed_.push_back(found->second.owner);
}

void Attempts::done(const ShardStep& entry) {
  const auto found = attempts_.find(entry.id);
  if (found == attempts_.end()) return;
  PartReplies replies;
  store::Decoder{entry.data}(store::until_end(replies));
  for (const auto& [shard, part] : found->second.parts) finished(shard, entry.id, replies[shard]);
}

void Attempts::turn() {
  if (!stuck_until_us_.empty() && channel_.now_us() >= forget_stuck_us_) {
    forget_stuck_us_ = channel_.now_us() + kPatience_us;
    std::erase_if(stuck_until_us_, [this](const auto& one) { return channel_.now_us() >= one.second; });
  }
  for (auto& [id, attempt] : attempts_) {
    if (attempt.state != State::kAsking) continue;
    attempt.delay_us = std::max(attempt.delay_us, window_.delay_us());
    if (is_overdue(attempt)) {
      time_out(attempt);
    } else if (channel_.now_us() >= attempt.repeat_at_us) {
      send_unanswered(attempt);
    }
  }
}

// A proposed commit may still be applied after this node has stepped down, so such an attempt keeps its state.
// The others can never commit. Their locks are released now, because this shard may have no leader for a long time.
void Attempts::reset() {
  silent_.clear();
  stuck_until_us_.clear();
  for (auto& [id, attempt] : attempts_) {
    if (attempt.state >= State::kCommitting) continue;
    for (const auto& one : attempt.parts) {
      if (!asks_for_lock(one) || !one.second.sent || one.first == id.shard) continue;
      channel_.send(one.first, {.type = ShardStep::Type::kAbort, .id = id});
    }
    if (attempt.state == State::kAsking || attempt.state == State::kAnswered) settle(attempt, State::kSilent);
  }
}

}  // namespace redraft::replica
