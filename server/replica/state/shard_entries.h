#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "server/commands/context.h"
#include "server/replica/state/replies.h"
#include "server/replica/state/request_keys.h"
#include "server/replica/state/shard_steps.h"

namespace redraft::replica {

class StateMachine;

// The part of the state machine that applies the entries of the two-phase commit between shards, and checks that
// clients' commands use only keys that are served and not locked (docs/internals/shards.md).
class ShardEntries {
 public:
  ShardEntries(StateMachine& state, Replies& replies) : state_(state), replies_(replies) {}

  void set_listener(ShardStepListener& listener) { listener_ = &listener; }

  // Returns true if the client's command or transaction may run. Otherwise it replies with an error or a redirect.
  [[nodiscard]] bool admit(commands::Context& context, commands::CommandId id);
  // Applies kShardStep.
  void apply_step(commands::Context& context);
  // Applies kShardCommit (shard_commit.cc).
  void apply_commit(commands::Context& context, Ran& ran);
  // Aborts the undecided attempts of this shard's earlier leaders.
  void begin_term();
  // Called for a kShardStep that is skipped because it crashes the nodes. Releases the lock that it would have ended.
  void skip_step(std::span<const std::string_view> arguments);

 private:
  [[nodiscard]] store::ShardState& shards();
  [[nodiscard]] StepOutcome lock(const ShardStep& step);
  [[nodiscard]] StepOutcome import(const ShardStep& step, std::string& error);
  [[nodiscard]] StepOutcome unlock(commands::Context& context, const ShardStep& step, std::string& result);
  [[nodiscard]] StepOutcome hand_over(commands::Context& context, const ShardStep& step);
  void abort(const AttemptId& id, std::uint64_t index);
  void fail_job(const ShardStep& step);
  store::Lock release(const AttemptId& id);
  void raise_token_above(std::uint64_t token);
  void redirect_blocked_clients(commands::Context& context, const store::SlotSet& slots);
  [[nodiscard]] Status store_values(const PartWork& work, const store::Lock& lock, std::int64_t shift_ms);
  [[nodiscard]] Status adopt_slots(const PartWork& work, const store::Lock& lock);

  // shard_commit.cc
  [[nodiscard]] std::string run_commands(const commands::Context& outer, const PartWork& work, Ran& ran);
  [[nodiscard]] bool commit_split(commands::Context& context, const CommitPlan& plan, Ran& ran, std::string& replies);
  [[nodiscard]] bool commit_gather(commands::Context& context, const CommitPlan& plan, Ran& ran);
  void record_decision(const AttemptId& id, store::Decision decision);
  void end_decision(const ShardStep& step);

  StateMachine& state_;
  Replies& replies_;
  ShardStepListener* listener_ = nullptr;
  RequestKeys keys_;
};

}  // namespace redraft::replica
