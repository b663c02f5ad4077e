#include <fmt/core.h>

#include <algorithm>
#include <sstream>
#include <tuple>

#include "server/admin/handlers.h"
#include "server/admin/proxies.h"
#include "server/admin/shards.h"
#include "server/http/units.h"
#include "server/replica/version.h"

namespace redraft::admin {
namespace {

// Orders releases such as "0.10.2" by their numbers.
std::vector<double> version_numbers(const std::string& version) {
  std::vector<double> numbers;
  std::istringstream parts(version);
  for (std::string part; std::getline(parts, part, '.');) numbers.push_back(http::to_number(part));
  return numbers;
}

struct UpgradeState {
  struct Member {
    const Shard* shard = nullptr;
    const Node* node = nullptr;
    bool is_old = false;
    int level_max = 0;  // the directive feature-level-max
  };
  std::vector<Member> members;
  int cluster_level = 0;       // the lowest of any shard
  int newest_level = 1;        // of any member
  std::string obstacle;        // why the level cannot be raised yet
  std::string newest_version;  // of any member

  static Result<UpgradeState> of(const std::vector<Shard>& shards);
};

Result<UpgradeState> UpgradeState::of(const std::vector<Shard>& shards) {
  UpgradeState state;
  for (const Shard& shard : shards) {
    for (const Node& node : shard.nodes()) state.members.push_back({&shard, &node});
    if (shard.cluster) {
      const int level = std::max(1, static_cast<int>(shard.cluster->view().number("raft_cluster_level")));
      state.cluster_level = state.cluster_level == 0 ? level : std::min(level, state.cluster_level);
      if (!shard.has_leader()) state.obstacle += fmt::format("No node{} leads. ", shard.suffix());
    } else {
      state.obstacle += fmt::format("No node of shard {} answers. ", shard.summary.id);
    }
  }
  if (state.members.empty()) return refusal("The node has not joined a cluster yet");
  const auto age = [](const Member& one) {
    return std::tuple(one.node->level(), version_numbers(one.node->version()));
  };
  const Member& newest = *std::ranges::max_element(state.members, {}, age);
  state.newest_level = newest.node->level();
  state.newest_version = newest.node->version();
  for (Member& member : state.members) {
    const Node& node = *member.node;
    const std::string id = node.member.id + member.shard->suffix();
    member.is_old = node.level() != 0 && age(member) < age(newest);
    if (member.is_old) {
      state.obstacle += fmt::format("Node {} is old: upgrade it to {}. ", id, newest.node->version());
    } else if (!node.answered()) {
      state.obstacle += fmt::format("Node {} cannot be queried: {}. ", id, node.error);
    }
    if (!node.answered()) continue;
    Result<Client> client = Client::open(node.endpoint);
    const Result<std::string> held = client ? client->setting("feature-level-max") : client.error();
    if (!held) return refusal(fmt::format("Cannot read the settings of node {}: {}", id, held.error().message));
    member.level_max = static_cast<int>(http::to_number(*held));
  }
  if (!state.obstacle.empty()) state.obstacle.pop_back();
  return state;
}

}  // namespace

Status show_upgrade(const Arguments& arguments, Console& console) {
  const Result<std::vector<Shard>> shards = open_shards(arguments);
  const Status known = shards ? check_knows_cluster(*shards) : shards.error();
  const Result<UpgradeState> state = known ? UpgradeState::of(*shards) : known.error();
  if (!state) return state.error();
  tools::Table table{{"ID", "ADDRESS", "VERSION", "COMMIT", "LEVEL", "HELD AT", "OLD"}};
  if (is_sharded(*shards)) table.front().insert(table.front().begin(), "SHARD");
  Json& json = console.json();
  json.name("cluster_level").number(state->cluster_level).name("nodes").begin_array();
  for (const auto& [shard, node, is_old, level_max] : state->members) {
    const auto unless_zero = [](int number) { return number == 0 ? "" : std::to_string(number); };
    table.push_back({node->member.id, node->member.address, node->version(), node->commit(), unless_zero(node->level()),
                     unless_zero(level_max),
                     is_old               ? "yes"
                     : node->level() == 0 ? ""
                                          : "no"});
    json.begin_object();
    if (is_sharded(*shards)) {
      table.back().insert(table.back().begin(), std::to_string(shard->summary.id));
      json.name("shard").number(shard->summary.id);
    }
    json.name("id").number(static_cast<std::uint64_t>(http::to_number(node->member.id)));
    json.name("version").text(node->version()).name("commit").text(node->commit());
    json.name("level").number(node->level()).name("feature_level_max").number(level_max);
    json.name("old").boolean(is_old).end_object();
  }
  const bool is_uniform = state->obstacle.empty() && state->cluster_level >= state->newest_level;
  // Before the first node is upgraded, all nodes agree too.
  const bool is_complete =
      is_uniform && version_numbers(state->newest_version) >= version_numbers(std::string(replica::kRedraftVersion));
  json.end_array().name("complete").boolean(is_complete);
  const std::vector<http::Proxy> proxies = proxies_of(*shards);
  add_proxies_json(proxies, json);
  console.print(fmt::format(
      "{}\n\n{}The cluster is at feature level {}. {}", tools::format_table(table), proxy_table(proxies),
      state->cluster_level,
      is_complete  ? "The upgrade is complete."
      : is_uniform ? fmt::format("All nodes run {}, and none has been upgraded to {}, the release of this tool.",
                                 state->newest_version, replica::kRedraftVersion)
      : state->obstacle.empty() ? "redraft-admin upgrade finalize raises it."
                                : state->obstacle));
  const auto commit_of = [](const UpgradeState::Member& member) { return member.node->commit(); };
  if (is_complete &&
      std::ranges::adjacent_find(state->members, std::not_equal_to(), commit_of) != state->members.end()) {
    console.print("The nodes run different commits of that release.");
  }
  const auto old_proxies = std::ranges::count_if(proxies, [&state](const http::Proxy& proxy) {
    return !proxy.version().empty() && version_numbers(proxy.version()) < version_numbers(state->newest_version);
  });
  json.name("old_proxies").number(static_cast<std::uint64_t>(old_proxies));
  if (old_proxies > 0) {
    console.print(fmt::format("{} an older release. Upgrade each proxy before the next release.",
                              http::count_text(static_cast<double>(old_proxies), "proxy runs", "proxies run")));
  }
  for (const http::Problem& problem : http::diagnose_proxies(proxies)) {
    console.print(fmt::format("\n{}: {}\n  {}", problem.severity_name(), problem.what, problem.advice));
  }
  return Done{};
}

Status finalize_upgrade(const Arguments& arguments, Console& console) {
  Result<std::vector<Shard>> shards = open_shards(arguments);
  const Result<UpgradeState> state = shards ? UpgradeState::of(*shards) : shards.error();
  if (!state) return state.error();
  if (!state->obstacle.empty()) return refusal("Nothing was changed. " + state->obstacle);
  const int level = state->newest_level;
  if (state->cluster_level < level) {
    const std::string consequence =
        fmt::format("This raises the feature level from {} to {}. Older releases can then no longer run on this data.",
                    state->cluster_level, level);
    if (Status confirmed = console.confirm(consequence); !confirmed) return confirmed;
  }
  for (const auto& [shard, node, is_old, level_max] : state->members) {
    if (level_max == 0) continue;
    Result<Client> client = Client::open(node->endpoint);
    if (const Status lifted = client ? client->set("feature-level-max", "0") : client.error(); !lifted) {
      return refusal(
          fmt::format("Cannot lift feature-level-max on {}: {}", shard->name_of(*node), lifted.error().message));
    }
    console.note(fmt::format("Lifted feature-level-max on {}. Remove it from that node's configuration too",
                             shard->name_of(*node)));
  }
  for (Shard& shard : *shards) {
    const Status raised = shard.cluster->wait_until(
        fmt::format("the cluster is at feature level {}", level),
        [&](const http::Info& info) { return std::max(1.0, info.number("raft_cluster_level")) >= level; });
    if (!raised) return raised;
  }
  console.print(fmt::format("The cluster is at feature level {}.", level));
  console.json().name("cluster_level").number(level);
  return Done{};
}

}  // namespace redraft::admin
