#include "server/replica/shards/commit/commit_protocol.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/planted.h"

namespace redraft::replica {

CommitProtocol::CommitProtocol(const Settings& settings, Host& host, Group& group, ShardNetwork& network,
                               const Time& now)
    : host_(host),
      group_(group),
      network_(network),
      channel_(group, network, now),
      mover_(settings, host, group, channel_, coordinator_) {
  group.state().shard_entries().set_listener(*this);
  for (const ShardChannel channel : {ShardChannel::kCommit, ShardChannel::kImport}) {
    network.listen(channel, [this](ShardId from, std::string_view message) { receive(from, message); });
  }
}

void CommitProtocol::follow_term() {
  const std::uint64_t term = channel_.serving_term();
  if (std::exchange(term_, term) == term) return;
  coordinator_.reset();
  mover_.reset();
  attempts_.reset();
  participant_.reset();
  pauses_.reset();
  remote_reads_.reset();
  remote_queries_.reset();
  key_waits_.reset();
  channel_.reset();
  ++lock_changes_;
}

void CommitProtocol::turn() {
  follow_term();
  has_news_ = false;
  channel_.follow_locks();
  if (term_ == 0) return;
  pauses_.turn();
  remote_reads_.turn();
  remote_queries_.turn();
  key_waits_.turn();
  participant_.turn();
  coordinator_.turn();
  attempts_.turn();
  mover_.turn();
}

// The timeouts of the protocol need no entry here, because a node runs an event loop iteration every 100 ms.
std::uint64_t CommitProtocol::next_step_us() const {
  if (term_ == 0) return channel_.serving_term() == 0 ? ~std::uint64_t{0} : 0;
  const bool busy = has_news_ || participant_.work_is_left() || remote_reads_.work_is_left() ||
                    coordinator_.work_is_left() || remote_queries_.work_is_left() || key_waits_.work_is_left();
  return busy ? 0 : std::min(mover_.next_step_us(), pauses_.next_step_us());
}

void CommitProtocol::receive(ShardId from, std::string_view message) {
  follow_term();
  if (term_ == 0 && !planted::is(planted::Bug::kAbortBeforeTermStart)) return;
  std::optional<ShardStep> step = channel_.open(from, message);
  if (!step) return host_.log(LogLevel::kWarning, fmt::format("Ignoring a malformed message from shard {}", from));
  using Type = ShardStep::Type;
  if (term_ == 0 && step->type != Type::kAsk) return;
  switch (step->type) {
    case Type::kLock:
    case Type::kImport:
    case Type::kUnlock:
    case Type::kAbort:
      if (step->id.shard != from) return;
      if (step->type == Type::kAbort) remote_queries_.end_pause(step->id);
      return participant_.receive(std::move(*step));
    case Type::kRead:
    case Type::kConfirm:
      if (step->type == Type::kConfirm && step->scope != LockScope::kKeys)
        return remote_queries_.receive(std::move(*step));
      return remote_reads_.receive(std::move(*step));
    case Type::kQuery:
    case Type::kPoll:
      return remote_queries_.receive(std::move(*step));
    case Type::kAwait:
      return key_waits_.receive(std::move(*step));
    case Type::kGrant:
      return mover_.owns(step->id) ? mover_.granted(from, *step) : attempts_.answered(from, std::move(*step));
    case Type::kValues:
    case Type::kConfirmed:
      return attempts_.answered(from, std::move(*step));
    case Type::kFinished:
      attempts_.finished(from, step->id, step->data);
      return coordinator_.finished(from, *step);
    case Type::kAsk:
      return coordinator_.asked(from, *step);
    case Type::kHandOver:
    case Type::kFailJob:
    case Type::kDone:
      return;  // these are entries of the coordinator's own log, and no messages
  }
}

void CommitProtocol::step_applied(const ShardStep& step, StepOutcome outcome, std::string_view result) {
  const bool takes_lock = step.type == ShardStep::Type::kLock || step.type == ShardStep::Type::kImport;
  if (step.type != ShardStep::Type::kDone && (!takes_lock || outcome != StepOutcome::kOk)) {
    ++lock_changes_;
    has_news_ = true;
  }
  participant_.step_applied(step, outcome, result);
  if (step.type == ShardStep::Type::kAbort) coordinator_.abort_applied(step.id);
  if (step.type == ShardStep::Type::kDone) attempts_.done(step);
  if (step.type == ShardStep::Type::kHandOver) mover_.handed_over(step.id, outcome == StepOutcome::kOk);
}

void CommitProtocol::committed(const AttemptId& id, std::string_view replies) {
  ++lock_changes_;
  has_news_ = true;
  participant_.locks_changed();
  attempts_.committed(id, replies);
}

}  // namespace redraft::replica
