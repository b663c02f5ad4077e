#include "server/replica/shards/commit/attempts.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kRequestRepeatMax_us = 900'000;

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
    attempt.parts[shard].request = std::move(request);
  }
  attempt.silent_at_us = channel_.now_us() + attempt.patience_us;
  send_unanswered(attempt);
}

void Attempts::send_unanswered(Attempt& attempt) {
  ensure(attempt.state == State::kAsking, "no request is sent once a round has ended");
  attempt.repeat_at_us = channel_.now_us() + std::min(attempt.patience_us * 3 / 10, kRequestRepeatMax_us);
  for (auto& [shard, part] : attempt.parts) {
    if (part.answer) continue;
    part.sent = true;
    channel_.send(shard, part.request);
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
  const bool skips_own_lock =
      planted::is(planted::Bug::kCommitWithoutLock) && from == answer.id.shard && answer.outcome == StepOutcome::kBusy;
  if (answer.outcome != StepOutcome::kOk && !skips_own_lock) {
    attempt.refusal = answer.outcome;
    return settle(attempt, State::kRefused);
  }
  part->second.answer = std::move(answer);
  attempt.silent_at_us = channel_.now_us() + attempt.patience_us;
  if (std::ranges::all_of(attempt.parts, is_answered)) {
    return settle(attempt, State::kAnswered);
  }
  if (part->second.request.wait) send_unanswered(attempt);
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

void Attempts::turn() {
  for (auto& [id, attempt] : attempts_) {
    if (attempt.state != State::kAsking) continue;
    if (channel_.now_us() >= attempt.silent_at_us) {
      settle(attempt, State::kSilent);
    } else if (channel_.now_us() >= attempt.repeat_at_us) {
      send_unanswered(attempt);
    }
  }
}

// A proposed commit may still be applied after this node has stepped down, so such an attempt keeps its state.
void Attempts::reset() {
  for (auto& [id, attempt] : attempts_) {
    if (attempt.state == State::kAsking || attempt.state == State::kAnswered) settle(attempt, State::kSilent);
  }
}

}  // namespace redraft::replica
