#include "server/replica/clients/cross_shard/script_shares.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "server/commands/letter_case.h"
#include "server/commands/scripts.h"

namespace redraft::replica {

namespace {

using TagOwners = std::map<std::string_view, ShardId>;

bool mentions_other_shard(std::string_view argument, ShardId shard, const TagOwners& owners) {
  const auto is_elsewhere = [&](std::string_view tag) {
    const auto owner = owners.find(tag);
    return owner != owners.end() && owner->second != shard;
  };
  for (std::size_t close = argument.find('}'); close != std::string_view::npos; close = argument.find('}')) {
    const std::size_t open = argument.rfind('{', close);
    if (open != std::string_view::npos && is_elsewhere(argument.substr(open + 1, close - open - 1))) return true;
    argument.remove_prefix(close + 1);
  }
  return false;
}

// Divides the scripts of one transaction among the shards.
class ScriptShares {
 public:
  ScriptShares(const CrossShardPlan& plan, StateMachine& state) : state_(state) {
    for (const auto& [shard, share] : plan.shares) {
      for (const std::string& key : share.keys) {
        const std::string_view tag = store::hashed_part(key);
        (tag.size() == key.size() ? plain_keys_ : tags_)[tag] = shard;
      }
    }
  }

  // Adds the slots of a script's keys. Returns false if the script may need more than one shard.
  [[nodiscard]] bool add(const commands::Command& command, std::span<const std::string_view> arguments) {
    std::vector<std::uint32_t> positions;
    commands::find_key_positions(command, arguments, positions);
    if (positions.empty()) return false;
    const store::ShardState& shards = state_.store()->shards();
    const ShardId shard = owner_of_slot(shards, store::slot_of(arguments[positions.front()]));
    last_shard_ = shard;
    for (const std::uint32_t position : positions) {
      const std::string_view key = arguments[position];
      if (store::hashed_part(key).size() == key.size() || owner_of_slot(shards, store::slot_of(key)) != shard)
        return false;
      slots_[shard].add(store::slot_of(key));
    }
    return std::ranges::none_of(arguments.subspan(positions.back() + 1), [&](std::string_view argument) {
      const auto key = plain_keys_.find(argument);
      return (key != plain_keys_.end() && key->second != shard) || mentions_other_shard(argument, shard, tags_);
    });
  }

  // Replaces the digest of a known script with its body, because the shard that runs it may not have it in its cache.
  // Call it after `add`. Returns false if several shards would get an unknown digest, which only some of them may know.
  [[nodiscard]] bool add_body(CommandHeader& header, std::vector<std::string_view>& arguments) {
    using commands::CommandId;
    if (header.id == CommandId::kEval || header.id == CommandId::kEvalRo) {
      bodies_[std::string(state_.scripts().digest_of(arguments[1]))] = arguments[1];
    }
    if (header.id != CommandId::kEvalsha && header.id != CommandId::kEvalshaRo) return true;
    std::string sha(arguments[1]);
    std::ranges::transform(sha, sha.begin(), commands::to_lower);
    const auto queued = bodies_.find(sha);
    const std::string* const stored = state_.store()->scripts().body(sha);
    if (queued == bodies_.end() && stored == nullptr) {
      return unknown_digests_.try_emplace(sha, last_shard_).first->second == last_shard_;
    }
    header.id = header.id == CommandId::kEvalsha ? CommandId::kEval : CommandId::kEvalRo;
    arguments[0] = commands::find_command(header.id)->name;
    arguments[1] = stored != nullptr ? std::string_view(*stored) : queued->second;
    return true;
  }

  [[nodiscard]] const std::map<ShardId, store::SlotSet>& slots() const { return slots_; }

 private:
  StateMachine& state_;
  TagOwners tags_;
  TagOwners plain_keys_;
  std::map<std::string, std::string_view> bodies_;  // of the transaction's earlier scripts, by digest
  std::map<std::string, ShardId> unknown_digests_;  // with the shard that runs each
  ShardId last_shard_ = store::kNoShard;            // of the script that was added last
  std::map<ShardId, store::SlotSet> slots_;
};

}  // namespace

bool split_by_scripts(CrossShardPlan& plan, const Session& session, StateMachine& state) {
  if (session.transaction.local) return false;
  ScriptShares scripts(plan, state);
  std::string queued;
  CommandReader reader(session.transaction.commands);
  std::vector<std::string_view> arguments;
  for (CommandHeader header; reader.next(header, arguments);) {
    const commands::Command& command = *commands::find_command(header.id);
    if (commands::is_script_call(command)) {
      if (!scripts.add(command, arguments) || !scripts.add_body(header, arguments)) return false;
    } else if (reach_of(command, arguments) != ShardScope::kOneShard) {
      return false;  // it may change the scripts or functions, and runs only on this shard
    }
    append_command(queued, header, arguments);
  }
  if (scripts.slots().empty()) return false;
  const store::Store& store = *state.store();
  const SplitPlan::Layout layout{
      .owner_of = [&](std::string_view key) { return owner_of_slot(store.shards(), store::slot_of(key)); },
      .home = store.shards().self,
      .splits_scripts = true};
  plan.split = SplitPlan::of_transaction(queued, session.db, store.database_count(), layout);
  if (!plan.split) return false;
  plan.form = CrossShardPlan::Form::kSplit;
  for (const auto& [shard, slots] : scripts.slots()) plan.shares[shard].slots = slots;
  return true;
}

}  // namespace redraft::replica
