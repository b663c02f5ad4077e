// The commands that list, add, remove and rebalance shards.

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <sstream>

#include "resp/number.h"
#include "server/admin/handlers.h"
#include "server/admin/rebalance.h"
#include "server/admin/shards.h"
#include "server/tools/cluster/newcomer.h"

namespace redraft::admin {
namespace {

void print_shards(const std::vector<Shard>& shards, Console& console) {
  console.print(is_sharded(shards) ? shard_table(shards) : "The cluster is not sharded.");
  add_shards_json(shards, console.json());
  for (const Shard& shard : shards) {
    if (!is_sharded(shards) || shard.has_leader()) continue;
    console.note(
        fmt::format("Warning: shard {} has no reachable leader, so its figures may be outdated", shard.summary.id));
  }
}

// Prints the shards as `contact` sees them now. The node of the command line may have left the cluster.
Status print_current_shards(const Cluster& contact, Console& console) {
  const Result<std::vector<Shard>> shards = open_shards(contact.endpoint());
  if (!shards) return shards.error();
  print_shards(*shards, console);
  return Done{};
}

// Returns a shard with a leader, preferably the home shard, but not shard `avoided`.
Result<Cluster*> choose_contact(std::vector<Shard>& shards, std::uint64_t avoided = 0) {
  Cluster* contact = nullptr;
  for (Shard& shard : shards) {
    const bool qualifies = shard.has_leader() && (avoided == 0 || shard.summary.id != avoided);
    if (qualifies && (contact == nullptr || shard.summary.home)) contact = &*shard.cluster;
  }
  if (contact == nullptr)
    return refusal("Nothing was changed, because no shard can take the command. See redraft-admin status");
  return contact;
}

Result<Weights> parse_weights(const std::string& text) {
  Weights weights;
  std::istringstream pairs(text);
  for (std::string pair; std::getline(pairs, pair, ',');) {
    const std::size_t sign = pair.find('=');
    const auto shard = resp::parse_uint64(pair.substr(0, sign));
    const auto weight = sign == std::string::npos ? std::nullopt : resp::parse_uint64(pair.substr(sign + 1));
    if (!shard || !weight || !weights.emplace(*shard, *weight).second) {
      return refusal(fmt::format("'{}' is not SHARD=WEIGHT with whole numbers, or repeats a shard", pair));
    }
  }
  return weights;
}

// Returns the node's id in CLUSTER NODES. Fails unless its group is already a shard of this cluster or has no slots:
// CLUSTER MEET could otherwise make this cluster join the other one, and replace its users and settings.
Result<std::string> check_new_shard(tools::Newcomer& newcomer, const Endpoint& cluster,
                                    const std::vector<Shard>& shards) {
  Result<Client> client = newcomer.connect(cluster);
  const Status asked = client ? newcomer.ask_peer_port(*client) : client.error();
  const auto replies =
      asked ? client->call_all({{"CLUSTER", "MYID"}, {"CLUSTER", "INFO"}, {"INFO", "raft", "shards"}}) : asked.error();
  const std::string address = newcomer.address.text();
  if (!replies) return refusal(fmt::format("Cannot query {}: {}", address, replies.error().message));
  const std::string& name = replies->front().text;
  const auto has_node = [&](const Shard& shard) { return std::ranges::count(shard.summary.names, name) != 0; };
  if (std::ranges::any_of(shards, has_node)) return name;
  const http::Info info(replies->back().text);
  if (http::Info((*replies)[1].text).text("cluster_slots_assigned") != "0" || info.text("raft_role").empty() ||
      info.text("raft_role") == "joining" || http::shards_of(info).size() > 1) {
    return refusal(
        fmt::format("Nothing was changed. The node at {} must belong to a new group that was started with "
                    "initial-slots none, and must have elected a leader",
                    address));
  }
  return name;
}

Status forget_shard(Cluster& contact, const http::Shard& shard, bool forces) {
  Request request{"CLUSTER", "FORGET"};
  request.insert(request.end(), shard.names.begin(), shard.names.end());
  if (forces) request.emplace_back("FORCE");
  if (const Result<resp::Reply> reply = contact.call(request); !reply) return reply.error();
  const auto has_left = [&](const http::Info& map) {
    return std::ranges::count(http::shards_of(map), shard.id, &http::Shard::id) == 0;
  };
  return contact.wait_until(fmt::format("shard {} has left", shard.id), has_left, "shards");
}

}  // namespace

Status list_shards(const Arguments& arguments, Console& console) {
  const Result<std::vector<Shard>> shards = open_shards(arguments);
  if (!shards) return shards.error();
  if (Status known = check_knows_cluster(*shards); !known) return known;
  print_shards(*shards, console);
  return Done{};
}

Status add_shard(const Arguments& arguments, Console& console) {
  const std::string text = arguments.text("ADDRESS");
  Result<tools::Newcomer> newcomer = tools::Newcomer::parse(text);
  if (!newcomer) return console.usage_error(newcomer.error().message);
  Result<std::vector<Shard>> shards = open_shards(arguments);
  const Result<Cluster*> contact = shards ? choose_contact(*shards) : shards.error();
  if (!contact) return contact.error();
  const Result<std::string> name = check_new_shard(*newcomer, (*contact)->endpoint(), *shards);
  if (!name) return name.error();
  if (!is_sharded(*shards)) {
    const Status confirmed = console.confirm(
        "This makes the cluster a sharded one, which releases without shards cannot open. redraft-admin shard check "
        "reports the commands that would stop working.");
    if (!confirmed) return confirmed;
  }
  if (const Result<resp::Reply> reply = (*contact)->call(newcomer->meet_request()); !reply) return reply.error();
  const auto is_listed = [&](const http::Info& map) {
    return std::ranges::any_of(http::shards_of(map),
                               [&](const http::Shard& one) { return std::ranges::count(one.names, *name) != 0; });
  };
  // The next command may ask any shard.
  for (Shard& shard : *shards) {
    if (!shard.has_leader()) continue;
    const Status joined = shard.cluster->wait_until(text + " is in the map" + shard.suffix(), is_listed, "shards");
    if (!joined) return joined;
  }
  console.note("redraft-admin shard rebalance moves slots to the new shard");
  return print_current_shards(**contact, console);
}

Status rebalance_shards(const Arguments& arguments, Console& console) {
  const Result<Weights> weights = parse_weights(arguments.text("--weight"));
  if (!weights) return console.usage_error(weights.error().message);
  Result<std::vector<Shard>> shards = open_shards(arguments);
  if (shards && !is_sharded(*shards)) return refusal("The cluster is not sharded. See redraft-admin shard add --help");
  const Result<Cluster*> contact = shards ? choose_contact(*shards) : shards.error();
  if (!contact) return contact.error();
  for (const auto& [id, weight] : *weights) {
    if (const auto found = find_shard(summaries_of(*shards), std::to_string(id)); !found) return found.error();
  }
  const Result<std::uint64_t> assigned = assign_free_slots(*shards, **contact, *weights, console);
  const Result<std::uint64_t> moved = assigned ? rebalance_slots(*shards, **contact, *weights, console) : assigned;
  if (!moved) return moved.error();
  console.json().name("assigned_slots").number(*assigned);
  console.json().name("moved_slots").number(*moved);
  return print_current_shards(**contact, console);
}

Status remove_shard(const Arguments& arguments, Console& console) {
  Result<std::vector<Shard>> shards = open_shards(arguments);
  const Result<http::Shard> leaving =
      shards ? find_shard(summaries_of(*shards), arguments.text("SHARD")) : shards.error();
  if (!leaving) return leaving.error();
  if (shards->size() == 1) return refusal("Nothing was changed. The last shard cannot be removed");
  const bool forces = arguments.has("--force");
  if (forces != leaving->is_silent()) {
    return refusal(fmt::format("Nothing was changed. Shard {} {}", leaving->id,
                               forces ? "has a leader, so remove it without --force"
                                      : "has no leader. Start its nodes, or use --force if it is lost for good"));
  }
  const Result<Cluster*> contact = choose_contact(*shards, leaving->id);
  if (!contact) return contact.error();
  Status done = console.confirm(
      forces ? fmt::format("This gives up shard {} and all keys in its {:.0f} slots for good.", leaving->id,
                           leaving->slots)
             : fmt::format("This moves the {:.0f} slots of shard {} to the other shards, and removes it.",
                           leaving->slots, leaving->id));
  const bool may_get_slots = (*contact)->view().number("shard_slots_moving") > 0;
  if (done && !forces && (leaving->slots > 0 || may_get_slots)) {
    const Result<std::uint64_t> moved = rebalance_slots(*shards, **contact, {{leaving->id, 0}}, console);
    if (!moved) return moved.error();
  }
  if (done) done = forget_shard(**contact, *leaving, forces);
  if (!done) return done;
  console.note(fmt::format("Shard {} has left the cluster. Stop its nodes: {}", leaving->id,
                           fmt::join(leaving->addresses, ", ")));
  if (forces && leaving->slots > 0) {
    console.note(
        "Its slots are unassigned. redraft-admin shard restore brings them back with the keys of a backup, "
        "and redraft-admin shard rebalance assigns them without keys");
  }
  return print_current_shards(**contact, console);
}

}  // namespace redraft::admin
