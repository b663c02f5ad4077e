#include <utility>

#include "resp/number.h"
#include "server/replica/local/handlers.h"

namespace redraft::replica::local {
namespace {

struct Target {
  std::string_view host;
  std::string_view port;
  [[nodiscard]] bool given() const { return !host.empty(); }
  [[nodiscard]] bool is(const MemberView& member) const {
    return member.host == host && std::to_string(member.port) == port;
  }
};

// Returns the connected voter, matching `target` if one is given, whose log is most up to date. A drained one
// comes last.
const MemberView* best_follower(const NodeView& view, const Target& target) {
  const MemberView* best = nullptr;
  for (const MemberView& member : view.members) {
    if (member.self || !member.voter || !member.link_up || (target.given() && !target.is(member))) continue;
    if (best == nullptr ||
        std::pair(!member.drained, member.match_index) > std::pair(!best->drained, best->match_index))
      best = &member;
  }
  return best;
}

struct FailoverOptions {
  Target target;
  bool force = false;
  bool timeout = false;
};

// Parses the options of FAILOVER. On an error, replies and returns nullopt.
std::optional<FailoverOptions> parse_failover_options(LocalContext& context) {
  FailoverOptions options;
  const std::size_t count = context.arguments.size();
  for (std::size_t i = 1; i < count; ++i) {
    if (argument_is(context, i, "to") && i + 2 < count && !options.target.given()) {
      options.target = {context.arguments[i + 1], context.arguments[i + 2]};
      i += 2;
    } else if (argument_is(context, i, "force")) {
      options.force = true;
    } else if (argument_is(context, i, "timeout") && i + 1 < count && !options.timeout) {
      const std::optional<std::int64_t> milliseconds = resp::parse_int64(context.arguments[++i]);
      options.timeout = milliseconds.value_or(0) > 0;
      if (options.timeout) continue;
      context.reply.error(milliseconds ? "ERR FAILOVER timeout must be greater than 0" : kNotAnInteger);
      return std::nullopt;
    } else {
      context.reply.error(kSyntaxError);
      return std::nullopt;
    }
  }
  return options;
}

}  // namespace

// FAILOVER (redis.io/commands/failover). The leader either transfers leadership to a follower that has all entries, or
// remains the leader. No data can be lost, so FORCE has nothing to force, and the transfer is too brief for ABORT.
void failover(LocalContext& context) {
  const NodeView view = view_for(context);
  if (view.cluster_enabled) {
    return context.reply.error("ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead.");
  }
  if (context.arguments.size() == 2 && argument_is(context, 1, "abort")) {
    return context.reply.error("ERR No failover in progress.");
  }
  const std::optional<FailoverOptions> options = parse_failover_options(context);
  if (!options) return;
  if (view.role != NodeRole::kLeader) {
    return context.reply.error("ERR FAILOVER is not valid when server is a replica.");
  }
  if (options->force && (!options->timeout || !options->target.given())) {
    return context.reply.error("ERR FAILOVER with force option requires both a timeout and target HOST and IP.");
  }
  if (best_follower(view, {}) == nullptr) return context.reply.error("ERR FAILOVER requires connected replicas.");
  const MemberView* next = best_follower(view, options->target);
  if (next == nullptr) return context.reply.error("ERR FAILOVER target HOST and PORT is not a replica.");
  const Status going = context.actions.transfer_leadership(next->node);
  going ? context.reply.ok() : context.reply.error(going.error().message);
}

}  // namespace redraft::replica::local
