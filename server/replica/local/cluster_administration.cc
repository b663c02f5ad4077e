#include <algorithm>

#include "resp/number.h"
#include "server/commands/table/cluster.h"
#include "server/replica/cluster_errors.h"
#include "server/replica/local/handlers.h"
#include "server/replica/local/node_names.h"

// The CLUSTER subcommands that add and remove nodes and shards, and assign slots.

namespace redraft::replica::local {
namespace {

// Parses the arguments of ADDSLOTS or ADDSLOTSRANGE, or replies with Redis's error.
std::optional<store::SlotSet> slots_to_add(LocalContext& context, bool as_ranges) {
  const auto fail = [&](const std::string& error) {
    context.reply.error(error);
    return std::nullopt;
  };
  if (as_ranges && context.arguments.size() % 2 != 0) {
    return fail("ERR wrong number of arguments for 'cluster|addslotsrange' command");
  }
  std::vector<std::uint32_t> numbers;
  for (const std::string_view word : context.arguments.subspan(2)) {
    const std::optional<std::int64_t> slot = resp::parse_int64(word);
    if (!slot || *slot < 0 || *slot > kLastSlot) return fail("ERR Invalid or out of range slot");
    numbers.push_back(static_cast<std::uint32_t>(*slot));
  }
  store::SlotSet slots;
  for (std::size_t i = 0; i < numbers.size(); i += as_ranges ? 2 : 1) {
    const store::SlotSet::Range range{numbers[i], numbers[as_ranges ? i + 1 : i]};
    if (range.first > range.last) {
      return fail("ERR start slot number " + std::to_string(range.first) + " is greater than end slot number " +
                  std::to_string(range.last));
    }
    for (std::uint32_t slot = range.first; slot <= range.last; ++slot) {
      if (slots.contains(slot)) return fail("ERR Slot " + std::to_string(slot) + " specified multiple times");
    }
    slots.add(range);
  }
  return slots;
}

void add_slots(LocalContext& context, const NodeView& view) {
  const auto slots = slots_to_add(context, context.command.id == commands::CommandId::kClusterAddslotsrange);
  if (!slots) return;
  if (!view.sharded) return context.reply.error(slot_is_busy(slots->ranges().front().first));
  if (context.in_transaction) return context.reply.error(kNotInTransaction);
  context.actions.add_slots(context.session, *slots);
}

// Returns the member of this group with that number or that id of CLUSTER NODES, or null.
const MemberView* member_named(const NodeView& view, std::string_view name) {
  const std::optional<std::int64_t> number = resp::parse_int64(name);
  const auto member = std::ranges::find_if(view.members, [&](const MemberView& one) {
    return number ? one.node == static_cast<std::uint64_t>(*number) : node_name(view, one.node) == name;
  });
  return member == view.members.end() ? nullptr : &*member;
}

}  // namespace

// Also on a single node and with cluster-enabled no: this is how a single node becomes a cluster.
void cluster_meet(LocalContext& context) {
  if (context.in_transaction) return context.reply.error(kNotInTransaction);
  const auto port = resp::parse_int64(context.arguments[3]);
  const auto peer_port = context.arguments.size() > 4 ? resp::parse_int64(context.arguments[4])
                                                      : std::optional(port.value_or(0) + kPeerPortOffset);
  if (context.arguments.size() > 5) {
    return context.reply.error("ERR wrong number of arguments for 'cluster|meet' command");
  }
  const auto valid = [](const std::optional<std::int64_t>& one) { return one && *one > 0 && *one <= 65535; };
  if (!port) {
    return context.reply.error("ERR Invalid base port specified: " + std::string(context.arguments[3]));
  }
  if (!peer_port) {
    return context.reply.error("ERR Invalid bus port specified: " + std::string(context.arguments[4]));
  }
  const std::string host(context.arguments[2]);
  if (!valid(port) || !valid(peer_port) || host.empty()) {
    return context.reply.error("ERR Invalid node address specified: " + host + ":" + std::string(context.arguments[3]));
  }
  context.actions.meet(context.session, host, static_cast<std::uint16_t>(*port),
                       static_cast<std::uint16_t>(*peer_port));
}

void cluster_bootstrap(LocalContext& context) {
  if (context.in_transaction) return context.reply.error(kNotInTransaction);
  context.actions.bootstrap(context.session, context.arguments.subspan(2));
}

// CLUSTER FORGET, PROMOTE, DEMOTE <node-id> [<node-id> ...] [FORCE]: the 40 digits of CLUSTER NODES or the number of
// INFO's raft_node_id.
void cluster_change(LocalContext& context) {
  using Id = commands::CommandId;
  if (context.in_transaction) return context.reply.error(kNotInTransaction);
  const NodeView view = view_for(context);
  const bool force = context.arguments.size() > 3 && argument_is(context, context.arguments.size() - 1, "force");
  const MemberChange change = context.command.id == Id::kClusterForget    ? MemberChange::kForget
                              : context.command.id == Id::kClusterPromote ? MemberChange::kPromote
                                                                          : MemberChange::kDemote;
  std::vector<std::uint64_t> nodes;
  std::vector<std::string> names;
  for (const std::string_view name : context.arguments.subspan(2, context.arguments.size() - (force ? 3 : 2))) {
    const MemberView* const member = member_named(view, name);
    const bool is_member = member != nullptr;
    if (!is_member && !view.sharded) return context.reply.error("ERR Unknown node " + std::string(name));
    if (is_member) nodes.push_back(member->node);
    names.push_back(is_member ? node_name(view, member->node) : std::string(name));
  }
  if (view.sharded) return context.actions.change_named_members(context.session, change, names, force);
  context.actions.change_members(context.session, change, nodes, force);
}

// CLUSTER DRAIN <node-id> [ABORT]. Any member accepts it for any other, because with `redirect-mode proxy` a client
// reaches only the leader.
void cluster_drain(LocalContext& context) {
  if (context.in_transaction) return context.reply.error(kNotInTransaction);
  const bool aborts = context.arguments.size() == 4 && argument_is(context, 3, "abort");
  if (context.arguments.size() > 3 && !aborts) return context.reply.error(kSyntaxError);
  const NodeView view = view_for(context);
  const MemberView* const member = member_named(view, context.arguments[2]);
  if (member == nullptr) return context.reply.error("ERR Unknown node " + std::string(context.arguments[2]));
  const Status asked = context.actions.drain(member->node, !aborts);
  asked ? context.reply.ok() : context.reply.error(asked.error().message);
}

void cluster_refuse(LocalContext& context) {
  using Id = commands::CommandId;
  const NodeView view = view_for(context);
  if (!view.cluster_enabled) return context.reply.error(kNoClusterSupport);
  if (context.command.id == commands::CommandId::kClusterAddslots ||
      context.command.id == commands::CommandId::kClusterAddslotsrange)
    return add_slots(context, view);
  switch (context.command.id) {
    case Id::kClusterReplicate:
      if (!view.sharded || context.in_transaction) return context.reply.error(kMembersAreRafts);
      return context.actions.replicate(context.session, context.arguments[2]);
    case Id::kClusterReset:
      if (!view.sharded || context.in_transaction) return context.reply.error(kMembersAreRafts);
      return context.actions.reset_removed_node(context.session);
    case Id::kClusterSetConfigEpoch:
      return context.reply.error("ERR The config epoch is the term of the Raft log and cannot be set");
    default:
      return context.reply.error(view.sharded ? "ERR Slots cannot be deleted: move them with CLUSTER MIGRATESLOTS"
                                              : "ERR Slots cannot be moved: one Raft group serves all 16384 of them");
  }
}

}  // namespace redraft::replica::local
