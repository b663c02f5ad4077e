// The commands that change the members or the leader.

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <tuple>

#include "server/admin/handlers.h"
#include "server/admin/interruption.h"
#include "server/admin/shards.h"

namespace redraft::admin {
namespace {

using NodeIds = std::set<std::string>;

Result<Cluster> open_with_leader(const Arguments& arguments) {
  Result<Cluster> cluster = open_chosen_shard(arguments, arguments.list("NODE"));
  if (!cluster || cluster->leader() != nullptr) return cluster;
  return refusal("Nothing was changed, because the cluster has no leader. See redraft-admin status");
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
  return own_report != nullptr ? own_report->part_number("leader_priority") : node.member.figure("leader_priority");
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
                             !node.member.up   ? "is down"
                             : node.answered() ? "is not healthy"
                                               : "cannot be queried: " + node.error);
    }
  }
  if (2 * healthy > voters.size()) return Done{};
  return refusal(fmt::format("Nothing was changed. {} would lose quorum: {} of {} voters would be available.{}", step,
                             healthy, voters.size(), reasons));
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

// A leader abandons a transfer that takes too long, so the request is repeated.
Status transfer_to(Cluster& cluster, const Node& chosen) {
  const Node target = chosen;
  if (const Status requested = request_transfer(cluster, target); !requested) {
    return refusal(fmt::format("Cannot transfer leadership to {}: {}", target.name(), requested.error().message));
  }
  constexpr std::chrono::seconds kRepeatAfter{2};
  auto requested_at = std::chrono::steady_clock::now();
  return cluster.wait_until(target.name() + " leads", [&](const http::Info& info) {
    if (info.text("raft_leader_id") == target.member.id) return true;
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
  return transfer_to(cluster, **successor);
}

Status print_members(Cluster& cluster, Console& console) {
  const Result<http::Info> info = cluster.info();
  if (!info) return info.error();
  Table table{{"ID", "ADDRESS", "ROLE", "VOTES"}};
  Json& json = console.json();
  json.name("leader").number(static_cast<std::uint64_t>(info->number("raft_leader_id"))).name("members").begin_array();
  for (const http::Member& member : http::members_of(*info)) {
    table.push_back({member.id, member.address, std::string(member.role()), member.votes ? "yes" : "no"});
    json.begin_object().name("id").number(static_cast<std::uint64_t>(http::to_number(member.id)));
    json.name("address").text(member.address).name("role").text(member.role());
    json.name("voter").boolean(member.votes).end_object();
  }
  json.end_array();
  console.print(format_table(table));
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
  Status done = forces ? Done{} : check_quorum(*cluster, voters, {}, "The change");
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
  const auto deadline = std::chrono::steady_clock::now() + cluster.endpoint().change_timeout;
  for (;;) {
    const NodeIds voters = voters_of(cluster);
    if (Status possible = check_quorum(cluster, voters, {id}, fmt::format("Stopping node {}", id)); !possible)
      return possible;
    const auto caught_up = std::ranges::count_if(cluster.nodes(), [&](const Node& node) {
      const double applied = cluster.view().number("raft_commit_index") - cluster.lag_of(node);
      return node.member.id != id && node.member.votes && node.is_healthy() && applied >= committed;
    });
    if (2 * static_cast<std::size_t>(caught_up) > voters.size()) return Done{};
    if (std::chrono::steady_clock::now() >= deadline)
      return refusal("Timed out waiting until the other voters have caught up");
    Status again = pause_briefly();
    if (again) again = cluster.survey();
    if (!again) return again;
  }
}

Status set_until_restart(const Node& node, std::string_view name, std::string_view value, Console& console) {
  if (!node.answered()) return refusal(fmt::format("Cannot change the {} of {}: {}", name, node.name(), node.error));
  Result<Client> client = Client::open(node.endpoint);
  Status done = client ? client->set(name, value) : client.error();
  if (done) console.note(fmt::format("The {} of {} is {} until it restarts", name, node.name(), value));
  return done;
}

}  // namespace

Status list_members(const Arguments& arguments, Console& console) {
  Result<Cluster> cluster = open_chosen_shard(arguments);
  if (cluster && cluster->nodes().empty()) return refusal("The node is not a member of a cluster yet");
  return cluster ? print_members(*cluster, console) : cluster.error();
}

Status add_member(const Arguments& arguments, Console& console) {
  const std::string text = arguments.text("ADDRESS");
  const std::size_t at = text.find('@');
  const Result<redis_link::ServerAddress> address = redis_link::ServerAddress::parse(text.substr(0, at));
  if (!address) return console.usage_error(address.error().message);
  Result<Cluster> cluster = open_with_leader(arguments);
  if (!cluster) return cluster.error();
  NodeIds known;
  for (const Node& node : cluster->nodes()) known.insert(node.member.id);
  Request request{"CLUSTER", "MEET", address->host, address->port};
  if (at != std::string::npos) request.push_back(text.substr(at + 1));
  if (const Result<resp::Reply> reply = cluster->call(request); !reply) return reply.error();
  // The node may advertise another address than the one at which it was reached.
  const Status added = cluster->wait_until(text + " has joined and votes", [&](const http::Info& info) {
    return std::ranges::any_of(http::members_of(info), [&](const http::Member& member) {
      return member.votes && member.up && (!known.contains(member.id) || member.address == address->text());
    });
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
  if (!target.member.leads) {
    if (!target.member.votes || !target.is_healthy()) {
      return refusal(fmt::format("Nothing was changed, because {} is not a healthy voter", target.name()));
    }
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
  const Result<const Node*> found = cluster ? cluster->find(arguments.text("NODE")) : cluster.error();
  if (!found) return found.error();
  const Node node = **found;
  const bool has_priority = node.member.up && priority_of(node) > 0;
  const bool may_volunteer = node.member.up && !node.is_behind_proxy && http::shards_of(cluster->view()).size() > 1;
  Status done = wait_for_quorum_without(*cluster, node.member.id);
  if (done && has_priority) done = set_until_restart(node, "leader-priority", "0", console);
  if (done && may_volunteer) done = set_until_restart(node, "leader-spread", "no", console);
  if (done) done = move_leadership_from(*cluster, {node.member.id}, console);
  if (!done) return done;
  console.print(
      fmt::format("Node {}{} can be stopped: it does not lead, and the other voters are a quorum. "
                  "Stop it before you drain another node.",
                  node.member.id, of_shard(*cluster)));
  console.json().name("drained").number(static_cast<std::uint64_t>(http::to_number(node.member.id)));
  return Done{};
}

}  // namespace redraft::admin
