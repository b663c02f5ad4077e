#include "server/replica/clients/cross_shard/split_plan.h"

#include <algorithm>
#include <array>

#include "resp/number.h"
#include "server/commands/scripts.h"
#include "server/commands/shards/key_uses.h"
#include "server/commands/shards/shard_access.h"
#include "server/replica/clients/cross_shard/all_shards.h"
#include "server/replica/state/entry_payload.h"

namespace redraft::replica {

std::vector<std::uint32_t> key_positions_of(const commands::Command& command, SplitPlan::Arguments arguments) {
  std::vector<std::uint32_t> positions;
  if (command.where == commands::Where::kLeader) commands::find_key_positions(command, arguments, positions);
  return positions;
}

store::ShardId SplitPlan::Layout::single_owner(Arguments arguments, std::span<const std::uint32_t> positions) const {
  if (positions.empty()) return home;
  const store::ShardId first = owner_of(arguments[positions.front()]);
  const auto has_same_owner = [&](std::uint32_t position) { return owner_of(arguments[position]) == first; };
  return std::ranges::all_of(positions.subspan(1), has_same_owner) ? first : kSeveralShards;
}

std::vector<SplitPlan::Piece> SplitPlan::Layout::divide(const commands::Command& command, Arguments arguments,
                                                        std::span<const std::uint32_t> positions) const {
  if (!commands::is_divisible(command, arguments, positions)) return {};
  const bool keeps_order = command.merge == commands::Merge::kConcatenate;
  const bool by_name = !keeps_order && command.split == commands::Split::kAllOrNone;
  std::vector<std::pair<store::ShardId, std::vector<std::uint32_t>>> groups;
  std::map<std::pair<store::ShardId, std::string_view>, std::size_t> group_of;
  for (const std::uint32_t position : positions) {
    const store::ShardId shard = owner_of(arguments[position]);
    std::size_t group = groups.size();
    if (!keeps_order) {
      group = group_of.try_emplace({shard, by_name ? arguments[position] : std::string_view()}, group).first->second;
    } else if (command.split != commands::Split::kFirstKey && group != 0 && groups.back().first == shard) {
      --group;
    }
    if (group == groups.size()) groups.emplace_back().first = shard;
    groups[group].second.push_back(position);
  }
  std::vector<Piece> pieces;
  pieces.reserve(groups.size());
  for (const auto& [shard, own] : groups) pieces.push_back({shard, with_keys(command, arguments, positions, own)});
  return pieces;
}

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
  // SORT checks permissions as it runs, which only the coordinator can do. SCAN needs all shards.
  if ((commands::is_script_call(command) && !layout.splits_scripts) || command.has(commands::kReadsKeysByPattern) ||
      (command.id == commands::CommandId::kScan && !layout.merges_scans))
    return false;
  replies_.sources.push_back({command.id});
  if (!layout.all.empty() && reach_of(command, arguments) != ShardScope::kOneShard) {
    for (const store::ShardId shard : layout.all) append(shard, command.id, arguments);
    flushes_indexes_ = flushes_indexes_ || commands::drops_indexes(command, arguments, db_);
    return true;
  }
  const std::vector<std::uint32_t> positions = key_positions_of(command, arguments);
  if (const store::ShardId owner = layout.single_owner(arguments, positions); owner != kSeveralShards) {
    append(owner, command.id, arguments);
    return true;
  }
  if (!commands::is_split_write(command) && command.split != commands::Split::kByKey) return false;
  const std::vector<Piece> pieces = layout.divide(command, arguments, positions);
  for (const Piece& piece : pieces) append(piece.shard, command.id, piece.arguments);
  return !pieces.empty();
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
