#include "server/admin/recover.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>

#include "server/admin/full_group.h"
#include "server/client/wait.h"
#include "server/tools/offline_tools.h"

namespace redraft::admin {
namespace {

// A running node, as CLUSTER RECOVER SHOW describes it.
struct Survivor {
  Endpoint endpoint;
  std::string group;
  std::int64_t last_term = 0;
  std::int64_t last_index = 0;
  std::optional<tools::FormerGroup> former;  // if this node's recovery has made its group
};

Result<Survivor> ask_survivor(Endpoint endpoint) {
  endpoint.login.cluster = nullptr;
  Result<Client> client = Client::open(endpoint);
  const Result<resp::Reply> reply = client ? client->call({"CLUSTER", "RECOVER", "SHOW"}) : client.error();
  if (client::failed_with(reply, ErrorCode::kUnknownCommand)) {
    return refusal("its release cannot be recovered while it runs. Stop it, and name its data directory");
  }
  if (!reply) return reply.error();
  const std::vector<resp::Reply>& facts = reply->elements;
  if (facts.size() != 4) return refusal("its reply has an unexpected form");
  return Survivor{endpoint, facts[0].text, facts[1].integer, facts[2].integer,
                  tools::FormerGroup::find(facts[3].text, facts[0].text)};
}

// Makes every survivor remember which of them is kept. Otherwise a second run of this command would take that node for
// lost while it restarts, and make another group. All runs ask in the same order, so one of them wins.
Status agree_on_survivor(std::vector<Survivor> survivors, const std::string& kept) {
  std::ranges::sort(survivors, {}, [](const Survivor& one) { return one.endpoint.address.text(); });
  for (const Survivor& survivor : survivors) {
    const std::string address = survivor.endpoint.address.text();
    Result<Client> client = Client::open(survivor.endpoint);
    const auto chosen = client ? client->call({"CLUSTER", "RECOVER", "CHOOSE", survivor.group, kept}) : client.error();
    if (!chosen)
      return refusal(fmt::format("Nothing was changed. The node at {}: {}", address, chosen.error().message));
    if (chosen->text == kept) continue;
    return refusal(
        fmt::format("Nothing was changed. An earlier run of this command has chosen the node at {}, which may be "
                    "restarting as the new group. Run the command there. If that node is lost too, restart {} first",
                    chosen->text, address));
  }
  return Done{};
}

// After KEEP, returns once the node has come back in its new group.
Status restart_survivor(const Survivor& survivor, const std::string& action) {
  const std::string address = survivor.endpoint.address.text();
  Result<Client> client = Client::open(survivor.endpoint);
  const auto reply = client ? client->call({"CLUSTER", "RECOVER", action, survivor.group}) : client.error();
  if (!reply && (!client || client->connected())) {
    return refusal(fmt::format("The node at {} was not changed: {}", address, reply.error().message));
  }
  if (action == "DISCARD") return Done{};
  client::Wait wait(survivor.endpoint.change_timeout);
  return wait.until([&]() -> Status {
    const Result<Survivor> now = ask_survivor(survivor.endpoint);
    if (now && now->former && now->former->id == survivor.group) return Done{};
    if (client::failed_with(now, ErrorCode::kLoading)) wait.progressed();
    return client::not_yet(
        fmt::format("The node at {} has not come back. It is the new group already, so do not recover another node. "
                    "See its log, and run this command again when it is up",
                    address));
  });
}

// Makes the other survivors of the former group new members, and waits for the rest.
Status complete_recovery(const Survivor& kept, bool is_confirmed, Console& console) {
  WaitingNode survivor(kept.endpoint, restored_login({}, kept.endpoint.login));
  if (Status asked = survivor.refresh(); !asked) return asked;
  const Result<Cluster> before = Cluster::open(survivor.endpoint());
  if (!before) return before.error();
  std::vector<Survivor> others;
  for (const std::string& member : kept.former->addresses) {
    Endpoint endpoint = kept.endpoint;
    if (const auto address = client::ServerAddress::parse(member.substr(0, member.find('@'))))
      endpoint.address = *address;
    const Result<Survivor> other = ask_survivor(endpoint);
    if (!other || other->group != kept.former->id) continue;
    console.print(
        fmt::format("The node at {} moves its data aside, and joins as a new member.", endpoint.address.text()));
    others.push_back(*other);
  }
  // The tool asks only once. During a second question, an emptied node could join the rest of the former group again.
  Status done =
      is_confirmed || others.empty() ? Done{} : console.confirm("Writes that only these nodes have are lost.");
  for (std::size_t i = 0; i < others.size() && done; ++i) done = restart_survivor(others[i], "DISCARD");
  if (!done) return done;
  console.json().name("survivor").text(kept.endpoint.address.text());
  // If new machines have filled the group, the emptied nodes join in addition to them.
  const std::size_t voters = std::max(kept.former->voters, before->voters_up() + others.size());
  NodeGroup group = NodeGroup::of_survivor(survivor, kept.former->addresses, voters);
  const Status full = wait_until_full(group, console);
  if (!full) return refusal(full.error().message + "\nRun this command again to keep waiting");
  return wait_until_healthy(group, 0, console);
}

// Returns the member that an earlier run of this command has recovered, in this group or from it.
std::optional<Survivor> find_recovered(const Cluster& group, const Survivor& asked) {
  for (const Node& node : group.nodes()) {
    const Result<Survivor> member = ask_survivor(node.endpoint);
    if (!member || !member->former) continue;
    if (member->former->id == asked.group || (member->group == asked.group && group.leader() != nullptr)) {
      return *member;
    }
  }
  return std::nullopt;
}

// Prints what each member has, and returns the survivors with the most recent log first.
Result<std::vector<Survivor>> compare_members(const Cluster& group, const Survivor& asked, Console& console) {
  std::vector<Survivor> survivors;
  std::size_t voters = 0;
  std::size_t able = 0;
  for (const Node& node : group.nodes()) {
    voters += node.member.votes ? 1 : 0;
    const Result<Survivor> member = ask_survivor(node.endpoint);
    const std::string name = fmt::format("{} ({})", node.name(), node.member.address);
    if (!member && (node.answered() || node.is_loading)) {
      return refusal(fmt::format("Nothing was changed. Cannot read the log of {}: {}", name, member.error().message));
    }
    if (!member || member->group != asked.group) {
      console.print(fmt::format("{}: lost ({})", name, member ? "it has no data of this group" : node.error));
      continue;
    }
    console.print(fmt::format("{}: last term {}, last index {}", name, member->last_term, member->last_index));
    able += node.member.votes && node.info.number("raft_repairing") == 0 ? 1 : 0;
    survivors.push_back(*member);
  }
  if (2 * able > voters) {
    return refusal(
        "Nothing was changed. A majority of the voters is running, and can elect a leader. Check the "
        "network between them, and see redraft-admin status");
  }
  if (survivors.empty()) return refusal("Nothing was changed. No member has data of this group");
  // The order of a Raft election. Among equal logs, the node of the command line is first.
  std::ranges::stable_sort(survivors, std::ranges::greater(), [&](const Survivor& one) {
    return std::tuple(one.last_term, one.last_index, one.endpoint.address.text() == asked.endpoint.address.text());
  });
  return survivors;
}

}  // namespace

Status recover_running_group(const Arguments& arguments, Console& console) {
  if (arguments.has("--detached")) return console.usage_error("--detached needs the directory of a stopped node");
  Result<Endpoint> named = endpoint_of_node(arguments);
  if (!named) return named.error();
  named->login.stays_at_node = true;
  const Result<Cluster> group = Cluster::open(*named);
  if (!group) return group.error();
  if (group->nodes().empty() || group->first_is_removed()) {
    return refusal("Nothing was changed. This node is not a member of a group: name a node that still has its data");
  }
  const Result<Survivor> asked = ask_survivor(group->endpoint());
  if (!asked) return refusal("Nothing was changed. Cannot query the node: " + asked.error().message);
  if (const std::optional<Survivor> recovered = find_recovered(*group, *asked)) {
    console.print(
        fmt::format("The group has been recovered already, from the node at {}.", recovered->endpoint.address.text()));
    return arguments.has("--dry-run") ? Status(Done{}) : complete_recovery(*recovered, false, console);
  }
  if (group->leader() != nullptr) {
    return refusal(
        fmt::format("Nothing was changed. The group has a leader, {}. If it has just lost its quorum, run "
                    "this command again in a few seconds",
                    group->leader()->name()));
  }
  const Result<std::vector<Survivor>> survivors = compare_members(*group, *asked, console);
  if (!survivors) return survivors.error();
  const Survivor& best = survivors->front();
  const std::string_view shard = group->view().text("shard_id");
  console.print(fmt::format(
      "The node at {} has the most recent log. It restarts as a new group{}, which the other nodes join with empty "
      "data directories.{}\nAcknowledged writes after index {} that only the lost nodes had are lost, and writes that "
      "were never acknowledged may appear.",
      best.endpoint.address.text(), shard.empty() ? "" : fmt::format(" that takes the place of shard {}", shard),
      survivors->size() > 1 ? " The other survivors move their data aside." : "", best.last_index));
  console.json().name("most_recent").text(best.endpoint.address.text());
  if (arguments.has("--dry-run")) {
    console.print("Nothing was changed.");
    return Done{};
  }
  Status done = console.confirm("If the lost nodes still have their data, start them instead: that loses nothing.");
  if (done) done = agree_on_survivor(*survivors, best.endpoint.address.text());
  if (done) done = restart_survivor(best, "KEEP");
  const Result<Survivor> kept = done ? ask_survivor(best.endpoint) : done.error();
  if (!kept) return kept.error();
  if (!kept->former) return refusal("The node has changed its group again. Run this command again");
  return complete_recovery(*kept, true, console);
}

}  // namespace redraft::admin
