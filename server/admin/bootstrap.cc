// redraft-admin bootstrap

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "server/admin/full_group.h"
#include "server/admin/handlers.h"
#include "server/admin/named_nodes.h"
#include "server/http/shards.h"

namespace redraft::admin {
namespace {

using NodeAddresses = std::set<std::string>;  // for clients

// Adds the nodes of all shards that the group knows. Fails unless it has a leader that has applied its log.
Status add_known_nodes(NodeGroup& group, NodeAddresses& known) {
  const Result<Cluster> cluster = group.open();
  if (!cluster) return cluster.error();
  const http::Info& view = cluster->view();
  const double applied = view.number("raft_applied_index");
  if (cluster->leader() == nullptr || applied < view.number("raft_commit_index") || applied == 0) {
    return refusal(fmt::format("The group {} has no leader, so it cannot tell which shards exist", group.name()));
  }
  for (const Node& node : cluster->nodes()) known.insert(node.member.address);
  for (const http::Shard& shard : http::shards_of(view)) known.insert(shard.addresses.begin(), shard.addresses.end());
  return Done{};
}

// Returns the nodes of the running clusters among `groups`. One group of a cluster is enough to know them.
Result<NodeAddresses> nodes_of_running_clusters(std::vector<NodeGroup>& groups, Console& console) {
  NodeAddresses known;
  const Status asked = tools::wait_with_notes(groups.front().patience(), console, [&](client::Wait&) -> Status {
    std::string error;
    bool answered = false;
    for (NodeGroup& group : groups) {
      if (group.is_waiting()) continue;
      const Status added = add_known_nodes(group, known);
      answered = answered || added.ok();
      if (!added) error = added.error().message;
    }
    return answered || error.empty() ? Status(Done{}) : client::not_yet(error);
  });
  if (!asked) return asked.error();
  return known;
}

// The known addresses have the TLS ports if the tool uses TLS.
bool is_at_known_address(const NodeGroup& group, const NodeAddresses& known) {
  const std::string& asked_port = group.founder().endpoint().address.port;
  return std::ranges::any_of(group.members(), [&](const replica::MemberAddress& member) {
    return known.contains(fmt::format("{}:{}", member.host, member.port)) ||
           known.contains(fmt::format("{}:{}", member.host, asked_port));
  });
}

// Returns why a waiting group must not become an empty one, or an empty string.
std::string reason_to_keep_waiting(const NodeGroup& group, const std::vector<NodeGroup>& groups,
                                   const NodeAddresses& known, bool new_shards_only) {
  const auto continues_restore = [&](const NodeGroup& other) {
    return !other.is_waiting() && other.restore() && other.restore()->id == group.restore()->id;
  };
  if (group.restore() && std::ranges::any_of(groups, continues_restore)) {
    return "it is part of an interrupted restore. Run redraft-admin restore again";
  }
  if (is_at_known_address(group, known)) {
    return "a running cluster has a shard at its addresses. Run redraft-admin shard restore, or give the shard up with "
           "shard remove --force";
  }
  const bool any_runs = !std::ranges::all_of(groups, &NodeGroup::is_waiting);
  return new_shards_only && !any_runs ? "no group has a cluster to which it could be added" : "";
}

Status wait_until_shard_has_joined(NodeGroup& group, Console& console) {
  return tools::wait_with_notes(group.patience(), console, [&](client::Wait&) -> Status {
    const Result<Cluster> cluster = group.open();
    if (!cluster) return cluster.error();
    if (cluster->view().text("raft_shard_state") != "joining") return Done{};
    return client::not_yet(fmt::format(
        "The group {} has not joined the cluster of its meet directive. Its server log says why", group.name()));
  });
}

}  // namespace

Status bootstrap_groups(const Arguments& arguments, Console& console) {
  const bool new_shards_only = arguments.has("--new-shards");
  const Result<NamedNodes> named = NamedNodes::ask(arguments, console);
  Result<std::vector<NodeGroup>> groups = named ? named->groups({}, console) : named.error();
  if (!groups) return groups.error();
  const bool any_waits = std::ranges::any_of(*groups, &NodeGroup::is_waiting);
  const Result<NodeAddresses> known = any_waits ? nodes_of_running_clusters(*groups, console) : NodeAddresses();
  if (!known) return known.error();
  std::vector<NodeGroup*> chosen;
  std::vector<NodeGroup*> awaited;
  for (NodeGroup& group : *groups) {
    const std::string reason =
        group.is_waiting() ? reason_to_keep_waiting(group, *groups, *known, new_shards_only) : "";
    if (!reason.empty() && !new_shards_only) {
      return refusal(fmt::format("Nothing was changed. The group {} is not new: {}", group.name(), reason));
    }
    if (!reason.empty()) console.print(fmt::format("The group {} keeps waiting: {}", group.name(), reason));
    if (!group.is_waiting())
      console.print(fmt::format("The group {} does not wait, and is left as it is", group.name()));
    const bool is_chosen = group.is_waiting() && reason.empty();
    if (is_chosen) chosen.push_back(&group);
    if (is_chosen || !new_shards_only) awaited.push_back(&group);
  }
  for (NodeGroup* group : chosen) {
    if (Status waits = group->check_is_waiting(console); !waits) return waits;
  }
  for (NodeGroup* group : chosen) {
    if (Status asked = group->bootstrap(console); !asked) return asked;
  }
  for (NodeGroup* group : awaited) {
    Status complete = wait_until_full(*group, console);
    if (complete) complete = wait_until_shard_has_joined(*group, console);
    if (!complete) return complete;
  }
  console.json().name("bootstrapped").begin_array();
  for (const NodeGroup* group : chosen) {
    console.print(fmt::format("Bootstrapped the group {}", group->name()));
    console.json().text(group->name());
  }
  console.json().end_array();
  return Done{};
}

}  // namespace redraft::admin
