// Applies the decision for a client's cross-shard command: runs the coordinator's share of it, and records the work
// that is left for the other shards.

#include <array>
#include <vector>

#include "base/check.h"
#include "base/planted.h"
#include "server/commands/search/changes.h"
#include "server/replica/state/borrowed_keys.h"
#include "server/replica/state/shard_entries.h"
#include "server/replica/state/split_replies.h"
#include "server/replica/state/state_machine.h"
#include "server/search/registry.h"

namespace redraft::replica {

namespace {

// Returns a context for the same entry and client, with other surroundings and another writer.
commands::Context nested_context(const commands::Context& outer, commands::Surroundings& surroundings,
                                 resp::Writer& reply) {
  return {.store = outer.store,
          .surroundings = surroundings,
          .breather = outer.breather,
          .reply = reply,
          .random = outer.random,
          .db = outer.db,
          .clock_ms = outer.clock_ms,
          .index = outer.index,
          .origin = outer.origin,
          .user = outer.user,
          .level = outer.level,
          .applying = true,
          .budget = outer.budget};
}

// Returns the error if the user may not run one of the queued commands, and otherwise an empty string.
std::string first_refusal(const StateMachine& state, const commands::Context& context, std::string_view queued) {
  CommandReader reader(queued);
  std::vector<std::string_view> arguments;
  for (CommandHeader header; reader.next(header, arguments);) {
    std::string why = state.refusal(context.user, header.db, *commands::find_command(header.id), arguments);
    if (!why.empty()) return why;
  }
  return {};
}

}  // namespace

// The coordinator's own lock stands for its undecided attempt. Whatever has released it has aborted the attempt.
void ShardEntries::apply_commit(commands::Context& context, Ran& ran) {
  const std::optional<CommitPlan> plan = store::decode<CommitPlan>(context.arguments[1]);
  ensure(plan.has_value(), "the leader has encoded the plan that it logged");
  if (shards().locks.find(plan->id) != nullptr) {
    release(plan->id);
  } else if (!planted::is(planted::Bug::kCommitWithoutLock)) {
    ran.refused = true;
    return context.reply.error("TRYAGAIN The cross-shard command was aborted before it could commit");
  }
  for (const auto& [shard, part] : plan->parts) raise_token_above(part.token);
  std::string replies;
  const bool committed = plan->form == CommitPlan::Form::kGather ? commit_gather(context, *plan, ran)
                                                                 : commit_split(context, *plan, ran, replies);
  ran.refused = !committed;
  commands::serve_waiters(context);
  if (committed && listener_ != nullptr) listener_->committed(plan->id, replies);
}

bool ShardEntries::commit_split(commands::Context& context, const CommitPlan& plan, Ran& ran, std::string& replies) {
  // A change of search indexes is logged without its user, whose permissions the client's node has checked.
  const commands::Command* const command = commands::find_command(plan.command);
  const bool has_user = command == nullptr || !commands::changes_indexes(*command);
  for (const auto& [shard, part] : plan.parts) {
    if (!has_user) break;
    if (const std::string why = first_refusal(state_, context, part.data); !why.empty()) {
      context.reply.error(why);
      return false;
    }
  }
  store::Decision decision;
  for (const auto& [shard, part] : plan.parts) {
    const PartWork work{
        .resp3 = plan.resp3, .db = context.db, .commands = part.data, .drops_indexes = plan.drops_indexes};
    if (shard == plan.id.shard) {
      replies = run_commands(context, work, ran);
    } else {
      decision.parts[shard] = {part.lock_index, store::encode(work)};
    }
  }
  ran.reply_follows = ran.id && plan.form == CommitPlan::Form::kSplit;
  if (ran.reply_follows) {
    const std::string own_replies = encode_part_replies({{plan.id.shard, replies}});
    decision.unjoined_reply = store::encode(UnjoinedReply{*ran.id, plan.resp3, plan.reply_layout, own_replies});
  }
  record_decision(plan.id, std::move(decision));
  if (plan.form == CommitPlan::Form::kSplitMset) context.reply.ok();
  return true;
}

// Applies kDone: all shards have run their parts, so a reply that CLIENT ONCE needs can be stored.
void ShardEntries::end_decision(const ShardStep& step) {
  const auto ended = shards().decisions.extract(step.id);
  if (ended.empty() || ended.mapped().unjoined_reply.empty()) return;
  const store::Decision& decision = ended.mapped();
  const auto unjoined = store::Decoder(decision.unjoined_reply).read<UnjoinedReply>();
  state_.store()->idempotency_table().add(unjoined.id, decision.token, unjoined.resp3,
                                          unjoined.join(step.data, decision.token));
}

// Runs one shard's share of a committed command, and returns the replies as an array. Permissions and memory were
// checked before the decision. They are not checked again, because the other shards run their shares in any case.
// Only a command whose size was not known then, such as SETRANGE, can still fail alone as in any transaction.
std::string ShardEntries::run_commands(const commands::Context& outer, const PartWork& work, Ran& ran) {
  std::string replies;
  resp::Writer writer(replies, work.resp3 ? resp::Writer::Protocol::kResp3 : resp::Writer::Protocol::kResp2);
  commands::Context context = nested_context(outer, replies_, writer);
  const std::array<std::string_view, 3> transaction{"exec", "", work.commands};
  context.arguments = transaction;
  state_.run_permitted_commands(context, work.db);
  if (work.drops_indexes) search::drop_indexes(context.store);
  ran.selected = context.db;
  return replies;
}

bool ShardEntries::commit_gather(commands::Context& context, const CommitPlan& plan, Ran& ran) {
  BorrowedKeys borrowed(context.store, replies_, context.breather);
  for (const auto& [shard, part] : plan.parts) {
    if (const Status status = borrowed.borrow(part.keys, part.data, part.shift_ms); !status) {
      context.reply.error("ERR Cannot use the values from another shard: " + status.error().message);
      return false;
    }
  }
  commands::Context inner = nested_context(context, borrowed, context.reply);
  inner.arguments = context.arguments.subspan(2);
  // A blocked client cannot wait here for borrowed keys. The leader commits such a command only if it would not block.
  const commands::Command* const command = commands::find_command(plan.command);
  inner.may_block = command == nullptr || !command->is(commands::kBlocking);
  state_.run_unchecked(inner, plan.command, ran);
  if (ran.refused) return false;

  store::Decision decision;
  for (const auto& [shard, part] : plan.parts) {
    if (shard != plan.id.shard)
      decision.parts[shard] = {part.lock_index, store::encode(borrowed.changes_to(part.keys))};
  }
  record_decision(plan.id, std::move(decision));
  return true;
}

void ShardEntries::record_decision(const AttemptId& id, store::Decision decision) {
  decision.token = state_.token();
  if (!decision.parts.empty() || !decision.unjoined_reply.empty()) shards().decisions[id] = std::move(decision);
}

}  // namespace redraft::replica
