// Applies the decision for a request in the mixed form (docs/internals/shards.md, "The mixed form"): goes through its
// commands in order, runs this shard's share, and records the steps that are left for the other shards.

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/check.h"
#include "server/commands/arguments.h"
#include "server/commands/json/mset_checks.h"
#include "server/commands/keyspace.h"
#include "server/commands/letter_case.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/shards/key_uses.h"
#include "server/commands/streams.h"
#include "server/replica/state/shards/borrowed_keys.h"
#include "server/replica/state/shards/part_runner.h"
#include "server/replica/state/shards/shard_commit.h"
#include "server/replica/state/shards/shard_entries.h"
#include "server/replica/state/shards/split_replies.h"
#include "server/replica/state/state_machine.h"

namespace redraft::replica {

namespace {

class MixedRun {
 public:
  using Words = std::vector<std::string_view>;
  using Piece = MixedStep::Piece;

  MixedRun(const commands::Context& outer, const CommitPlan& plan, const MixedProgram& program, BorrowedKeys& borrowed,
           PartRunner& own)
      : outer_(outer), plan_(plan), verdicts_(program.verdicts), borrowed_(borrowed), own_(own) {
    for (const auto& [shard, part] : plan.parts) {
      for (const std::string& key : part.keys) owners_[key] = shard;
    }
  }

  // Returns true if one command or piece can lack memory or be refused after others have run.
  [[nodiscard]] bool is_bounded() const {
    if (is_transaction() && plan_.extension.undoable && outer_.has(Feature::kWholeRefusals)) return true;
    return (is_transaction() || plan_.command == commands::CommandId::kXreadgroup) && outer_.budget->active() &&
           outer_.has(Feature::kMachineBudget);
  }

  void run(const MixedStep& step) {
    step_ = &step;
    command_ = commands::find_command(step.command);
    reply_.clear();
    switch (step.kind) {
      case MixedStep::Kind::kPieces:
        for (const Piece& piece : step.pieces) deliver(piece, call(PartStep::Kind::kCommand, piece.arguments));
        return;
      case MixedStep::Kind::kPop:
        return pop();
      case MixedStep::Kind::kGroupRead:
        return read_groups();
      case MixedStep::Kind::kMove:
        (command_->categories & commands::kList) != 0 ? move_element() : move_member();
        return answer();
      case MixedStep::Kind::kAssignments:
        assign();
        return answer();
      case MixedStep::Kind::kRangeStore:
        return store_range();
    }
  }

  // Returns a participant's encoded steps. Call it after the last command.
  std::string take_steps(ShardId shard) {
    send_changes(shard, plan_.parts.at(shard).keys);
    return std::move(parts_[shard]);
  }

 private:
  [[nodiscard]] bool is_transaction() const { return plan_.command == commands::CommandId::kTransaction; }
  [[nodiscard]] PartStep call(PartStep::Kind kind, const Words& words) const {
    return {.kind = kind, .command = step_->command, .db = step_->db, .arguments = words};
  }
  [[nodiscard]] static std::vector<std::uint32_t> positions_in(commands::CommandId id, const Words& words) {
    std::vector<std::uint32_t> positions;
    commands::find_key_positions(*commands::find_command(id), words, positions);
    return positions;
  }
  [[nodiscard]] const store::Key* find(std::string_view key) const { return outer_.store.find(step_->db, key); }

  // ---- Deciding

  // Calls `inspect` with a context for the present command. Its reply replaces `reply_`.
  bool check(const Words& words, bool (*inspect)(commands::Context&)) {
    reply_.clear();
    commands::Context context = nested_context(outer_, borrowed_, writer_);
    context.command = command_;
    context.arguments = words;
    context.db = step_->db;
    context.may_block = false;
    own_.collect_refusal(context);
    return inspect(context);
  }

  // Runs the handler with a missing key in the place of every key, where it changes nothing. Returns false if it fails.
  bool check_syntax() {
    std::string missing;
    while (find(missing) != nullptr) missing += '\xff';
    Words words = step_->arguments;
    for (const std::uint32_t position : positions_in(step_->command, words)) words[position] = missing;
    check(words, [](commands::Context& context) { return context.command->handler(context), true; });
    return !reply_.starts_with('-');
  }

  void answer() {
    own_.add_reply(reply_);
    if (!is_transaction()) return;
    for (const Words& words : step_->client_commands()) own_.show(call(PartStep::Kind::kCommand, words), reply_);
  }

  [[nodiscard]] std::string_view key_of(const Piece& piece) const {
    return piece.arguments[positions_in(step_->command, piece.arguments).front()];
  }

  void pop() {
    const auto has_key = [this](const Piece& piece) { return find(key_of(piece)) != nullptr; };
    const auto end = step_->pieces.end();
    const auto popping = check_syntax() ? std::ranges::find_if(step_->pieces, has_key) : end;
    own_.add_reply(reply_);
    for (auto piece = step_->pieces.begin(); piece != end; ++piece) {
      const bool pops = piece == popping;
      deliver(*piece, pops ? call(PartStep::Kind::kCommand, piece->arguments) : PartStep{PartStep::Kind::kNothing});
    }
  }

  void read_groups() {
    const bool passes = check(step_->arguments, commands::check_xreadgroup);
    if (passes) writer_.null_array();
    own_.add_reply(reply_);
    for (const Piece& piece : step_->pieces) {
      deliver(piece, passes ? call(PartStep::Kind::kCommand, piece.arguments) : PartStep{PartStep::Kind::kNothing});
    }
  }

  // Returns the source of a move. If it is missing or one of the keys has another type, the result is null and `reply_`
  // is the command's reply.
  const store::Object* source_of_move(store::Type type) {
    const store::Key* const source = check_syntax() ? find(step_->arguments[1]) : nullptr;
    if (source == nullptr) return nullptr;
    reply_.clear();
    const store::Key* const destination = find(step_->arguments[2]);
    if (source->type() == type && (destination == nullptr || destination->type() == type)) return source->object();
    writer_.error(commands::kWrongType);
    return nullptr;
  }

  void derive(const Piece& piece, const Words& words) {
    deliver(piece, {PartStep::Kind::kDerived, commands::find_command(words)->id, step_->db, words});
  }

  // As in LMOVE's handler, the push comes first.
  void move_element() {
    const auto* const list = static_cast<const store::List*>(source_of_move(store::Type::kList));
    if (list == nullptr) return;
    const Words& words = step_->arguments;
    const bool names_ends = command_->uses.first == commands::KeyUse::kNamedEnd;
    const bool from_head = names_ends && commands::equals_ignoring_case(words[3], "left");
    const bool to_head = !names_ends || commands::equals_ignoring_case(words[4], "left");
    const std::string element(from_head ? list->front() : list->back());
    decided_keys_.insert(words[2]);
    derive(step_->pieces[1], {to_head ? "lpush" : "rpush", words[2], element});
    derive(step_->pieces[0], {from_head ? "lpop" : "rpop", words[1]});
    writer_.bulk(element);
  }

  void move_member() {
    const auto* const set = static_cast<const store::Set*>(source_of_move(store::Type::kSet));
    if (set == nullptr) return;
    const Words& words = step_->arguments;
    if (!set->contains(words[3])) return writer_.integer(0);
    decided_keys_.insert(words[2]);
    derive(step_->pieces[0], {"srem", words[1], words[3]});
    derive(step_->pieces[1], {"sadd", words[2], words[3]});
    writer_.integer(1);
  }

  void assign() {
    bool passes = std::ranges::all_of(
        step_->pieces, [this](const Piece& piece) { return check(piece.arguments, commands::check_json_mset_values); });
    for (const Piece& piece : step_->pieces) {
      const bool is_own = piece.shard == plan_.id.shard;
      const std::string_view verdict = is_own ? std::string_view() : verdicts_.at(next_verdict_++);
      if (is_own || find(key_of(piece)) == nullptr) {  // the key may have expired since its verdict
        passes = passes && check(piece.arguments, commands::check_json_mset_key);
        continue;
      }
      if (passes) reply_ = verdict;
      passes = passes && verdict.empty();
    }
    if (!passes) return;
    for (const Piece& piece : step_->pieces) deliver(piece, call(PartStep::Kind::kDerived, piece.arguments));
    writer_.ok();
  }

  void store_range() {
    if (!check_syntax()) return answer();
    const Words& words = step_->arguments;
    decided_keys_.insert(words[1]);
    own_.run_borrowed(call(PartStep::Kind::kCommand, {words[0], words[1], words[2], "0", "-1"}), borrowed_, false);
    if (is_transaction()) own_.show(call(PartStep::Kind::kCommand, words), {});
    send_events();
  }

  // ---- Running

  void deliver(const Piece& piece, const PartStep& step) {
    if (piece.place == Piece::Place::kBorrowed && step.runs_command()) {
      note_decided_keys(step);
      own_.run_borrowed(step, borrowed_, is_transaction());
      return send_events();
    }
    if (piece.shard == plan_.id.shard) return own_.run(step, is_transaction());
    std::vector<std::string> keys;
    if (step.runs_command()) {
      for (const std::uint32_t at : positions_in(step.command, step.arguments)) keys.emplace_back(step.arguments[at]);
    }
    send_changes(piece.shard, keys);
    parts_[piece.shard] += store::encode(step);
    // The owner's rehearsal has not seen what it gets from the coordinator, so the stand-ins must show what that costs.
    const auto is_decided = [this](const std::string& key) { return decided_keys_.contains(key); };
    const bool is_unrehearsed = is_bounded() && std::ranges::any_of(keys, is_decided);
    if ((piece.place != Piece::Place::kMirrored && !is_unrehearsed) || !step.runs_command()) return;
    if (is_unrehearsed) note_decided_keys(step);
    mirror(step, is_unrehearsed);
    borrowed_.forget_changes(keys);
  }

  void note_decided_keys(const PartStep& step) {
    if (!commands::find_command(step.command)->is(commands::kWrite)) return;
    for (const std::uint32_t at : positions_in(step.command, step.arguments)) decided_keys_.insert(step.arguments[at]);
  }

  void mirror(const PartStep& step, bool checks_memory) {
    UnreadReply reply(resp::Writer::Protocol::kResp2);
    const resp::Writer::Deferred start = reply.writer.defer();
    commands::Context context = nested_context(outer_, borrowed_, reply.writer);
    context.command = commands::find_command(step.command);
    context.arguments = step.arguments;
    context.db = step.db;
    context.may_block = false;
    if (!checks_memory) context.budget = nullptr;
    if (checks_memory) own_.collect_refusal(context);
    if (!borrowed_.enter_command(context)) return;
    const std::uint64_t bytes_max = step_memory_max(context, mirrored_bytes_);
    borrowed_.mirror([&] { commands::run_within(context, bytes_max, context.command->handler); });
    borrowed_.leave_command(context);
    mirrored_bytes_ += reply.writer.nominal_size(start);
    own_.note_shortage(reply.buffer);
    own_.replicate_values();
  }

  // Events go out at once, to keep their order. A value waits until its owner needs it, since it may change again.
  void send_events() {
    std::map<ShardId, PartWork> works;
    for (PartWork::Event& event : borrowed_.take_events()) {
      works[owners_.at(event.key)].events.push_back(std::move(event));
    }
    for (auto& [shard, work] : works) send_values(shard, work);
  }

  void send_changes(ShardId shard, const std::vector<std::string>& keys) {
    PartWork work = borrowed_.changes_to(keys, extension_for(shard, plan_, outer_.clock_ms));
    borrowed_.forget_changes(keys);
    if (!work.values.empty() || !work.events.empty()) send_values(shard, work);
  }

  void send_values(ShardId shard, PartWork& work) {
    work.kind = PartWork::Kind::kValues;
    const std::string encoded = store::encode(work);
    parts_[shard] += store::encode(PartStep{.kind = PartStep::Kind::kValues, .values = encoded});
  }

  const commands::Context& outer_;
  const CommitPlan& plan_;
  const Words& verdicts_;
  std::size_t next_verdict_ = 0;
  BorrowedKeys& borrowed_;
  PartRunner& own_;
  std::map<std::string_view, ShardId> owners_;  // of the borrowed keys
  std::map<ShardId, std::string> parts_;        // encoded PartSteps
  std::set<std::string_view> decided_keys_;     // those whose values may contain something from the coordinator
  std::uint64_t mirrored_bytes_ = 0;            // the nominal size of the mirrored commands' replies

  const MixedStep* step_ = nullptr;  // the present command
  const commands::Command* command_ = nullptr;
  std::string reply_;  // the coordinator's reply to it
  resp::Writer writer_{reply_, own_.protocol()};
};

// Returns the error if the user may not run one of the commands, and otherwise an empty string.
std::string first_refusal_in(const StateMachine& state, std::uint32_t user, const MixedProgram& program) {
  for (const MixedStep& step : program.steps) {
    for (const auto& words : step.client_commands()) {
      std::string why = state.refusal(user, step.db, *commands::find_command(step.command), words);
      if (!why.empty()) return why;
    }
  }
  return {};
}

// Writes the client's reply unless it needs those of other shards. Returns the UnjoinedReply of a request with an id.
std::string reply_or_defer(commands::Context& context, const CommitPlan& plan, const ReplyLayout& layout,
                           std::string_view replies, Ran& ran) {
  const PartReplies own{{plan.id.shard, replies}};
  if (layout.needs_others(plan.id.shard)) return defer_reply(plan, replies, ran);
  const resp::Writer::Deferred start = context.reply.defer();
  if (!layout.join(own, 0, context.reply, context.level)) context.reply.error(kUndeliveredError);
  const std::string_view reply = context.reply.text_since(start, store::IdempotencyTable::kReplyMax).value_or("");
  return ran.id ? store::encode(UnjoinedReply{*ran.id, plan.resp3, {}, reply}) : std::string();
}

}  // namespace

bool ShardEntries::commit_mixed(commands::Context& context, const CommitPlan& plan, Ran& ran, std::string& replies) {
  const ShardId self = plan.id.shard;
  const std::optional<MixedProgram> program = store::decode<MixedProgram>(plan.parts.at(self).data);
  const std::optional<ReplyLayout> layout = store::decode<ReplyLayout>(plan.reply_layout);
  ensure(program && layout, "the leader has encoded the program that it logged");
  if (const std::string why = first_refusal_in(state_, context.user, *program); !why.empty()) {
    context.reply.error(why);
    return false;
  }
  BorrowedKeys borrowed(context.store, replies_, context.breather);
  if (!borrow_parts(context, plan, borrowed)) return false;
  PartRunner own(state_, replies_, context, plan.resp3);
  MixedRun run(context, plan, *program, borrowed, own);
  // Only commands on borrowed values can grow a shard by an amount that it has not agreed to, but any command of a
  // transaction can lack memory.
  const bool is_bounded = run.is_bounded();
  const auto last = std::ranges::find_if(program->steps.rbegin(), program->steps.rend(), [&](const MixedStep& step) {
    return is_bounded || (plan.extension.undoable && step.borrows());
  });
  const MixedStep* const checked = last != program->steps.rend() ? &*last : nullptr;
  if (checked != nullptr) {
    borrowed.keep_undo_log(context);
    own.begin_trial(borrowed);
  }
  store::Steps pace(context.breather);
  for (const MixedStep& step : program->steps) {
    pace.step();
    run.run(step);
    if (is_bounded && !own.failure().empty()) borrowed.abort_request('-' + own.failure());
    if (&step != checked && (!is_bounded || own.failure().empty())) continue;
    if (const std::string why = reason_to_undo(context, plan, borrowed); !why.empty()) {
      borrowed.undo();
      context.reply.error(why);
      return false;
    }
    borrowed.finish();
    own.end_trial();
  }
  ran.selected = own.db();
  replies = own.take_replies();

  store::Decision decision;
  const std::string for_id = reply_or_defer(context, plan, *layout, replies, ran);
  if (ran.reply_follows) decision.unjoined_reply = for_id;
  for (const auto& [shard, part] : plan.parts) {
    if (shard == self) continue;
    PartWork work{.kind = PartWork::Kind::kSteps, .resp3 = plan.resp3, .values = run.take_steps(shard)};
    work.extension = extension_for(shard, plan, context.clock_ms);
    if (shard == plan.extension.id_shard) work.extension.once = for_id;
    decision.parts[shard] = {part.lock_index, store::encode(work)};
  }
  record_decision(plan.id, std::move(decision));
  return true;
}

}  // namespace redraft::replica
