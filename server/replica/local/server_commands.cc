#include <algorithm>
#include <array>
#include <utility>

#include "resp/number.h"
#include "server/commands/command_command.h"
#include "server/commands/table/generic.h"
#include "server/commands/table/monitoring.h"
#include "server/commands/table/server.h"
#include "server/replica/local/handlers.h"
#include "server/replica/local/modules.h"
#include "server/replica/local/node_names.h"
#include "server/replica/local/shard_commands.h"
#include "server/replica/version.h"

namespace redraft::replica::local {

namespace {

// Through a proxy, the leader writes the RDB file. The client would look for it on the wrong machine if the nodes have
// several, or find only one shard in it. Replies and returns true in these cases.
bool refuse_proxied_save(LocalContext& context) {
  if (!context.session.proxy.active) return false;
  const NodeView view = view_for(context);
  const bool has_one_machine =
      std::ranges::all_of(view.members, [&](const MemberView& one) { return one.host == view.members.front().host; });
  if (has_one_machine && !has_several_shards(context.actions)) return false;
  context.reply.error(
      "ERR A save writes the RDB file of one node, which a proxy cannot choose. Send the command to the main port of a "
      "node, or run redraft-admin export");
  return true;
}

void cancel_background_save(LocalContext& context) {
  Statistics& statistics = context.actions.statistics();
  if (statistics.save_in_progress) {
    statistics.save_cancelled = true;
    return context.reply.simple("Background saving cancelled");
  }
  if (std::exchange(statistics.save_scheduled, false)) {
    return context.reply.simple("Scheduled background saving cancelled");
  }
  context.reply.error("ERR Background saving is currently not in progress or scheduled");
}

// Returns why SHUTDOWN SAFE must not stop this node, or nothing. A single node without cluster mode is a standalone
// server, which may always stop.
std::optional<std::string> unsafe_shutdown_reason(const NodeView& view) {
  const MemberView* const self = self_of(view);
  if (self == nullptr || !self->voter || (view.members.size() == 1 && !view.cluster_enabled)) return std::nullopt;
  const auto voters = std::ranges::count_if(view.members, &MemberView::voter);
  const auto remaining = std::ranges::count_if(
      view.members, [](const MemberView& one) { return one.voter && !one.self && one.link_up && !one.impaired; });
  if (2 * remaining > voters) return std::nullopt;
  return "the cluster would lose quorum, with only " + std::to_string(remaining) + " of " + std::to_string(voters) +
         " voters reachable";
}

// Applies the options SAFE and FAILOVER. On an error, replies and returns false.
bool may_shut_down(LocalContext& context, const ShutdownOptions& options) {
  const NodeView view = view_for(context);
  if (options.failover && !view.cluster_enabled && view.members.size() < 2) {
    context.reply.error("ERR SHUTDOWN FAILOVER is only supported in cluster mode.");
    return false;
  }
  // An application takes a standalone proxy for its own Redis, but each SHUTDOWN there reaches another leader.
  const bool guards_quorum = context.session.on_standalone_link() && !options.force && !view.stopping &&
                             std::ranges::count_if(view.members, &MemberView::voter) > 1;
  if (const auto loss = guards_quorum ? unsafe_shutdown_reason(view) : std::nullopt) {
    context.reply.error("ERR SHUTDOWN through a proxy is refused: " + *loss + ". Add FORCE to stop the leader anyway");
    return false;
  }
  const std::optional<std::string> reason = options.safe ? unsafe_shutdown_reason(view) : std::nullopt;
  if (!reason) return true;
  context.actions.warn((options.force ? "SHUTDOWN SAFE is forced, although " : "SHUTDOWN SAFE is refused: ") + *reason);
  if (!options.force) context.reply.error("ERR Errors trying to SHUTDOWN. Check logs.");
  return options.force;
}

}  // namespace

void command_command(LocalContext& context) {
  commands::answer_command_command(context.command, context.arguments, context.reply, context.actions.breather());
}

void time(LocalContext& context) {
  const std::uint64_t now_us = context.actions.view().wall_us;
  context.reply.array(2);
  context.reply.bulk_integer(static_cast<std::int64_t>(now_us / 1000000));
  context.reply.bulk_integer(static_cast<std::int64_t>(now_us % 1000000));
}

// redis.io/commands/role: the leader is the master; offsets are log indexes.
void role(LocalContext& context) {
  const NodeView view = view_for(context);
  if (view.role == NodeRole::kLeader) {
    context.reply.array(3);
    context.reply.bulk("master");
    context.reply.integer(static_cast<std::int64_t>(view.last_index));
    const resp::Writer::Deferred replicas = context.reply.defer();
    std::size_t count = 0;
    for (const MemberView& member : view.members) {
      if (member.self || !member.link_up || !names_followers(context)) continue;
      context.reply.array(3);
      context.reply.bulk(member.host);
      context.reply.bulk_integer(member.port);
      context.reply.bulk_integer(static_cast<std::int64_t>(member.match_index));
      ++count;
    }
    return context.reply.end_array(replicas, count);
  }
  const MemberView* leader = member_of(view, slot_owner(view));
  context.reply.array(5);
  context.reply.bulk("slave");
  context.reply.bulk(leader != nullptr ? leader->host : "");
  context.reply.integer(leader != nullptr ? leader->port : 0);
  context.reply.bulk(view.leader != 0 ? "connected" : "connect");
  context.reply.integer(static_cast<std::int64_t>(view.last_index));
}

void lastsave(LocalContext& context) {
  context.reply.integer(static_cast<std::int64_t>(context.actions.statistics().last_save_s));
}

void save(LocalContext& context) {
  if (context.in_transaction) return context.reply.error(kNotInTransaction);
  if (refuse_proxied_save(context)) return;
  // Redis runs the SAVEs of several clients one after the other, and refuses SAVE only during a background save.
  if (context.actions.statistics().save_in_progress && !context.actions.statistics().save_has_clients) {
    return context.reply.error("ERR Background save already in progress");
  }
  context.actions.save_and_answer(context.session, SavedFile::kRdb);
}

void bgsave(LocalContext& context) {
  if (context.arguments.size() == 2 && argument_is(context, 1, "cancel")) return cancel_background_save(context);
  bool schedule = false;
  if (context.arguments.size() > 1) {
    if (context.arguments.size() != 2 || !argument_is(context, 1, "schedule")) {
      return context.reply.error(kSyntaxError);
    }
    schedule = true;
  }
  if (refuse_proxied_save(context)) return;
  Statistics& statistics = context.actions.statistics();
  if (statistics.save_in_progress && !schedule) return context.reply.error("ERR Background save already in progress");
  // A snapshot cannot begin in the middle of a transaction.
  if (statistics.save_in_progress || context.in_transaction) {
    statistics.save_scheduled = true;
    return context.reply.simple("Background saving scheduled");
  }
  Status started = context.actions.start_save(SavedFile::kRdb);
  if (!started) return context.reply.error(started.error().message);
  context.reply.simple("Background saving started");
}

// The log's rewrite is a snapshot, behind which the log is cut.
void bgrewriteaof(LocalContext& context) {
  Status started = context.actions.start_save(SavedFile::kSnapshot);
  if (!started) return context.reply.error(started.error().message);
  const bool waits = context.in_transaction || context.actions.statistics().save_in_progress;
  context.reply.simple(waits ? "Background append only file rewriting scheduled"
                             : "Background append only file rewriting started");
}

void shutdown(LocalContext& context) {
  ShutdownOptions options;
  bool abort = false;
  for (std::size_t i = 1; i < context.arguments.size(); ++i) {
    const auto pick = [&options](ShutdownOptions::Save choice) {
      if (options.save != ShutdownOptions::Save::kDefault && options.save != choice) return false;
      options.save = choice;
      return true;
    };
    bool fine = true;
    if (argument_is(context, i, "nosave")) {
      fine = pick(ShutdownOptions::Save::kNoSave);
    } else if (argument_is(context, i, "save")) {
      fine = pick(ShutdownOptions::Save::kSave);
    } else if (argument_is(context, i, "now")) {
      options.now = true;
    } else if (argument_is(context, i, "force")) {
      options.force = true;
    } else if (argument_is(context, i, "safe")) {
      options.safe = true;
    } else if (argument_is(context, i, "failover")) {
      options.failover = true;
    } else if (argument_is(context, i, "abort")) {
      abort = true;
    } else {
      fine = false;
    }
    if (!fine || (abort && context.arguments.size() != 2)) return context.reply.error(kSyntaxError);
  }
  if (abort) {
    if (!context.actions.abort_shutdown()) return context.reply.error("ERR No shutdown in progress.");
    return context.reply.ok();
  }
  if (context.in_transaction) return context.reply.error(kNotInTransaction);
  if (options.save == ShutdownOptions::Save::kSave && !options.force && refuse_proxied_save(context)) return;
  if (!may_shut_down(context, options)) return;
  if (options.failover) options.now = false;
  Status going = context.actions.shutdown(context.session, options);
  if (!going) context.reply.error(going.error().message);
}

void wait(LocalContext& context) {
  if (context.actions.view().role != NodeRole::kLeader) {
    return context.reply.error(
        "ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is "
        "configured to be writable (which is not the default) writes to replicas are just local and are not "
        "propagated.");
  }
  const std::optional<std::int64_t> replicas = resp::parse_int64(context.arguments[1]);
  if (!replicas) return context.reply.error(kNotAnInteger);
  const std::optional<std::uint64_t> timeout_ms = timeout_argument(context, 2);
  if (!timeout_ms) return;
  const std::uint64_t present = context.actions.durable_replicas(context.session);
  if (context.in_transaction || *replicas <= 0 || present >= static_cast<std::uint64_t>(*replicas)) {
    return context.reply.integer(static_cast<std::int64_t>(present));
  }
  context.actions.wait(context.session, {0, static_cast<std::uint64_t>(*replicas), *timeout_ms, false});
}

// redis.io/commands/waitaof, new in 7.2
void waitaof(LocalContext& context) {
  const std::optional<std::int64_t> local = resp::parse_int64(context.arguments[1]);
  if (!local) return context.reply.error(kNotAnInteger);
  if (*local < 0 || *local > 1) {
    return context.reply.error("ERR value is out of range, value must between 0 and 1");
  }
  const std::optional<std::int64_t> replicas = resp::parse_int64(context.arguments[2]);
  if (!replicas || *replicas < 0) return context.reply.error("ERR value is out of range, must be positive");
  const std::optional<std::uint64_t> timeout_ms = timeout_argument(context, 3);
  if (!timeout_ms) return;
  if (context.actions.view().role != NodeRole::kLeader) {
    return context.reply.error(
        "ERR WAITAOF cannot be used with replica instances. Please also note that writes to replicas are just local "
        "and are not propagated.");
  }
  const std::uint64_t here = context.actions.durable_here(context.session) ? 1 : 0;
  const std::uint64_t present = context.actions.durable_replicas(context.session);
  const bool enough = here >= static_cast<std::uint64_t>(*local) && present >= static_cast<std::uint64_t>(*replicas);
  if (context.in_transaction || enough) {
    context.reply.array(2);
    context.reply.integer(static_cast<std::int64_t>(here));
    return context.reply.integer(static_cast<std::int64_t>(present));
  }
  context.actions.wait(context.session,
                       {static_cast<std::uint64_t>(*local), static_cast<std::uint64_t>(*replicas), *timeout_ms, true});
}

// For a Redis that follows this node.
void replconf(LocalContext& context) {
  context.actions.configure_replica(context.session, context.arguments.subspan(1), context.reply);
}

void sync(LocalContext& context) {
  context.actions.sync_replica(context.session, std::nullopt, context.reply);
}

// The offset is -1 of whoever has nothing.
void psync(LocalContext& context) {
  const std::optional<std::int64_t> next = resp::parse_int64(context.arguments[2]);
  if (!next) return context.reply.error(kNotAnInteger);
  const StreamPosition has{context.arguments[1], static_cast<std::uint64_t>(std::max<std::int64_t>(*next, 0))};
  context.actions.sync_replica(context.session, has, context.reply);
}

void module_list(LocalContext& context) {
  answer_modules(context.reply);
}

void module_refuse(LocalContext& context) {
  context.reply.error(
      "ERR MODULE command not allowed. If the enable-module-command option is set to \"local\", you can run it from a "
      "local connection, otherwise you need to set this option in the configuration file, and then restart the "
      "server.");
}

void module_help(LocalContext& context) {
  constexpr auto kLines = std::to_array<std::string_view>({
      "LIST",
      "    Return a list of loaded modules.",
      "LOAD <path> [<arg> ...]",
      "    Load a module library from <path>, passing to it any optional arguments.",
      "LOADEX <path> [[CONFIG NAME VALUE] [CONFIG NAME VALUE]] [ARGS ...]",
      "    Load a module library from <path>, while passing it module configurations and optional arguments.",
      "UNLOAD <name>",
      "    Unload a module.",
  });
  answer_help(context, "MODULE", kLines);
}

// No pictures; VERSION chooses none of them (redis.io/commands/lolwut).
void lolwut(LocalContext& context) {
  if (context.arguments.size() >= 3 && commands::equals_ignoring_case(context.arguments[1], "version") &&
      !resp::parse_int64(context.arguments[2])) {
    context.reply.error("ERR value is not an integer or out of range");
    return;
  }
  context.reply.verbatim("txt", "redraft ver. " + std::string(kRedraftVersion) + ", speaking as Redis ver. " +
                                    *context.actions.settings().find("redis-version") + "\n");
}

}  // namespace redraft::replica::local
