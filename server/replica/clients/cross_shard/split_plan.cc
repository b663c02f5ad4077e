#include "server/replica/clients/cross_shard/split_plan.h"

#include <algorithm>
#include <array>

#include "resp/number.h"
#include "server/commands/scripts.h"
#include "server/replica/clients/cross_shard/all_shards.h"
#include "server/replica/state/entry_payload.h"

namespace redraft::replica {

std::optional<SplitPlan> SplitPlan::of_command(const commands::Command& command, Arguments arguments, std::uint32_t db,
                                               const Layout& layout) {
  SplitPlan plan(db);
  if (!plan.add(command, arguments, layout)) return std::nullopt;
  return plan;
}

std::optional<SplitPlan> SplitPlan::of_transaction(std::string_view queued, std::uint32_t db, std::uint32_t db_count,
                                                   const Layout& layout) {
  SplitPlan plan(db);
  plan.replies_.is_transaction = true;
  CommandReader reader(queued);
  std::vector<std::string_view> arguments;
  for (CommandHeader header; reader.next(header, arguments);) {
    if (header.number != 0 || !plan.add(*commands::find_command(header.id), arguments, layout)) {
      return std::nullopt;
    }
    if (header.id != commands::CommandId::kSelect) continue;
    const std::int64_t selected = resp::parse_int64(arguments[1]).value_or(-1);
    if (selected >= 0 && selected < db_count)
      plan.shares_[layout.home].db = plan.db_ = static_cast<std::uint32_t>(selected);
  }
  return plan;
}

SplitPlan SplitPlan::of_pieces(const commands::Command& command, std::span<const Piece> pieces, std::uint32_t db) {
  SplitPlan plan(db);
  plan.replies_.sources.push_back({command.id});
  for (const Piece& piece : pieces) plan.append(piece.shard, command.id, piece.arguments);
  return plan;
}

bool SplitPlan::add(const commands::Command& command, Arguments arguments, const Layout& layout) {
  // Scripts and SORT check permissions as they run, which only the coordinator can do. SCAN has no shard.
  if (commands::is_script_call(command) || command.has(commands::kReadsKeysByPattern) ||
      command.id == commands::CommandId::kScan)
    return false;
  replies_.sources.push_back({command.id});
  if (!layout.all.empty() && reach_of(command, arguments) != ShardScope::kOneShard) {
    for (const store::ShardId shard : layout.all) append(shard, command.id, arguments);
    flushes_indexes_ = flushes_indexes_ || drops_indexes(command, arguments, db_);
    return true;
  }
  std::vector<std::uint32_t> positions;
  commands::find_key_positions(command, arguments, positions);
  std::map<store::ShardId, std::vector<std::uint32_t>> by_shard;
  if (command.where == commands::Where::kLeader) {
    for (const std::uint32_t position : positions) by_shard[layout.owner_of(arguments[position])].push_back(position);
  }
  if (by_shard.size() <= 1) {
    append(by_shard.empty() ? layout.home : by_shard.begin()->first, command.id, arguments);
    return true;
  }
  const bool has_values = command.split == commands::Split::kByPair;
  if (command.split == commands::Split::kNever || (has_values && arguments.size() % 2 == 0)) return false;
  for (const auto& [shard, own] : by_shard) {
    std::vector<std::string_view> words{arguments[0]};
    for (const std::uint32_t position : own) {
      words.push_back(arguments[position]);
      if (has_values) words.push_back(arguments[position + 1]);
    }
    append(shard, command.id, words);
  }
  return true;
}

void SplitPlan::append(store::ShardId shard, commands::CommandId id, Arguments arguments) {
  Share& share = shares_.try_emplace(shard, Share{.commands = {}, .db = first_db_}).first->second;
  if (share.db != db_) {
    const std::string number = std::to_string(share.db = db_);
    append_command(share.commands, {.id = commands::CommandId::kSelect, .db = db_},
                   std::array<std::string_view, 2>{"select", number});
    ++share.count;
  }
  append_command(share.commands, {.id = id, .db = db_}, arguments);
  replies_.sources.back().places.emplace_back(shard, share.count++);
}

std::string_view SplitPlan::commands_of(store::ShardId shard) const {
  const auto share = shares_.find(shard);
  return share == shares_.end() ? std::string_view() : share->second.commands;
}

}  // namespace redraft::replica
