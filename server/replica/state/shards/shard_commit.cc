// Applies the decision for a client's cross-shard command: runs the coordinator's share of it, and records the work
// that is left for the other shards.

#include <array>
#include <vector>

#include "base/check.h"
#include "base/planted.h"
#include "server/commands/memory/memory_claims.h"
#include "server/commands/scripts.h"
#include "server/commands/search/changes.h"
#include "server/replica/state/shards/borrowed_keys.h"
#include "server/replica/state/shards/part_runner.h"
#include "server/replica/state/shards/shard_commit.h"
#include "server/replica/state/shards/shard_entries.h"
#include "server/replica/state/shards/split_replies.h"
#include "server/replica/state/state_machine.h"
#include "server/search/registry.h"

namespace redraft::replica {

namespace {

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

// A client that has sent a script with EVAL may use EVALSHA next, with keys of this shard.
void remember_scripts(commands::Context& context, std::string_view queued) {
  CommandReader reader(queued);
  std::vector<std::string_view> arguments;
  for (CommandHeader header; reader.next(header, arguments);) {
    const bool has_body = header.id == commands::CommandId::kEval || header.id == commands::CommandId::kEvalRo;
    if (has_body) commands::remember_script(context, arguments[1]);
  }
}

}  // namespace

// The shards of a split request decide nothing together, except by what they saw when they took their locks.
PartExtension extension_for(ShardId shard, const CommitPlan& plan, std::uint64_t clock_ms) {
  if (!plan.extension.consents.contains(shard)) return {};
  const std::int64_t shift_ms = -plan.parts.at(shard).shift_ms;
  const bool is_split = plan.form == CommitPlan::Form::kSplit || plan.form == CommitPlan::Form::kSplitMset;
  const std::int64_t part_ms = is_split ? 0 : static_cast<std::int64_t>(clock_ms) + shift_ms;
  return {.given = true,
          .fingerprint = plan.extension.fingerprint,
          .shift_ms = shift_ms,
          .clock_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(part_ms, 0))};
}

std::string reason_to_undo(commands::Context& context, const CommitPlan& plan, BorrowedKeys& borrowed) {
  if (!borrowed.active()) return {};
  if (std::string why = borrowed.script_error(plan.command == commands::CommandId::kTransaction); !why.empty()) {
    return why;
  }
  for (const auto& [shard, consent] : plan.extension.consents) {
    if (consent.free_bytes == Consent::kUnlimited) continue;
    const std::uint64_t added =
        shard == plan.id.shard ? borrowed.own_growth(context) : borrowed.growth_of(context, plan.parts.at(shard).keys);
    if (added > consent.free_bytes) return std::string(commands::kOverBudget);
  }
  return {};
}

bool borrow_parts(commands::Context& context, const CommitPlan& plan, BorrowedKeys& borrowed) {
  for (const auto& [shard, part] : plan.parts) {
    if (shard == plan.id.shard) continue;
    std::optional<BorrowedKeys::Clock> clock;
    if (const auto consent = plan.extension.consents.find(shard); consent != plan.extension.consents.end()) {
      clock = {consent->second.wall_offset_ms - part.shift_ms, consent->second.uncertainty_ms};
    }
    if (const Status status = borrowed.borrow(part.keys, part.data, part.shift_ms, clock); !status) {
      context.reply.error("ERR Cannot use the values from another shard: " + status.error().message);
      return false;
    }
  }
  return true;
}

std::string defer_reply(const CommitPlan& plan, std::string_view own_replies, Ran& ran) {
  ran.reply_follows = ran.stores_reply();
  if (!ran.reply_follows) return {};
  const std::string encoded = encode_part_replies({{plan.id.shard, own_replies}}, ran.request.has_value());
  return store::encode(UnjoinedReply{ran.id.value_or(store::IdempotencyTable::Id{}),
                                     plan.resp3,
                                     plan.reply_layout,
                                     encoded,
                                     {plan.extension.id_shard, ran.request.value_or(store::SessionTable::Request{})}});
}

// The coordinator's own lock stands for its undecided attempt. Whatever has released it has aborted the attempt.
void ShardEntries::apply_commit(commands::Context& context, Ran& ran) {
  const std::optional<CommitPlan> plan = store::decode<CommitPlan>(context.arguments[1]);
  ensure(plan.has_value(), "the leader has encoded the plan that it logged");
  const std::uint64_t entry_ms = context.clock_ms;
  if (shards().locks.find(plan->id) != nullptr) {
    // A blocking command runs at the time at which its keys were found ready.
    context.store.rewind(release(plan->id).clock_ms);
    if (context.store.rewound_ms() != 0) context.clock_ms = context.store.rewound_ms();
  } else if (!planted::is(planted::Bug::kCommitWithoutLock)) {
    ran.refused = true;
    return context.reply.error("TRYAGAIN The cross-shard command was aborted before it could commit");
  }
  for (const auto& [shard, part] : plan->parts) raise_token_above(part.token);
  std::string replies;
  const bool committed = plan->form == CommitPlan::Form::kGather  ? commit_gather(context, *plan, ran)
                         : plan->form == CommitPlan::Form::kMixed ? commit_mixed(context, *plan, ran, replies)
                                                                  : commit_split(context, *plan, ran, replies);
  context.store.rewind(0);
  context.clock_ms = entry_ms;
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
  const auto work_of = [&](const CommitPlan::Part& part) {
    return PartWork{.resp3 = plan.resp3, .db = context.db, .commands = part.data, .drops_indexes = plan.drops_indexes};
  };
  UndoLog log(context.store, replies_);
  if (plan.extension.undoable) log.begin(context, UndoLog::Mode::kAllShards);
  replies = run_commands(context, log, work_of(plan.parts.at(plan.id.shard)), ran);
  if (const std::string why = log.active() ? log.script_error(true) : ""; !why.empty()) {
    log.undo();
    ran.selected.reset();
    context.reply.error(why);
    return false;
  }
  log.finish();
  if (plan.form == CommitPlan::Form::kSplit) decision.unjoined_reply = defer_reply(plan, replies, ran);
  for (const auto& [shard, part] : plan.parts) {
    if (shard == plan.id.shard) continue;
    PartWork work = work_of(part);
    work.extension = extension_for(shard, plan, context.clock_ms);
    if (work.extension.given) {
      remember_scripts(context, part.data);
      if (state_.users().find(context.user) != nullptr) work.extension.user = state_.users().name_of(context.user);
      if (shard == plan.extension.id_shard) work.extension.once = decision.unjoined_reply;
    }
    decision.parts[shard] = {part.lock_index, store::encode(work)};
  }
  record_decision(plan.id, std::move(decision));
  if (plan.form == CommitPlan::Form::kSplitMset) context.reply.ok();
  return true;
}

// Applies kDone: all shards have run their parts, so the reply can be stored.
void ShardEntries::end_decision(const ShardStep& step) {
  const auto ended = shards().decisions.extract(step.id);
  if (ended.empty() || ended.mapped().unjoined_reply.empty()) return;
  const store::Decision& decision = ended.mapped();
  const auto unjoined = store::Decoder(decision.unjoined_reply).read<UnjoinedReply>();
  const std::string reply = unjoined.join(step.data, decision.token, state_.applied_level());
  if (unjoined.is_for_session()) state_.store()->session_table().complete(unjoined.keepers.request, reply);
  if (unjoined.id == store::IdempotencyTable::Id{}) return;
  state_.store()->idempotency_table().add(unjoined.id, decision.token, unjoined.resp3, reply);
}

// Stores the reply of a request that another shard has coordinated, if this shard keeps its CLIENT ONCE id.
void ShardEntries::store_reply(const PartWork& work, const ShardStep& unlock, std::string_view own_replies) {
  const std::optional<UnjoinedReply> unjoined = store::decode<UnjoinedReply>(work.extension.once);
  if (!unjoined) return;
  PartReplies replies;
  store::Decoder{unlock.once_ids}(store::until_end(replies));
  replies[shards().self] = own_replies;
  state_.store()->idempotency_table().add(
      unjoined->id, unlock.token, unjoined->resp3,
      unjoined->join(encode_part_replies(replies), unlock.token, state_.applied_level()));
}

// Runs one shard's share of a committed command, and returns the replies as an array. Permissions and memory were
// checked before the decision. They are not checked again, because the other shards run their shares in any case.
// A share whose size was not known then, as with SETRANGE, has been rehearsed or runs with an active `log`.
std::string ShardEntries::run_commands(const commands::Context& outer, UndoLog& log, const PartWork& work, Ran& ran) {
  std::string replies;
  resp::Writer writer(replies, work.resp3 ? resp::Writer::Protocol::kResp3 : resp::Writer::Protocol::kResp2);
  defers_waiters_ = log.active() || outer.store.rewound_ms() != 0;
  commands::Context context =
      nested_context(outer, defers_waiters_ ? static_cast<commands::Surroundings&>(log) : replies_, writer);
  const std::array<std::string_view, 3> transaction{"exec", "", work.commands};
  context.arguments = transaction;
  context.sees_all_shards = context.has(Feature::kScriptsSeeAllShards);
  state_.run_permitted_commands(context, work.db);
  defers_waiters_ = false;
  if (work.drops_indexes) search::drop_indexes(context.store);
  ran.selected = context.db;
  return replies;
}

bool ShardEntries::commit_gather(commands::Context& context, const CommitPlan& plan, Ran& ran) {
  BorrowedKeys borrowed(context.store, replies_, context.breather);
  if (!borrow_parts(context, plan, borrowed)) return false;
  commands::Context inner = nested_context(context, borrowed, context.reply);
  inner.arguments = context.arguments.subspan(2);
  // A blocked client cannot wait here for borrowed keys. The leader commits such a command only if it would not block.
  const commands::Command* const command = commands::find_command(plan.command);
  inner.may_block = !plan.extension.given && (command == nullptr || !command->is(commands::kBlocking));
  inner.command = command;
  inner.sees_all_shards = context.sees_all_shards;
  const bool is_transaction = plan.command == commands::CommandId::kTransaction;
  if (plan.extension.undoable && is_transaction && refuse_irreversible(context, inner.arguments[2])) return false;
  const bool rehearses = is_transaction && needs_rehearsal(context, inner.arguments[2]);
  if (plan.extension.undoable && !rehearses) borrowed.keep_undo_log(inner);
  const resp::Writer::Deferred start = context.reply.defer();
  defers_waiters_ = plan.extension.given;
  const bool is_entered = defers_waiters_ && command != nullptr && borrowed.enter_command(inner);
  state_.run_unchecked(inner, plan.command, ran);
  if (is_entered) borrowed.leave_command(inner);
  defers_waiters_ = false;
  if (ran.refused) return false;
  if (const std::string why = reason_to_undo(inner, plan, borrowed); !why.empty()) {
    borrowed.undo();
    ran.selected.reset();
    context.reply.rollback(start);
    context.reply.error(why);
    return false;
  }
  borrowed.finish();

  store::Decision decision;
  for (const auto& [shard, part] : plan.parts) {
    if (shard == plan.id.shard) continue;
    PartWork work = borrowed.changes_to(part.keys, extension_for(shard, plan, context.clock_ms));
    if (shard == plan.extension.id_shard && ran.id) {
      const std::string_view reply = context.reply.text_since(start, store::IdempotencyTable::kReplyMax).value_or("");
      work.extension.once = store::encode(UnjoinedReply{*ran.id, plan.resp3, {}, reply});
    }
    decision.parts[shard] = {part.lock_index, store::encode(work)};
  }
  record_decision(plan.id, std::move(decision));
  return true;
}

void ShardEntries::record_decision(const AttemptId& id, store::Decision decision) {
  decision.token = state_.token();
  if (!decision.parts.empty() || !decision.unjoined_reply.empty()) shards().decisions[id] = std::move(decision);
}

}  // namespace redraft::replica
