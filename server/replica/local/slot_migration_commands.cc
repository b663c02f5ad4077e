// The CLUSTER subcommands that move slots between shards. They check the arguments, and leave the rest to
// ShardCommands. A group that has never met another answers as the only shard of its cluster.

#include <algorithm>
#include <limits>
#include <utility>

#include "resp/number.h"
#include "server/commands/table/cluster.h"
#include "server/replica/local/handlers.h"
#include "server/replica/local/node_names.h"
#include "server/replica/local/shard_commands.h"

namespace redraft::replica::local {
namespace {

// Stands for a group that has never met another, and so has no number.
constexpr store::ShardId kOnlyShard = 1;

// Replies with an error and returns false if slots cannot be administered on this connection now.
bool may_administer_slots(LocalContext& context) {
  const bool enabled = view_for(context).cluster_enabled;
  if (enabled && !context.in_transaction) return true;
  context.reply.error(enabled ? kNotInTransaction : kNoClusterSupport);
  return false;
}

// Returns the shard of the node that argument `i` names, or replies with an error.
std::optional<store::ShardId> shard_argument(LocalContext& context, std::size_t i) {
  const std::string_view name = context.arguments[i];
  if (const ShardCommands* const shards = context.actions.shard_commands()) {
    if (const store::ShardId shard = shards->shard_of_node(name); shard != store::kNoShard) return shard;
  } else {
    const NodeView view = context.actions.view();
    const auto has_name = [&](const MemberView& member) { return node_name(view, member.node) == name; };
    if (std::ranges::any_of(view.members, has_name)) return kOnlyShard;
  }
  context.reply.error("ERR Unknown node " + std::string(name));
  return std::nullopt;
}

std::optional<std::uint32_t> movable_slot_argument(LocalContext& context, std::size_t i) {
  const std::optional<std::int64_t> slot = resp::parse_int64(context.arguments[i]);
  if (slot && *slot >= 0 && *slot < std::int64_t{store::kSlotCount}) return static_cast<std::uint32_t>(*slot);
  context.reply.error("ERR Invalid or out of range slot");
  return std::nullopt;
}

// Parses `SLOTSRANGE a b [a b ...] NODE id` at argument `at` and advances it, or replies with an error. `named`
// collects the slots of the whole command.
std::optional<SlotMove> slot_move_argument(LocalContext& context, std::size_t& at, store::SlotSet& named) {
  const auto refuse = [&context](std::string_view error) {
    context.reply.error(error);
    return std::nullopt;
  };
  // valkey-cli 9.1 sends this word with its terminating null byte.
  std::string_view keyword = context.arguments[at++];
  if (keyword.ends_with('\0')) keyword.remove_suffix(1);
  if (!equals_ignoring_case(keyword, "slotsrange")) return refuse(kSyntaxError);
  SlotMove move;
  for (; at + 1 < context.arguments.size() && !argument_is(context, at, "node"); at += 2) {
    if (argument_is(context, at + 1, "node")) return refuse("ERR No end slot for final slot range");
    const std::optional<std::uint32_t> first = movable_slot_argument(context, at);
    const std::optional<std::uint32_t> last = first ? movable_slot_argument(context, at + 1) : std::nullopt;
    if (!last) return std::nullopt;
    if (*first > *last) {
      return refuse("ERR Start slot number " + std::to_string(*first) + " is greater than end slot number " +
                    std::to_string(*last));
    }
    for (std::uint32_t slot = *first; slot <= *last; ++slot) {
      if (named.contains(slot)) return refuse("ERR Slot " + std::to_string(slot) + " specified multiple times");
    }
    named.add({*first, *last});
    move.slots.add({*first, *last});
  }
  if (move.slots.empty() || at + 1 >= context.arguments.size()) return refuse(kSyntaxError);
  const std::optional<store::ShardId> target = shard_argument(context, at + 1);
  if (!target) return std::nullopt;
  at += 2;
  move.target = *target;
  return move;
}

}  // namespace

void cluster_migrateslots(LocalContext& context) {
  if (!may_administer_slots(context)) return;
  std::vector<SlotMove> moves;
  store::SlotSet named;
  for (std::size_t at = 2; at < context.arguments.size();) {
    std::optional<SlotMove> move = slot_move_argument(context, at, named);
    if (!move) return;
    moves.push_back(*std::move(move));
  }
  ShardCommands* const shards = context.actions.shard_commands();
  if (shards == nullptr) return context.reply.error(kTargetIsSourceError);
  shards->migrate_slots(context.session, std::move(moves));
}

void cluster_getslotmigrations(LocalContext& context) {
  if (!may_administer_slots(context)) return;
  ShardCommands* const shards = context.actions.shard_commands();
  shards == nullptr ? context.reply.array(0) : shards->list_migrations(context.session);
}

void cluster_cancelslotmigrations(LocalContext& context) {
  if (!may_administer_slots(context)) return;
  ShardCommands* const shards = context.actions.shard_commands();
  shards == nullptr ? context.reply.ok() : shards->cancel_migrations(context.session);
}

// The word WEIGHT is optional before each pair after the first.
void cluster_rebalance(LocalContext& context) {
  if (!may_administer_slots(context)) return;
  std::map<store::ShardId, std::uint32_t> weights;
  for (std::size_t at = 2; at < context.arguments.size(); at += 2) {
    if (argument_is(context, at, "weight")) ++at;
    if (at == 2 || at + 1 >= context.arguments.size()) return context.reply.error(kSyntaxError);
    const std::optional<store::ShardId> shard = shard_argument(context, at);
    if (!shard) return;
    const std::optional<std::int64_t> weight = resp::parse_int64(context.arguments[at + 1]);
    if (!weight || *weight < 0 || *weight > std::numeric_limits<std::uint32_t>::max()) {
      return context.reply.error("ERR The weight must be a whole number between 0 and 4294967295");
    }
    if (weights.try_emplace(*shard, static_cast<std::uint32_t>(*weight)).first->second != *weight) {
      return context.reply.error("ERR Two different weights are given for one shard");
    }
  }
  ShardCommands* const shards = context.actions.shard_commands();
  if (shards != nullptr) return shards->rebalance(context.session, std::move(weights));
  weights.empty() || weights.begin()->second > 0 ? context.reply.integer(0) : context.reply.error(kNoWeightError);
}

// A slot moves as a whole, so it is never left in the states `migrating` and `importing` of Redis Cluster. Valkey's
// TIMEOUT bounds the wait for replicas. It is accepted and ignored, because a move is always replicated.
void cluster_setslot(LocalContext& context) {
  ShardCommands* const shards = context.actions.shard_commands();
  if (shards == nullptr) return cluster_refuse(context);
  if (!may_administer_slots(context)) return;
  const std::optional<std::uint32_t> slot = movable_slot_argument(context, 2);
  if (!slot) return;
  const bool moves = argument_is(context, 3, "migrating") || argument_is(context, 3, "node");
  const bool names_node = moves || argument_is(context, 3, "importing");
  const std::size_t end = names_node ? 5 : 4;
  const bool has_timeout = context.arguments.size() == end + 2 && argument_is(context, end, "timeout");
  if ((!names_node && !argument_is(context, 3, "stable")) || (context.arguments.size() != end && !has_timeout)) {
    return context.reply.error("ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP");
  }
  if (has_timeout && !timeout_argument(context, end + 1)) return;
  if (!names_node) return context.reply.ok();
  const std::optional<store::ShardId> target = shard_argument(context, 4);
  if (!target) return;
  moves ? shards->place_slot(context.session, *slot, *target) : context.reply.ok();
}

}  // namespace redraft::replica::local
