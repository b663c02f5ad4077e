#include <algorithm>
#include <array>
#include <map>

#include "resp/number.h"
#include "server/commands/table/cluster.h"
#include "server/replica/local/handlers.h"
#include "server/replica/local/node_names.h"
#include "server/replica/local/shards.h"
#include "server/store/slot.h"

namespace redraft::replica::local {

namespace {

// The Redis Cluster protocol shown on top of Raft groups: a shard's leader is the master of its slots, the other
// members are its replicas, and the config epoch is the term (redis-semantics, "Where commands run").

bool refused_as_disabled(LocalContext& context, const NodeView& view) {
  if (view.cluster_enabled) return false;
  context.reply.error(kNoClusterSupport);
  return true;
}

enum class EndpointType : std::uint8_t { kIp, kHostname, kUnknown };

EndpointType endpoint_type(LocalContext& context) {
  const std::string& type = *context.actions.settings().find("cluster-preferred-endpoint-type");
  return type == "hostname" ? EndpointType::kHostname : type == "ip" ? EndpointType::kIp : EndpointType::kUnknown;
}

// Empty where clients are to use the host that they asked.
std::string endpoint_of(EndpointType type, const MemberView& member) {
  if (type == EndpointType::kHostname) return member.hostname.empty() ? "?" : member.hostname;
  return type == EndpointType::kIp ? member.host : std::string();
}

ClusterLayout layout_for(LocalContext& context, const NodeView& view) {
  if (!view.sharded) return {shards_of(view, *context.actions.settings().find("cluster-follower-slots") == "yes")};
  ClusterLayout layout = context.actions.layout(view);
  for (Shard& shard : layout.shards) {
    for (ShardNode& node : shard.members) {
      if (context.session.client_uses_tls() && node.tls_port != 0) node.port = node.tls_port;
    }
  }
  return layout;
}

// Returns the shard of the node that the command's first argument names, or replies with an error.
const Shard* shard_of_named_node(LocalContext& context, const ClusterLayout& layout) {
  for (const Shard& shard : layout.shards) {
    if (std::ranges::count(shard.members, context.arguments[2], &ShardNode::name) != 0) return &shard;
  }
  context.reply.error("ERR Unknown node " + std::string(context.arguments[2]));
  return nullptr;
}

void write_slots_node(LocalContext& context, const ShardNode& member) {
  const EndpointType type = endpoint_type(context);
  context.reply.array(4);
  if (type == EndpointType::kUnknown) {
    context.reply.null();
  } else {
    context.reply.bulk(endpoint_of(type, member));
  }
  context.reply.integer(member.port);
  context.reply.bulk(member.name);
  // What is known of it beside the endpoint.
  const bool ip = type != EndpointType::kIp;
  const bool hostname = type != EndpointType::kHostname && !member.hostname.empty();
  context.reply.map((ip ? 1u : 0u) + (hostname ? 1u : 0u));
  if (ip) {
    context.reply.bulk("ip");
    context.reply.bulk(member.host);
  }
  if (hostname) {
    context.reply.bulk("hostname");
    context.reply.bulk(member.hostname);
  }
}

void write_shards_node(LocalContext& context, const NodeView& view, const ShardNode& member, std::uint64_t owner) {
  const bool tls = member.tls_port != 0;
  const bool plain = member.port != member.tls_port;
  context.reply.map(6 + (member.hostname.empty() ? 0 : 1) + (tls ? 1 : 0) + (plain ? 1 : 0));
  context.reply.bulk("id");
  context.reply.bulk(member.name);
  if (plain) {
    context.reply.bulk("port");
    context.reply.integer(member.port);
  }
  if (tls) {
    context.reply.bulk("tls-port");
    context.reply.integer(member.tls_port);
  }
  context.reply.bulk("ip");
  context.reply.bulk(member.host);
  context.reply.bulk("endpoint");
  context.reply.bulk(endpoint_of(endpoint_type(context), member));
  if (!member.hostname.empty()) {
    context.reply.bulk("hostname");
    context.reply.bulk(member.hostname);
  }
  context.reply.bulk("role");
  context.reply.bulk(member.node == owner ? "master" : "replica");
  context.reply.bulk("replication-offset");
  context.reply.integer(static_cast<std::int64_t>(member.self ? view.last_index : member.match_index));
  context.reply.bulk("health");
  const bool loading = (member.self && view.loading) || member.receiving_snapshot;
  context.reply.bulk(loading ? "loading" : member.self || member.link_up ? "online" : "fail");
}

// One line of CLUSTER NODES. Pings and pongs are zero: they would make the nodes' answers differ.
std::string node_line(const Shard& shard, const ShardNode& member) {
  const std::uint64_t owner = shard.master;
  std::string line =
      member.name + " " + member.host + ":" + std::to_string(member.port) + "@" + std::to_string(member.peer_port);
  if (!member.hostname.empty()) line += "," + member.hostname;
  line += member.self ? " myself," : " ";
  line += member.node == owner ? "master" : "slave";
  if (!member.link_up && !member.self) line += shard.health == ShardHealth::kDown ? ",fail" : ",fail?";
  line += " " + (member.node == owner || !shard.has_master() ? std::string("-") : shard.members.front().name);
  line += " 0 0 " + std::to_string(shard.epoch);
  line += member.self || member.link_up ? " connected" : " disconnected";
  if (member.node != owner) return line;
  for (const auto [first, last] : shard.slots.ranges()) {
    line += " " + std::to_string(first);
    if (last != first) line += "-" + std::to_string(last);
  }
  return line;
}

std::optional<std::uint32_t> slot_argument(LocalContext& context, std::size_t i, std::string_view error) {
  const std::optional<std::int64_t> slot = resp::parse_int64(context.arguments[i]);
  if (!slot) {
    context.reply.error(kNotAnInteger);
    return std::nullopt;
  }
  if (*slot < 0 || *slot > kLastSlot) {
    context.reply.error(error);
    return std::nullopt;
  }
  return static_cast<std::uint32_t>(*slot);
}

}  // namespace

void cluster_slots(LocalContext& context) {
  const NodeView view = view_for(context);
  if (refused_as_disabled(context, view)) return;
  ClusterLayout layout = layout_for(context, view);
  std::vector<std::pair<store::SlotSet::Range, const Shard*>> ranges;
  for (Shard& shard : layout.shards) {
    // Without a known leader the first member stands in. It redirects the clients once there is one.
    if (shard.members.empty()) continue;
    // A replica that cannot be reached is left out, so that clients do not send reads there.
    std::erase_if(shard.members, [first = shard.members.front().node](const ShardNode& member) {
      return member.node != first && !member.self && !member.link_up;
    });
    for (const store::SlotSet::Range& range : shard.slots.ranges()) ranges.emplace_back(range, &shard);
  }
  std::ranges::sort(ranges, {}, [](const auto& one) { return one.first.first; });
  context.reply.array(ranges.size());
  for (const auto& [range, shard] : ranges) {
    context.reply.array(2 + shard->members.size());
    context.reply.integer(range.first);
    context.reply.integer(range.last);
    for (const ShardNode& member : shard->members) write_slots_node(context, member);
  }
}

void cluster_shards(LocalContext& context) {
  const NodeView view = view_for(context);
  if (refused_as_disabled(context, view)) return;
  const std::vector<Shard> shards = layout_for(context, view).shards;
  context.reply.array(shards.size());
  for (const Shard& shard : shards) {
    context.reply.map(2);
    context.reply.bulk("slots");
    const std::span ranges = std::span(shard.slots.ranges()).first(shard.master == 0 ? 0 : shard.slots.ranges().size());
    context.reply.array(2 * ranges.size());
    for (const auto [first, last] : ranges) {
      context.reply.integer(first);
      context.reply.integer(last);
    }
    context.reply.bulk("nodes");
    context.reply.array(shard.members.size());
    for (const ShardNode& member : shard.members) write_shards_node(context, view, member, shard.master);
  }
}

void cluster_nodes(LocalContext& context) {
  const NodeView view = view_for(context);
  if (refused_as_disabled(context, view)) return;
  // The lines are ordered by shard and node id, so that they stay in place when a leader changes.
  const std::vector<Shard> shards = layout_for(context, view).shards;
  std::map<std::pair<std::size_t, std::uint64_t>, std::string> lines;
  for (std::size_t i = 0; i < shards.size(); ++i) {
    for (const ShardNode& member : shards[i].members) {
      lines[{view.sharded ? i : 0, member.node}] = node_line(shards[i], member);
    }
  }
  std::string text;
  for (const auto& [place, line] : lines) text += line + "\n";
  context.reply.verbatim("txt", text);
}

void cluster_info(LocalContext& context) {
  const NodeView view = view_for(context);
  if (refused_as_disabled(context, view)) return;
  std::string text;
  const auto field = [&text](std::string_view name, std::string_view value) {
    text += name;
    text += ':';
    text += value;
    text += "\r\n";
  };
  const ClusterLayout layout = layout_for(context, view);
  std::uint32_t assigned = 0;
  std::uint32_t suspected = 0;
  std::uint32_t failing = 0;
  std::size_t reachable = 0;  // of the shards with slots
  std::size_t nodes = 0;
  std::size_t size = 0;
  std::uint64_t epoch = 0;
  for (const Shard& shard : layout.shards) {
    const std::uint32_t slots = shard.master == 0 ? 0 : shard.slots.count();
    assigned += slots;
    const ShardHealth health = shard.own && view.leader == 0 ? ShardHealth::kDown : shard.health;
    suspected += health == ShardHealth::kSuspected ? slots : 0;
    failing += health == ShardHealth::kDown ? slots : 0;
    reachable += health == ShardHealth::kUp && !shard.slots.empty() ? 1U : 0U;
    nodes += shard.members.size();
    size += shard.slots.empty() ? 0U : 1U;
    epoch = std::max(epoch, shard.epoch);
  }
  // The rules of Redis Cluster. They only decide what is reported here: a shard serves its keys in any case.
  const bool is_covered = (assigned == store::kSlotCount && failing == 0) ||
                          *context.actions.settings().find("cluster-require-full-coverage") == "no";
  field("cluster_state",
        view.leader != 0 && view.fence_state.empty() && is_covered && 2 * reachable > size ? "ok" : "fail");
  field("cluster_slots_assigned", std::to_string(assigned));
  field("cluster_slots_ok", std::to_string(assigned - suspected - failing));
  field("cluster_slots_pfail", std::to_string(suspected));
  field("cluster_slots_fail", std::to_string(failing));
  field("cluster_known_nodes", std::to_string(nodes));
  field("cluster_size", std::to_string(size));
  field("cluster_current_epoch", std::to_string(epoch));
  field("cluster_my_epoch", std::to_string(view.term));
  field("cluster_stats_messages_sent", "0");
  field("cluster_stats_messages_received", "0");
  field("total_cluster_links_buffer_limit_exceeded", "0");
  field("cluster_slots_moving", std::to_string(layout.slots_moving));
  context.reply.verbatim("txt", text);
}

void cluster_myid(LocalContext& context) {
  const NodeView view = view_for(context);
  if (refused_as_disabled(context, view)) return;
  context.reply.bulk(node_name(view, view.node));
}

void cluster_myshardid(LocalContext& context) {
  const NodeView view = view_for(context);
  if (refused_as_disabled(context, view)) return;
  context.reply.bulk(shard_name(view));
}

void cluster_keyslot(LocalContext& context) {
  if (refused_as_disabled(context, view_for(context))) return;
  context.reply.integer(store::slot_of(context.arguments[2]));
}

void cluster_countkeysinslot(LocalContext& context) {
  if (refused_as_disabled(context, view_for(context))) return;
  const std::optional<std::uint32_t> slot = slot_argument(context, 2, "ERR Invalid slot");
  if (!slot) return;
  context.reply.integer(static_cast<std::int64_t>(context.actions.count_keys_in_slot(*slot)));
}

void cluster_getkeysinslot(LocalContext& context) {
  if (refused_as_disabled(context, view_for(context))) return;
  constexpr std::string_view kInvalid = "ERR Invalid slot or number of keys";
  const std::optional<std::int64_t> slot = resp::parse_int64(context.arguments[2]);
  const std::optional<std::int64_t> count = resp::parse_int64(context.arguments[3]);
  if (!slot || !count) return context.reply.error(kNotAnInteger);
  if (*slot < 0 || *slot > kLastSlot || *count < 0) return context.reply.error(kInvalid);
  const std::vector<std::string> keys =
      context.actions.keys_in_slot(static_cast<std::uint32_t>(*slot), static_cast<std::uint64_t>(*count));
  context.reply.array(keys.size());
  for (const std::string& key : keys) context.reply.bulk(key);
}

// One map per direction, as Redis has two links to every node.
void cluster_links(LocalContext& context) {
  const NodeView view = view_for(context);
  if (refused_as_disabled(context, view)) return;
  const auto links = std::ranges::count_if(view.members, [](const MemberView& m) { return !m.self && m.link_up; });
  context.reply.array(static_cast<std::size_t>(links) * 2);
  for (const MemberView& member : view.members) {
    if (member.self || !member.link_up) continue;
    for (const std::string_view direction : {"to", "from"}) {
      context.reply.map(6);
      context.reply.bulk("direction");
      context.reply.bulk(direction);
      context.reply.bulk("node");
      context.reply.bulk(node_name(view, member.node));
      context.reply.bulk("create-time");
      context.reply.integer(static_cast<std::int64_t>(member.link_since_ms));
      context.reply.bulk("events");
      context.reply.bulk(direction == "to" && member.unsent_bytes > 0 ? "rw" : "r");
      context.reply.bulk("send-buffer-allocated");
      context.reply.integer(direction == "to" ? static_cast<std::int64_t>(member.unsent_bytes) : 0);
      context.reply.bulk("send-buffer-used");
      context.reply.integer(direction == "to" ? static_cast<std::int64_t>(member.unsent_bytes) : 0);
    }
  }
}

void cluster_replicas(LocalContext& context) {
  const NodeView view = view_for(context);
  if (refused_as_disabled(context, view)) return;
  const ClusterLayout layout = layout_for(context, view);
  const Shard* const shard = shard_of_named_node(context, layout);
  if (shard == nullptr) return;
  if (!shard->has_master() || shard->members.front().name != context.arguments[2]) {
    return context.reply.error("ERR The specified node is not a master");
  }
  context.reply.array(shard->members.size() - 1);
  for (const ShardNode& member : std::span(shard->members).subspan(1)) context.reply.bulk(node_line(*shard, member));
}

void cluster_count_failure_reports(LocalContext& context) {
  const NodeView view = view_for(context);
  if (refused_as_disabled(context, view)) return;
  if (shard_of_named_node(context, layout_for(context, view)) == nullptr) return;
  context.reply.integer(0);
}

// redis.io/commands/cluster-failover: this node asks for the leadership. FORCE and TAKEOVER give up agreement in Redis;
// here no option can, they mean the same as none.
void cluster_failover(LocalContext& context) {
  const NodeView view = view_for(context);
  if (refused_as_disabled(context, view)) return;
  if (context.arguments.size() > 3) {
    return context.reply.error("ERR wrong number of arguments for 'cluster|failover' command");
  }
  if (context.arguments.size() == 3 && !argument_is(context, 2, "force") && !argument_is(context, 2, "takeover")) {
    return context.reply.error(kSyntaxError);
  }
  if (view.role == NodeRole::kLeader) {
    return context.reply.error("ERR You should send CLUSTER FAILOVER to a replica");
  }
  if (view.leader == 0) {
    return context.reply.error("ERR Master is down or failed, please use CLUSTER FAILOVER FORCE");
  }
  Status going = context.actions.transfer_leadership(view.node);
  if (!going) return context.reply.error(going.error().message);
  context.reply.ok();
}

// The configuration is in the log and durable already.
void cluster_saveconfig(LocalContext& context) {
  if (refused_as_disabled(context, view_for(context))) return;
  context.reply.ok();
}

void cluster_bumpepoch(LocalContext& context) {
  const NodeView view = view_for(context);
  if (refused_as_disabled(context, view)) return;
  context.reply.simple("STILL " + std::to_string(view.term));
}

// CLUSTER AUDIT: all nodes' data are compared, a range at a time; how far it is and what came of it, INFO raft tells.
void cluster_audit(LocalContext& context) {
  const Status started = context.actions.start_audit();
  if (!started) return context.reply.error(started.error().message);
  context.reply.simple("Audit started");
}

void cluster_help(LocalContext& context) {
  constexpr auto kLines = std::to_array<std::string_view>({
      "ADDSLOTS <slot> [<slot> ...]",
      "    Assign slots to current node.",
      "ADDSLOTSRANGE <start slot> <end slot> [<start slot> <end slot> ...]",
      "    Assign slots which are between <start-slot> and <end-slot> to current node.",
      "AUDIT",
      "    Compare the data of all nodes, in the background.",
      "BOOTSTRAP <step> [<argument> ...]",
      "    Give a waiting group its cluster. Used by redraft-admin bootstrap and restore.",
      "BUMPEPOCH",
      "    Advance the cluster config epoch.",
      "CANCELSLOTMIGRATIONS",
      "    Cancel the jobs that move slots from this shard.",
      "COUNT-FAILURE-REPORTS <node-id>",
      "    Return number of failure reports for <node-id>.",
      "COUNTKEYSINSLOT <slot>",
      "    Return the number of keys in <slot>.",
      "DELSLOTS <slot> [<slot> ...]",
      "    Delete slots information from current node.",
      "DELSLOTSRANGE <start slot> <end slot> [<start slot> <end slot> ...]",
      "    Delete slots information which are between <start-slot> and <end-slot> from current node.",
      "DEMOTE <node-id> [<node-id> ...] [FORCE]",
      "    Make voters learners.",
      "DRAIN <node-id> [ABORT]",
      "    Keep a node from being ready and from leading until it restarts.",
      "FAILOVER [FORCE|TAKEOVER]",
      "    Promote current replica node to being a master.",
      "FORGET <node-id> [<node-id> ...] [FORCE]",
      "    Remove nodes from the cluster.",
      "GETKEYSINSLOT <slot> <count>",
      "    Return key names stored by current node in a slot.",
      "GETSLOTMIGRATIONS",
      "    List the jobs that move slots from this shard.",
      "FLUSHSLOTS",
      "    Delete current node own slots information.",
      "INFO",
      "    Return information about the cluster.",
      "KEYSLOT <key>",
      "    Return the hash slot for <key>.",
      "MEET <ip> <port> [<bus-port>]",
      "    Connect nodes into a working cluster.",
      "MIGRATESLOTS SLOTSRANGE <start slot> <end slot> [...] NODE <node-id> [SLOTSRANGE ...]",
      "    Move slots from this shard to the shard of <node-id>.",
      "MYID",
      "    Return the node id.",
      "MYSHARDID",
      "    Return the node's shard id.",
      "NODES",
      "    Return cluster configuration seen by node. Output format:",
      "    <id> <ip:port@bus-port[,hostname]> <flags> <master> <pings> <pongs> <epoch> <link> <slot> ...",
      "POISON (SHOW|SKIP <index>|ALLOW)",
      "    Show or skip the command that crashes this node, or try refused commands and suspended indexes again.",
      "PROMOTE <node-id> [<node-id> ...] [FORCE]",
      "    Make learners voters.",
      "REBALANCE [WEIGHT <node-id> <weight> ...]",
      "    Move slots so that each shard has its share.",
      "RECOVER (SHOW|CHOOSE <group-id> <address>|KEEP <group-id>|DISCARD <group-id>)",
      "    After a loss of quorum, restart this node as a new group or as a new member. See redraft-admin recover.",
      "REPLICATE <node-id>",
      "    Configure current node as replica to <node-id>.",
      "RESET [HARD|SOFT]",
      "    Reset current node (default: soft).",
      "SET-CONFIG-EPOCH <epoch>",
      "    Set config epoch of current node.",
      "SETSLOT <slot> (IMPORTING <node-id>|MIGRATING <node-id>|STABLE|NODE <node-id>)",
      "    Set slot state.",
      "REPLICAS <node-id>",
      "    Return <node-id> replicas.",
      "SAVECONFIG",
      "    Force saving cluster configuration on disk.",
      "SLOTS",
      "    Return information about slots range mappings. Each range is made of:",
      "    start, end, master and replicas IP addresses, ports and ids",
      "SHARDS",
      "    Return information about slot range mappings and the nodes associated with them.",
      "LINKS",
      "    Return information about all network links between this node and its peers.",
      "    Output format is an array where each array element is a map containing attributes of a link",
  });
  if (refused_as_disabled(context, view_for(context))) return;
  answer_help(context, "CLUSTER", kLines);
}

}  // namespace redraft::replica::local
