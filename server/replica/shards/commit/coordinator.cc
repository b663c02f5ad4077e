#include "server/replica/shards/commit/coordinator.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "server/replica/state/shards/map_records.h"
#include "server/replica/state/shards/split_replies.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kUnlockRepeat_us = 200'000;
constexpr std::uint64_t kAbortRepeat_us = 500'000;
// Nobody waits for Done, so those of this interval share one log entry.
constexpr std::uint64_t kDoneInterval_us = 20'000;

UnjoinedReply unjoined_reply_of(const store::Decision& decision) {
  return store::decode<UnjoinedReply>(decision.unjoined_reply).value_or(UnjoinedReply{});
}

// Returns the participant that runs its part last, because it stores the whole reply for CLIENT ONCE, or kNoShard.
ShardId id_shard_of(const store::Decision& decision) {
  return unjoined_reply_of(decision).keepers.id_shard;
}

}  // namespace

AttemptId Coordinator::open() {
  const AttemptId id{channel_.shards().self, term_base(channel_.shards()) + channel_.serving_term(), ++last_number_};
  open_.insert(id);
  return id;
}

void Coordinator::close(const AttemptId& id, std::vector<ShardId> shards, bool commit_proposed) {
  if (open_.erase(id) == 0) return;  // the term has ended, and the participants will ask the next leader
  if (!commit_proposed) {
    for (const ShardId shard : shards) send_abort(shard, id);
    return;
  }
  const bool is_new = closing_.emplace(id, Closing{std::move(shards)}).second;
  ensure(is_new, "an attempt is either open or closing");
  has_news_ = true;
}

void Coordinator::abort_applied(const AttemptId& id) {
  const auto closed = closing_.extract(id);
  if (closed.empty() || channel_.shards().decisions.contains(id)) return;
  for (const ShardId shard : closed.mapped().participants) send_abort(shard, id);
}

void Coordinator::send_abort(ShardId to, const AttemptId& id, std::uint64_t index) {
  channel_.send(to, {.type = ShardStep::Type::kAbort, .id = id, .index = index});
}

void Coordinator::send_unlock(ShardId to, const AttemptId& id, const store::Decision& decision,
                              const Delivery& delivery) {
  const store::Decision::Part& part = decision.parts.at(to);
  PartReplies replies;
  if (to == id_shard_of(decision)) replies.insert(delivery.finished.begin(), delivery.finished.end());
  channel_.send(to, {.type = ShardStep::Type::kUnlock,
                     .id = id,
                     .wait = delivery.deferred,
                     .index = part.lock_index,
                     .token = decision.token,
                     .data = part.work,
                     .once_ids = encode_part_replies(replies)});
}

// Only a leader that has applied all entries up to the attempt's term can tell that there is no decision. This function
// is called on a leader that has applied its own term's first entry.
void Coordinator::asked(ShardId from, const ShardStep& question) {
  const store::ShardState& shards = channel_.shards();
  if (question.id.shard != shards.self) return;
  if (const auto decision = shards.decisions.find(question.id); decision != shards.decisions.end()) {
    const auto part = decision->second.parts.find(from);
    const bool counted = part != decision->second.parts.end() && part->second.lock_index == question.index;
    if (!counted) send_abort(from, question.id, question.index);
    return;  // otherwise `deliver` is repeating the Unlock
  }
  const bool is_stale = term_base(shards) + group_.raft()->term().value < question.id.term;
  if (is_stale && !planted::is(planted::Bug::kAbortFromOlderTerm)) return;
  const bool holds_lock = shards.locks.find(question.id) != nullptr;
  const bool ignores_lock = planted::is(planted::Bug::kAbortWhileCommitting) ||
                            (planted::is(planted::Bug::kAbortBeforeTermStart) && channel_.serving_term() == 0);
  if (holds_lock && ignores_lock && from != shards.self) return send_abort(from, question.id, question.index);
  if (open_.contains(question.id) || closing_.contains(question.id)) return;
  holds_lock ? send_abort(shards.self, question.id) : send_abort(from, question.id, question.index);
}

// The client of an earlier term's attempt may still wait at the former leader, which the participants no longer answer.
bool Coordinator::logs_replies(const AttemptId& id, const store::Decision& decision) const {
  const bool is_inherited = id.term != term_base(channel_.shards()) + channel_.serving_term();
  return !decision.unjoined_reply.empty() || is_inherited;
}

void Coordinator::finished(ShardId from, const ShardStep& answer) {
  const auto delivery = deliveries_.find(answer.id);
  const auto decision = channel_.shards().decisions.find(answer.id);
  if (delivery == deliveries_.end() || decision == channel_.shards().decisions.end()) return;
  const bool needs_replies = logs_replies(answer.id, decision->second);
  if (!delivery->second.finished.emplace(from, needs_replies ? answer.data : std::string()).second) return;
  const std::size_t missing = decision->second.parts.size() - delivery->second.finished.size();
  if (missing == 1 && id_shard_of(decision->second) != store::kNoShard) delivery->second.repeat_at_us = 0;
  if (missing != 0) return;
  delivery->second.repeat_at_us = (channel_.now_us() / kDoneInterval_us + 1) * kDoneInterval_us;
}

void Coordinator::turn() {
  has_news_ = false;
  const store::ShardState& shards = channel_.shards();
  for (auto& [id, closing] : closing_) {
    if (channel_.now_us() < closing.repeat_at_us) continue;
    closing.repeat_at_us = channel_.now_us() + kAbortRepeat_us;
    channel_.log({.type = ShardStep::Type::kAbort, .id = id});
  }
  std::erase_if(deliveries_, [&](const auto& delivery) { return !shards.decisions.contains(delivery.first); });
  for (const auto& [id, decision] : shards.decisions) deliver(id, decision);
}

void Coordinator::deliver(const AttemptId& id, const store::Decision& decision) {
  Delivery& delivery = deliveries_[id];
  if (channel_.now_us() < delivery.repeat_at_us || group_.resolved_batch() < delivery.done_batch) return;
  delivery.repeat_at_us = channel_.now_us() + kUnlockRepeat_us;
  std::vector<ShardId> missing;
  for (const auto& [shard, part] : decision.parts) {
    if (!delivery.finished.contains(shard) && !channel_.has_left(shard)) missing.push_back(shard);
  }
  if (missing.size() > 1) std::erase(missing, id_shard_of(decision));
  for (const ShardId shard : missing) {
    if (!channel_.is_in_transit(shard, id, ShardStep::Type::kUnlock)) send_unlock(shard, id, decision, delivery);
  }
  if (!missing.empty()) return;
  PartReplies replies;
  if (logs_replies(id, decision)) replies.insert(delivery.finished.begin(), delivery.finished.end());
  const bool for_session = unjoined_reply_of(decision).is_for_session();
  const ShardStep done{.type = ShardStep::Type::kDone, .id = id, .data = encode_part_replies(replies, for_session)};
  if (channel_.log(done)) delivery.done_batch = group_.open_batch();
}

void Coordinator::reset() {
  open_.clear();
  closing_.clear();
  deliveries_.clear();
  has_news_ = false;
}

}  // namespace redraft::replica
