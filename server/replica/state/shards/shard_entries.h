#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "server/commands/context.h"
#include "server/replica/state/replies.h"
#include "server/replica/state/shards/request_keys.h"
#include "server/replica/state/shards/shard_steps.h"
#include "server/replica/state/undo_log.h"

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
  // Refuses a proxied client's request with a script if it could not be undone (undoable_scripts.cc). Without
  // kAtomicScripts, the function also runs such a request with an UndoLog. Returns true if it has done either.
  [[nodiscard]] bool run_proxied_scripts(commands::Context& context, commands::CommandId id, Ran& ran);
  // Applies kShardStep.
  void apply_step(commands::Context& context);
  // Applies kShardCommit (shard_commit.cc).
  void apply_commit(commands::Context& context, Ran& ran);
  // Applies kShardMap.
  void change_map(commands::Context& context);
  // Aborts the undecided attempts of this shard's earlier leaders.
  void begin_term();
  // Called for a kShardStep that is skipped because it crashes the nodes. Releases the lock that it would have ended.
  void skip_step(const ShardStep& step);
  // Returns true while a request runs with an UndoLog or at an earlier time. Blocked clients are served afterwards.
  [[nodiscard]] bool defers_waiters() const { return defers_waiters_; }
  // Returns true while a part runs that has fitted into memory in its rehearsal.
  [[nodiscard]] bool was_rehearsed() const { return was_rehearsed_; }
  // Returns the size of the replies in the rehearsal of a lock that is held, or 0 if this process has not run one.
  [[nodiscard]] std::uint64_t rehearsed_reply_bytes(const AttemptId& id) const {
    return reply_bytes_.contains(id) ? reply_bytes_.at(id) : 0;
  }

 private:
  [[nodiscard]] store::ShardState& shards();
  [[nodiscard]] StepOutcome lock(commands::Context& context, const ShardStep& step, std::string& error);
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
  [[nodiscard]] std::string run_commands(const commands::Context& outer, UndoLog& log, const PartWork& work, Ran& ran);
  [[nodiscard]] bool commit_split(commands::Context& context, const CommitPlan& plan, Ran& ran, std::string& replies);
  [[nodiscard]] bool commit_gather(commands::Context& context, const CommitPlan& plan, Ran& ran);
  void store_reply(const PartWork& work, const ShardStep& unlock, std::string_view own_replies);
  [[nodiscard]] bool commit_mixed(commands::Context& context, const CommitPlan& plan, Ran& ran, std::string& replies);
  [[nodiscard]] Status run_steps(const commands::Context& outer, const PartWork& work, const store::Lock& lock,
                                 std::int64_t shift_ms, std::string& replies);
  void record_decision(const AttemptId& id, store::Decision decision);
  void end_decision(const ShardStep& step);

  // undoable_scripts.cc
  [[nodiscard]] bool refuse_irreversible(commands::Context& context, std::string_view queued);
  [[nodiscard]] std::string run_part(commands::Context& context, UndoLog& log, const PartWork& work,
                                     const store::Lock& lock);
  [[nodiscard]] std::string rehearse(commands::Context& context, const AttemptId& id, std::string_view part,
                                     const store::Lock& lock);

  StateMachine& state_;
  Replies& replies_;
  ShardStepListener* listener_ = nullptr;
  RequestKeys keys_;
  bool defers_waiters_ = false;
  bool was_rehearsed_ = false;
  std::map<AttemptId, std::uint64_t> reply_bytes_;  // not replicated state
};

}  // namespace redraft::replica
