// The commands that change the members or the leader.

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "server/admin/handlers.h"
#include "server/admin/shards.h"
#include "server/client/wait.h"
#include "server/commands/feature_level.h"
#include "server/tools/cluster/newcomer.h"

namespace redraft::admin {
namespace {

using NodeIds = std::set<std::string>;

Result<Cluster> open_with_leader(const Arguments& arguments) {
  Result<Cluster> cluster = open_chosen_shard(arguments, arguments.list("NODE"));
  if (!cluster || cluster->leader() != nullptr) return cluster;
  return refusal("Nothing was changed, because the cluster has no leader. See redraft-admin status");
}

Status nothing_changed(const Status& check) {
  return check ? check : refusal("Nothing was changed. " + check.error().message);
}

Result<NodeIds> find_all(const Cluster& cluster, const std::vector<std::string>& names) {
  NodeIds ids;
  for (const std::string& name : names) {
    const Result<const Node*> node = cluster.find(name);
    if (!node) return node.error();
    ids.insert((*node)->member.id);
  }
  return ids;
}

std::string names_of(const NodeIds& ids) {
  return fmt::format("node{} {}", ids.size() == 1 ? "" : "s", fmt::join(ids, ", "));
}

std::string of_shard(const Cluster& cluster) {
  const std::string_view shard = cluster.view().text("shard_id");
  return shard.empty() ? "" : fmt::format(" of shard {}", shard);
}

double priority_of(const Node& node) {
  const http::Info::Field* own_report = node.info.find("node" + node.member.id);
  return own_report != nullptr ? own_report->part_number("leader_priority") : node.member.leader_priority;
}

// Fails unless the healthy voters other than `absent` are a quorum of `voters`.
Status check_quorum(const Cluster& cluster, const NodeIds& voters, const NodeIds& absent, std::string_view step) {
  std::size_t healthy = 0;
  std::string reasons;
  for (const Node& node : cluster.nodes()) {
    if (!voters.contains(node.member.id) || absent.contains(node.member.id)) continue;
    if (node.is_healthy()) {
      ++healthy;
    } else {
      reasons += fmt::format(" Node {} {}.", node.member.id,
                             !node.member.up                           ? "is down"
                             : node.is_drained()                       ? "is drained: restart it first"
                             : node.answered() || node.is_behind_proxy ? "is not healthy"
                                                                       : "cannot be queried: " + node.error);
    }
  }
  if (2 * healthy > voters.size()) return Done{};
  return refusal(fmt::format("{} would lose quorum: {} of {} voters would be available.{}", step, healthy,
                             voters.size(), reasons));
}

NodeIds voters_of(const Cluster& cluster) {
  NodeIds voters;
  for (const Node& node : cluster.nodes()) {
    if (node.member.votes) voters.insert(node.member.id);
  }
  return voters;
}

// Returns the healthy follower outside `excluded` with the highest priority and the least lag.
Result<const Node*> best_successor(const Cluster& cluster, const NodeIds& excluded) {
  const Node* best = nullptr;
  const auto rank = [&](const Node& node) { return std::tuple(priority_of(node), -cluster.lag_of(node)); };
  for (const Node& node : cluster.nodes()) {
    if (node.member.leads || !node.member.votes || !node.is_healthy() || excluded.contains(node.member.id)) continue;
    if (best == nullptr || rank(node) > rank(*best)) best = &node;
  }
  if (best == nullptr) return refusal("No healthy follower can take over the leadership");
  return best;
}

// Only one of the two commands exists, depending on cluster-enabled.
Status request_transfer(const Cluster& cluster, const Node& target) {
  const bool asks_target = cluster.view().text("cluster_enabled") == "1";
  const std::size_t colon = target.member.address.rfind(':');
  Result<Client> client = Client::open(asks_target ? target.endpoint : cluster.endpoint());
  if (!client) return client.error();
  const Result<resp::Reply> reply =
      client->call(asks_target ? Request{"CLUSTER", "FAILOVER"}
                               : Request{"FAILOVER", "TO", target.member.address.substr(0, colon),
                                         target.member.address.substr(colon + 1)});
  if (!reply) return reply.error();
  return Done{};
}

// A leader abandons a transfer that takes too long, so the request is repeated. If `excluded` is not empty, any leader
// outside of it will do.
Status transfer_to(Cluster& cluster, const Node target, const NodeIds& excluded = {}) {
  if (const Status requested = request_transfer(cluster, target); !requested) {
    return refusal(fmt::format("Cannot transfer leadership to {}: {}", target.name(), requested.error().message));
  }
  constexpr std::chrono::seconds kRepeatAfter{2};
  auto requested_at = std::chrono::steady_clock::now();
  return cluster.wait_until(target.name() + " leads", [&](const http::Info& info) {
    const std::string leader(info.text("raft_leader_id"));
    if (leader == target.member.id || (!excluded.empty() && leader != "0" && !excluded.contains(leader))) return true;
    if (const auto now = std::chrono::steady_clock::now(); now > requested_at + kRepeatAfter) {
      requested_at = now;
      static_cast<void>(request_transfer(cluster, target));  // a failure ends in the timeout
    }
    return false;
  });
}

Status move_leadership_from(Cluster& cluster, const NodeIds& ids, Console& console) {
  if (cluster.leader() == nullptr || !ids.contains(cluster.leader()->member.id)) return Done{};
  const Result<const Node*> successor = best_successor(cluster, ids);
  if (!successor) return successor.error();
  console.note(fmt::format("Transferring leadership to {}", (*successor)->name()));
  return transfer_to(cluster, **successor, ids);
}

Status print_members(Cluster& cluster, Console& console) {
  const Result<http::Info> info = cluster.info();
  if (!info) return info.error();
  tools::Table table{{"ID", "ADDRESS", "ROLE", "VOTES"}};
  Json& json = console.json();
  json.name("leader").number(static_cast<std::uint64_t>(info->number("raft_leader_id"))).name("members").begin_array();
  for (const http::Member& member : http::members_of(*info)) {
    table.push_back({member.id, member.address, std::string(member.role()), member.votes ? "yes" : "no"});
    json.begin_object().name("id").number(static_cast<std::uint64_t>(http::to_number(member.id)));
    json.name("address").text(member.address).name("role").text(member.role());
    json.name("voter").boolean(member.votes).end_object();
  }
  json.end_array();
  console.print(tools::format_table(table));
  if (info->number("raft_leader_id") == 0) console.note("Warning: no leader is known, so this list may be outdated");
  return Done{};
}

enum class Change : std::uint8_t { kRemove, kPromote, kDemote };

bool is_in_effect(Change change, const NodeIds& ids, const http::Info& info) {
  return std::ranges::none_of(http::members_of(info), [&](const http::Member& member) {
    return ids.contains(member.id) && (change == Change::kRemove || member.votes != (change == Change::kPromote));
  });
}

Status change_members(Change change, const Arguments& arguments, Console& console) {
  Result<Cluster> cluster = open_with_leader(arguments);
  const Result<NodeIds> ids = cluster ? find_all(*cluster, arguments.list("NODE")) : cluster.error();
  if (!ids) return ids.error();
  NodeIds voters = voters_of(*cluster);
  for (const std::string& id : *ids) change == Change::kPromote ? void(voters.insert(id)) : void(voters.erase(id));
  if (voters.empty()) return refusal("Nothing was changed. The last voter cannot be removed or demoted");
  const bool forces = arguments.has("--force");
  Status done = forces ? Done{} : nothing_changed(check_quorum(*cluster, voters, {}, "The change"));
  if (done && change == Change::kRemove) {
    done = console.confirm(fmt::format("This removes {}{} for good, and leaves {} voters.", names_of(*ids),
                                       of_shard(*cluster), voters.size()));
  }
  if (done && change != Change::kPromote && !forces) done = move_leadership_from(*cluster, *ids, console);
  if (!done) return done;

  Request request{"CLUSTER", change == Change::kRemove ? "FORGET" : change == Change::kPromote ? "PROMOTE" : "DEMOTE"};
  for (const std::string& id : *ids) {
    if (!is_in_effect(change, {id}, cluster->view())) request.push_back(id);
  }
  const bool is_needed = request.size() > 2;
  if (forces) request.emplace_back("FORCE");
  const Result<resp::Reply> reply = is_needed ? cluster->call(request) : resp::Reply();
  const Result<http::Info> after = cluster->info();
  if (!after) return after.error();
  // A repeated request is refused if the first one took effect after all.
  if (!reply && !is_in_effect(change, *ids, *after)) return reply.error();
  // Nodes show a change as soon as it is in their log.
  done = cluster->wait_until("the change is committed", [&](const http::Info& info) {
    return info.number("raft_leader_id") != 0 && is_in_effect(change, *ids, info) &&
           info.number("raft_commit_index") >= after->number("raft_last_index");
  });
  return done ? print_members(*cluster, console) : done;
}

// Waits until enough of the other voters have applied everything that is committed now.
Status wait_for_quorum_without(Cluster& cluster, const std::string& id) {
  const double committed = cluster.view().number("raft_commit_index");
  bool is_current = true;
  return client::Wait(cluster.endpoint().change_timeout).until([&]() -> Status {
    if (Status surveyed = std::exchange(is_current, false) ? Done{} : cluster.survey(); !surveyed) return surveyed;
    const NodeIds voters = voters_of(cluster);
    if (Status possible = check_quorum(cluster, voters, {id}, fmt::format("Stopping node {}", id)); !possible)
      return possible;
    const auto caught_up = std::ranges::count_if(cluster.nodes(), [&](const Node& node) {
      const double applied = cluster.view().number("raft_commit_index") - cluster.lag_of(node);
      return node.member.id != id && node.member.votes && node.is_healthy() && applied >= committed;
    });
    if (2 * static_cast<std::size_t>(caught_up) > voters.size()) return Done{};
    return client::not_yet("Timed out waiting until the other voters have caught up");
  });
}

// Fails if the leader would refuse writes without the node.
Status check_replicas_without(Cluster& cluster, const std::string& id) {
  if (cluster.view().find("min_slaves_good_slaves") == nullptr) return Done{};
  const auto others = std::ranges::count_if(
      cluster.nodes(), [&](const Node& node) { return node.member.id != id && node.is_healthy(); });
  const Result<resp::Reply> setting = cluster.call({"CONFIG", "GET", "min-replicas-to-write"});
  if (!setting) return setting.error();
  if (setting->elements.empty() || http::to_number(setting->elements.back().text) < static_cast<double>(others))
    return Done{};
  return refusal(fmt::format("Without node {}, writes would be refused: min-replicas-to-write is {}", id,
                             setting->elements.back().text));
}

Status wait_until_dispensable(Cluster& cluster, const std::string& id) {
  const Status quorum = wait_for_quorum_without(cluster, id);
  return quorum ? check_replicas_without(cluster, id) : quorum;
}

Status set_on(const Node& node, std::string_view name, std::string_view value) {
  Result<Client> client = node.answered() ? Client::open(node.endpoint) : refusal(node.error);
  const Status done = client ? client->set(name, value) : client.error();
  return done ? done : refusal(fmt::format("Cannot change the {} of {}: {}", name, node.name(), done.error().message));
}

Status set_until_restart(const Node& node, std::string_view name, std::string_view value, Console& console) {
  Status done = set_on(node, name, value);
  if (done) console.note(fmt::format("The {} of {} is {} until it restarts", name, node.name(), value));
  return done;
}

// Sets or removes the mark that keeps later commands from counting on the node.
Status mark_drained(Cluster& cluster, const Node& node, bool drained) {
  Request request{"CLUSTER", "DRAIN", node.member.id};
  if (!drained) request.emplace_back("ABORT");
  // A node that this program cannot reach is told by the leader.
  Result<Client> client = Client::open(node.answered() ? node.endpoint : cluster.endpoint());
  const Result<resp::Reply> reply = client ? client->call(request) : client.error();
  if (!reply) return refusal(fmt::format("Cannot mark {}: {}", node.name(), reply.error().message));
  if (!drained) return Done{};
  // The leader must know too, so that it chooses the node for no transfer.
  return cluster.wait_until(node.name() + " is drained", [&](const http::Info&) {
    const Result<http::Info> reports = cluster.info("nodes");
    const http::Info::Field* const report = reports ? reports->find("node" + node.member.id) : nullptr;
    return reports && (report == nullptr || report->part("drained") != "0");
  });
}

// Keeps the priorities and the spreading of leaders from bringing the leadership back.
Status withdraw(const Cluster& cluster, const Node& node, Console& console) {
  if (!node.member.up || !node.answered()) return Done{};
  const Status done = priority_of(node) > 0 ? set_until_restart(node, "leader-priority", "0", console) : Done{};
  const bool may_volunteer = !node.is_behind_proxy && http::shards_of(cluster.view()).size() > 1;
  return done && may_volunteer ? set_until_restart(node, "leader-spread", "no", console) : done;
}

// Checks again after the node is marked. Of two commands that run at once, at least one then sees the other's mark.
Status confirm_drain(Cluster& cluster, const std::string& id, Console& console) {
  Status done = cluster.survey();
  if (done) done = wait_until_dispensable(cluster, id);
  if (done) done = move_leadership_from(cluster, {id}, console);
  if (!done) return done;
  return cluster.wait_until("another node leads", [&](const http::Info& info) {
    return info.number("raft_leader_id") != 0 && info.text("raft_leader_id") != id;
  });
}

// The node may advertise another address than the one at which it was reached, and other nodes may join meanwhile.
bool has_joined(std::vector<http::Member> members, const NodeIds& known, const tools::Newcomer& newcomer) {
  const auto is_named = [&](const http::Member& member) {
    return member.address == newcomer.address.text() ||
           (member.address.starts_with(newcomer.address.host + ":") && member.peer_port == newcomer.peer_port);
  };
  const auto is_new = [&](const http::Member& member) { return !known.contains(member.id); };
  const auto works = [](const http::Member& member) { return member.votes && member.up; };
  if (std::ranges::any_of(members, [&](const http::Member& member) { return is_named(member) && works(member); }))
    return true;
  std::erase_if(members, std::not_fn(is_new));
  return !members.empty() && std::ranges::all_of(members, works);
}

// Fails unless the node waits to join or is a member already. CLUSTER MEET would join any other group as a shard.
Status check_new_member(const Cluster& cluster, Client& client, const std::string& address) {
  const Result<resp::Reply> reply = client.call({"INFO", "replication", "raft", "shards"});
  if (!reply) return reply.error();
  const http::Info info(reply->text);
  const bool is_foreign =
      info.text("raft_role").empty() || info.text("raft_role") == "removed" ||
      (info.number("raft_nodes") != 0 &&
       !cluster.identity()->contains(client::ClusterIdentity(info), client::ClusterIdentity::kSameGroup));
  if (!is_foreign || info.text("loading") == "1") return Done{};
  return refusal(
      fmt::format("The server at {} does not wait to join. Start it with an empty directory and --join wait", address));
}

}  // namespace

Status list_members(const Arguments& arguments, Console& console) {
  Result<Cluster> cluster = open_chosen_shard(arguments);
  if (cluster && cluster->nodes().empty()) return refusal("The node is not a member of a cluster yet");
  return cluster ? print_members(*cluster, console) : cluster.error();
}

Status add_member(const Arguments& arguments, Console& console) {
  Result<tools::Newcomer> newcomer = tools::Newcomer::parse(arguments.text("ADDRESS"));
  if (!newcomer) return console.usage_error(newcomer.error().message);
  const std::string address = newcomer->address.text();
  Result<Cluster> cluster = open_with_leader(arguments);
  if (!cluster) return cluster.error();
  // Only the members need to reach the new node, which may also still be starting.
  Result<Client> client = newcomer->connect(cluster->endpoint());
  if (const Status asked = client ? newcomer->ask_peer_port(*client) : client.error();
      !asked && newcomer->peer_port.empty()) {
    console.note(fmt::format("Warning: cannot ask {} for its peer port, so that is taken to be its port + 10000: {}",
                             address, asked.error().message));
  }
  if (client && client->info("raft")) {
    if (Status fit = nothing_changed(check_new_member(*cluster, *client, address)); !fit) return fit;
  }
  NodeIds known;
  for (const Node& node : cluster->nodes()) known.insert(node.member.id);
  if (const Result<resp::Reply> reply = cluster->call(newcomer->meet_request()); !reply) return reply.error();
  const Status added = cluster->wait_until(address + " has joined and votes", [&](const http::Info& info) {
    return has_joined(http::members_of(info), known, *newcomer);
  });
  return added ? print_members(*cluster, console) : added;
}

Status remove_members(const Arguments& arguments, Console& console) {
  return change_members(Change::kRemove, arguments, console);
}

Status promote_members(const Arguments& arguments, Console& console) {
  return change_members(Change::kPromote, arguments, console);
}

Status demote_members(const Arguments& arguments, Console& console) {
  return change_members(Change::kDemote, arguments, console);
}

Status transfer_leader(const Arguments& arguments, Console& console) {
  Result<Cluster> cluster = open_with_leader(arguments);
  if (!cluster) return cluster.error();
  const Result<const Node*> found =
      arguments.has("NODE") ? cluster->find(arguments.text("NODE")) : best_successor(*cluster, {});
  if (!found) return found.error();
  const Node& target = **found;
  const std::string id = target.member.id;
  if (!target.member.votes || !target.is_healthy()) {
    return refusal(fmt::format("Nothing was changed, because {} is {}", target.name(),
                               target.is_drained() ? "drained" : "not a healthy voter"));
  }
  if (!target.member.leads) {
    for (const Node& node : cluster->nodes()) {
      if (!node.member.votes || !node.member.up || priority_of(node) <= priority_of(target)) continue;
      return refusal(
          fmt::format("Nothing was changed: {0} has a higher leader-priority than {1}, and would take the "
                      "leadership back. Change the priorities, or drain {0}",
                      node.name(), target.name()));
    }
    if (Status transferred = transfer_to(*cluster, target); !transferred) return transferred;
  }
  console.print(fmt::format("Node {} is the leader.", id));
  console.json().name("leader").number(static_cast<std::uint64_t>(http::to_number(id)));
  return Done{};
}

Status drain_node(const Arguments& arguments, Console& console) {
  Result<Cluster> cluster = open_with_leader(arguments);
  Result<const Node*> found = cluster ? cluster->find(arguments.text("NODE")) : cluster.error();
  if (!found) return found.error();
  Node node = **found;
  const std::string id = node.member.id;
  Status done = nothing_changed(wait_until_dispensable(*cluster, id));
  if (done) done = withdraw(*cluster, node, console);
  if (done) done = move_leadership_from(*cluster, {id}, console);
  if (done) done = cluster->survey();
  found = done ? cluster->find(id) : done.error();
  if (!found) return found.error();
  node = **found;
  const bool marks = (node.answered() || node.member.up) && !node.is_drained();
  if (marks) done = mark_drained(*cluster, node, true);
  if (const Status confirmed = done ? confirm_drain(*cluster, id, console) : done; !confirmed) {
    const Status unmarked = marks ? mark_drained(*cluster, node, false) : Done{};
    return refusal(fmt::format("Do not stop node {}. {}{}", id, confirmed.error().message,
                               unmarked ? "" : " " + unmarked.error().message));
  }
  console.print(
      fmt::format("Node {}{} can be stopped: it does not lead, and the other voters are a quorum. "
                  "Restart it before you drain another node.",
                  id, of_shard(*cluster)));
  console.json().name("drained").number(static_cast<std::uint64_t>(http::to_number(node.member.id)));
  return Done{};
}

}  // namespace redraft::admin
