// CLUSTER RECOVER, with which redraft-admin recovers a running group that has lost its quorum for good.

#include "base/hex.h"
#include "server/commands/table/cluster.h"
#include "server/replica/cluster_errors.h"
#include "server/replica/local/handlers.h"
#include "server/replica/restart_status.h"

namespace redraft::replica::local {
namespace {

// The reply has the group's id, the term and the index of the last log entry, and the record of earlier recoveries.
void describe_survivor(LocalContext& context, const NodeView& view) {
  context.reply.array(4);
  context.reply.bulk(to_hex(view.cluster_id));
  context.reply.integer(static_cast<std::int64_t>(context.actions.last_log_term()));
  context.reply.integer(static_cast<std::int64_t>(view.last_index));
  const std::string path = context.actions.settings().values().dir + "/recovery.txt";
  context.reply.bulk(context.actions.read_config_file(path).value_or(""));
}

}  // namespace

// The group's id keeps a repeated or misdirected request from reaching the group that the first one has made.
void cluster_recover(LocalContext& context) {
  if (context.in_transaction) return context.reply.error(kNotInTransaction);
  const NodeView view = view_for(context);
  if (context.arguments.size() == 3 && argument_is(context, 2, "show")) return describe_survivor(context, view);
  const bool keeps = argument_is(context, 2, "keep");
  const bool chooses = context.arguments.size() == 5 && argument_is(context, 2, "choose");
  if (!chooses && (context.arguments.size() != 4 || (!keeps && !argument_is(context, 2, "discard")))) {
    return context.reply.error("ERR syntax error");
  }
  if (view.members.empty() || view.joining || view.removed || context.arguments[3] != to_hex(view.cluster_id)) {
    return context.reply.error("ERR This node is not a member of that group");
  }
  const bool is_superseded = view.fence_state == "superseded" && argument_is(context, 2, "discard");
  if (view.leader != 0 && !is_superseded) return context.reply.error("ERR The group has a leader");
  if (view.stopping) return context.reply.error("TRYAGAIN This node is shutting down");
  if (chooses) return context.reply.bulk(context.actions.choose_survivor(context.arguments[4]));
  context.actions.warn(keeps ? "CLUSTER RECOVER: restarting as the only member of a new group. Acknowledged writes "
                               "that only the other members had are lost"
                             : "CLUSTER RECOVER: moving this node's data aside, and restarting as a new member");
  context.reply.ok();
  context.actions.restart(keeps ? kRecoverStatus : kSetAsideStatus);
}

}  // namespace redraft::replica::local
