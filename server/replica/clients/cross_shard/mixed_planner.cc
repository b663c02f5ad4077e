#include "server/replica/clients/cross_shard/mixed_planner.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "resp/number.h"
#include "server/commands/scripts.h"
#include "server/commands/shards/key_uses.h"
#include "server/replica/shards/commit/key_readiness.h"
#include "server/replica/state/entry_payload.h"
#include "server/replica/state/shards/mixed_steps.h"

namespace redraft::replica {

namespace {

// Places the commands from the last to the first. When it gets to a command, it therefore knows which of that command's
// keys the coordinator looks at later, and must keep up to date.
class MixedPlanner {
 public:
  using Arguments = SplitPlan::Arguments;
  using Piece = MixedStep::Piece;
  using KeyUse = commands::KeyUse;

  explicit MixedPlanner(const SplitPlan::Layout& layout) : layout_(layout) {}

  // Adds the request's next command. Returns false if the mixed form cannot run it.
  bool add(const commands::Command& command, Arguments arguments, std::uint32_t db) {
    if (commands::is_script_call(command) || command.reach == commands::Reach::kKeyspace ||
        command.id == commands::CommandId::kScan) {
      return false;
    }
    const bool needs_connection =
        command.where == commands::Where::kLocal && command.reach != commands::Reach::kAnyShard &&
        command.id != commands::CommandId::kSelect && command.id != commands::CommandId::kClientOnce;
    if (needs_connection) return false;
    steps_.push_back({.command = command.id, .db = db, .arguments = {arguments.begin(), arguments.end()}});
    const std::vector<std::uint32_t> positions = key_positions_of(command, arguments);
    if (positions.size() == 1 && !command.is(commands::kWrite) && !command.has(commands::kReadsKeysByPattern))
      return true;
    std::set<std::string_view> keys;
    for (const std::uint32_t position : positions) keys.insert(arguments[position]);
    for (const std::string_view key : keys) ++users_[key];
    return true;
  }

  MixedPlan finish(bool is_transaction) {
    for (std::size_t i = steps_.size(); i-- > 0;) place(steps_[i]);
    MixedPlan plan;
    plan.replies.is_transaction = is_transaction;
    std::map<ShardId, std::size_t> counts;
    for (const MixedStep& step : steps_) {
      plan.steps += store::encode(step);
      auto& places = plan.replies.sources.emplace_back(ReplyLayout::Source{step.command}).places;
      if (step.is_decided()) places.emplace_back(layout_.home, counts[layout_.home]++);
      for (const Piece& piece : step.pieces) {
        if (step.pieces_reply()) places.emplace_back(piece.shard, counts[piece.shard]++);
        if (step.kind != MixedStep::Kind::kAssignments || piece.shard == layout_.home) continue;
        append_command(plan.probes[piece.shard], {.id = step.command, .db = step.db}, piece.arguments);
        plan.verdict_order.push_back(piece.shard);
      }
    }
    plan.awaits_replies = plan.replies.needs_others(layout_.home);
    for (auto& [key, need] : needs_) plan.fetches[layout_.owner_of(key)].excerpts.emplace(key, std::move(need.excerpt));
    return plan;
  }

 private:
  // The part of another shard's value that the request's later commands use.
  struct Need {
    commands::Excerpt excerpt;
    // If not 0, they only move elements to the key, and this is their category. No earlier command of that category
    // with one key can change whether they succeed.
    std::uint32_t only_receives = 0;
  };

  [[nodiscard]] bool is_foreign(std::string_view key) const { return layout_.owner_of(key) != layout_.home; }
  // Returns true if no other command can change the key or have it borrowed, so its owner can answer for it now.
  [[nodiscard]] bool has_one_user(std::string_view key) const { return users_.at(key) == 1; }
  [[nodiscard]] static std::uint32_t collections_of(const commands::Command& command) {
    return command.categories & (commands::kList | commands::kSet);
  }
  commands::Excerpt& excerpt_of(std::string_view key) {
    Need& need = needs_[key];
    need.only_receives = 0;
    return need.excerpt;
  }

  void place(MixedStep& step) {
    const commands::Command& command = *commands::find_command(step.command);
    const std::vector<std::uint32_t> positions = key_positions_of(command, step.arguments);
    const ShardId owner = layout_.single_owner(step.arguments, positions);
    if (owner != SplitPlan::kSeveralShards) {
      step.pieces.push_back({.shard = owner, .arguments = std::exchange(step.arguments, {})});
      return place_piece(step.pieces.back(), command);
    }
    if (command.split == commands::Split::kMove) return place_move(step, command, positions);
    const bool assigns = command.split == commands::Split::kAllOrNone && command.merge == commands::Merge::kFirst;
    const auto can_be_checked = [&](std::uint32_t at) {
      return !is_foreign(step.arguments[at]) || has_one_user(step.arguments[at]);
    };
    if (command.split != commands::Split::kNever && (!assigns || std::ranges::all_of(positions, can_be_checked))) {
      for (SplitPlan::Piece& piece : layout_.divide(command, step.arguments, positions)) {
        step.pieces.push_back({.shard = piece.shard, .arguments = std::move(piece.arguments)});
      }
    }
    if (step.pieces.empty()) return place_undivided(step, command, positions);
    for (Piece& piece : step.pieces) place_piece(piece, command);
    if (assigns) step.kind = MixedStep::Kind::kAssignments;
    for (const std::uint32_t position : positions) {  // the coordinator must see whether the key has expired
      if (assigns && is_foreign(step.arguments[position])) excerpt_of(step.arguments[position]);
    }
    if (assigns || command.split == commands::Split::kByKey || command.split == commands::Split::kByPair) {
      return step.arguments.clear();
    }
    const bool pops = command.split == commands::Split::kFirstKey;
    step.kind = pops ? MixedStep::Kind::kPop : MixedStep::Kind::kGroupRead;
    for (const std::uint32_t position : positions) {
      const std::string_view key = step.arguments[position];
      if (!is_foreign(key)) continue;
      add_elements(excerpt_of(key), pops ? KeyUse::kPresence : KeyUse::kNamed, command, step.arguments, positions);
    }
  }

  void place_move(MixedStep& step, const commands::Command& command, const std::vector<std::uint32_t>& positions) {
    step.kind = MixedStep::Kind::kMove;
    const std::string_view source = step.arguments[1];
    const std::string_view destination = step.arguments[2];
    for (const std::string_view key : {source, destination}) {
      step.pieces.push_back(
          {layout_.owner_of(key), needs_.contains(key) ? Piece::Place::kMirrored : Piece::Place::kOwner});
    }
    if (is_foreign(source)) {
      add_elements(excerpt_of(source), use_of_key(command, step.arguments, positions, 1), command, step.arguments,
                   positions);
    }
    if (!is_foreign(destination)) return;
    const auto [need, is_new] = needs_.try_emplace(destination);
    const bool only_receives = is_new || need->second.only_receives == collections_of(command);
    need->second.only_receives = only_receives ? collections_of(command) : 0;
  }

  void place_undivided(MixedStep& step, const commands::Command& command, const std::vector<std::uint32_t>& positions) {
    const bool selects = command.is(commands::kWrite) && command.uses.others == KeyUse::kSelected &&
                         is_foreign(step.arguments[2]) && has_one_user(step.arguments[2]);
    if (selects) {
      add_selection(excerpt_of(step.arguments[2]), command, step.arguments, step.db);
      if (is_foreign(step.arguments[1])) excerpt_of(step.arguments[1]);
      if ((command.categories & commands::kGeo) == 0) {
        step.kind = MixedStep::Kind::kRangeStore;
        return;
      }
    } else {
      borrow_keys(command, step.arguments, positions);
    }
    step.pieces.push_back({layout_.home, Piece::Place::kBorrowed, std::exchange(step.arguments, {})});
  }

  void borrow_keys(const commands::Command& command, Arguments arguments, const std::vector<std::uint32_t>& positions) {
    for (const std::uint32_t position : positions) {
      if (!is_foreign(arguments[position])) continue;
      const bool is_whole = use_of_key(command, arguments, positions, position) != KeyUse::kPresence;
      excerpt_of(arguments[position]).whole_types |= is_whole ? types_used_by(command) : 0;
    }
  }

  // Places a command whose keys are all on one shard.
  void place_piece(Piece& piece, const commands::Command& command) {
    if (piece.shard == layout_.home) return;
    const Arguments arguments = piece.arguments;
    const std::vector<std::uint32_t> positions = key_positions_of(command, arguments);
    const bool only_fills = positions.size() == 1 && collections_of(command) != 0;
    bool borrows = command.has(commands::kReadsKeysByPattern);  // only the coordinator can check its permissions
    bool matters = false;
    bool is_predictable = true;
    for (const std::uint32_t position : positions) {
      const KeyUse use = use_of_key(command, arguments, positions, position);
      is_predictable = is_predictable && use != KeyUse::kWhole && use != KeyUse::kSelected;
      const auto need = needs_.find(arguments[position]);
      if (need == needs_.end()) continue;
      borrows = borrows || need->second.excerpt.whole_types != 0;
      matters = matters || (command.is(commands::kWrite) &&
                            !(only_fills && need->second.only_receives == collections_of(command)));
    }
    if (borrows || (matters && !is_predictable)) {
      piece.shard = layout_.home;
      piece.place = Piece::Place::kBorrowed;
      return borrow_keys(command, arguments, positions);
    }
    if (!matters) return;
    piece.place = Piece::Place::kMirrored;
    for (const std::uint32_t position : positions) {
      add_elements(excerpt_of(arguments[position]), use_of_key(command, arguments, positions, position), command,
                   arguments, positions);
    }
  }

  const SplitPlan::Layout& layout_;
  std::vector<MixedStep> steps_;
  std::map<std::string_view, std::size_t> users_;  // how many commands name each key, except plain reads of one key
  std::map<std::string_view, Need> needs_;
};

// Returns the command that does to the source what LMOVE, SMOVE or one of their variants does.
std::vector<std::string_view> removal_from_source(const commands::Command& move, SplitPlan::Arguments arguments) {
  if ((move.categories & commands::kSet) != 0) return {"srem", arguments[1], arguments[3]};
  const std::array<std::uint32_t, 2> positions{1, 2};
  return {use_of_key(move, arguments, positions, 1) == commands::KeyUse::kHead ? "lpop" : "rpop", arguments[1]};
}

}  // namespace

std::optional<MixedPlan> MixedPlan::of_command(const commands::Command& command, SplitPlan::Arguments arguments,
                                               std::uint32_t db, const SplitPlan::Layout& layout) {
  MixedPlanner planner(layout);
  if (!planner.add(command, arguments, db)) return std::nullopt;
  return planner.finish(false);
}

std::optional<MixedPlan> MixedPlan::of_transaction(std::string_view queued, std::uint32_t db, std::uint32_t db_count,
                                                   const SplitPlan::Layout& layout) {
  MixedPlanner planner(layout);
  CommandReader reader(queued);
  std::vector<std::string_view> arguments;
  for (CommandHeader header; reader.next(header, arguments);) {
    if (header.number != 0 || !planner.add(*commands::find_command(header.id), arguments, db)) return std::nullopt;
    if (header.id != commands::CommandId::kSelect) continue;
    const std::int64_t selected = resp::parse_int64(arguments[1]).value_or(-1);
    if (selected >= 0 && selected < db_count) db = static_cast<std::uint32_t>(selected);
  }
  return planner.finish(true);
}

std::string MixedPlan::rehearsal_of(ShardId shard, const store::ShardState& shards, std::uint32_t db) const {
  using Words = std::vector<std::string_view>;
  std::string queued;
  for (store::Decoder from(steps); from.more();) {
    const auto step = from.read<MixedStep>();
    const commands::Command& command = *commands::find_command(step.command);
    const auto add = [&](const Words& words, const commands::Command* known = nullptr) {
      if (std::exchange(db, step.db) != step.db) {
        append_command(queued, {.id = commands::CommandId::kSelect}, Words{"select", std::to_string(db)});
      }
      append_command(queued, {.id = (known != nullptr ? known : commands::find_command(words))->id}, words);
    };
    if (step.kind == MixedStep::Kind::kMove) {
      if (step.pieces[0].shard == shard) add(removal_from_source(command, step.arguments));
      continue;
    }
    for (const MixedStep::Piece& piece : step.pieces) {
      const Words& words = piece.arguments;
      if (piece.shard == shard) {
        add(words, &command);
      } else if (command.has(commands::kRenamesKey) && shards.slots.at(store::slot_of(words[1])).owner == shard) {
        add({"del", words[1]});
      }
    }
  }
  return queued;
}

void MixedPlan::complete(CommitPlan& plan, const Attempts::Attempt& attempt) const {
  std::map<ShardId, std::vector<KeyReadiness>> answers;
  std::map<ShardId, std::size_t> taken;
  for (const auto& [shard, unused] : probes)
    answers[shard] = decode_readiness(attempt.parts.at(shard).answer->readiness);
  std::vector<std::string_view> verdicts;
  verdicts.reserve(verdict_order.size());
  for (const ShardId shard : verdict_order) {
    const std::size_t at = taken[shard]++;
    verdicts.push_back(at < answers[shard].size() ? std::string_view(answers[shard][at].text)
                                                  : "-ERR A shard has sent a malformed reply\r\n");
  }
  plan.form = CommitPlan::Form::kMixed;
  plan.reply_layout = store::encode(replies);
  plan.parts.at(plan.id.shard).data = store::encode(verdicts) + steps;
}

}  // namespace redraft::replica
