// The check of what a cluster's clients would lose with several shards.

#include <fmt/core.h>

#include <algorithm>
#include <future>

#include "base/plain_text.h"
#include "server/admin/handlers.h"
#include "server/admin/shards.h"
#include "server/client/wait.h"
#include "server/commands/feature_level.h"
#include "server/http/units.h"
#include "server/tools/cluster/traffic.h"

namespace redraft::admin {
namespace {

using CheckClock = std::chrono::steady_clock;

struct ShardingCheck {
  std::uint64_t commands = 0;
  std::uint64_t cross_slot_commands = 0;
  std::map<std::string, tools::ShardingObstacle> obstacles;  // by `what`
  std::vector<std::string> unchecked_nodes;                  // they have no traffic of their own, but have settings

  void add(const tools::ShardingObstacle& obstacle) {
    const auto [known, is_new] = obstacles.try_emplace(obstacle.what, obstacle);
    if (!is_new) known->second.count += obstacle.count;
  }
};

// Reads MONITOR until the deadline or an interruption. The reply to CLIENT ID marks the end of the lines so far, and
// shows that an idle connection still works.
Result<tools::TrafficAnalysis> watch_traffic(Client client, CheckClock::time_point deadline) {
  tools::TrafficAnalysis analysis;
  for (bool is_last = false; !is_last;) {
    is_last = !client::pause_briefly() || CheckClock::now() >= deadline;
    Result<resp::Reply> line = client.call({"CLIENT", "ID"});
    for (; line && line->type == resp::Reply::Type::kSimple; line = client.receive()) analysis.add_line(line->text);
    if (!line) return line.error();
  }
  return analysis;
}

Status check_node_settings(const Shard& shard, const Node& node, ShardingCheck& check) {
  Result<Client> client = Client::open(node.endpoint);
  for (const auto& [name, refused] : {std::pair("cluster-enabled", "no"), std::pair("cluster-follower-slots", "yes")}) {
    const Result<std::string> value = client ? client->setting(name) : client.error();
    if (!value) return value.error();
    if (*value != refused) continue;
    check.add({fmt::format("The configuration of {} has {} {}.", shard.name_of(node), name, refused),
               "Remove that directive. Clients without cluster support can use the proxy port."});
  }
  if (std::ranges::any_of(node.info.fields(),
                          [](const auto& one) { return one.name.starts_with("cmdstat_sentinel"); })) {
    check.add({"Clients have used SENTINEL commands, which know only one shard.", "Connect them to the proxy port."});
  }
  return Done{};
}

void check_shard_state(const Cluster& cluster, ShardingCheck& check) {
  const http::Info& view = cluster.view();
  if (view.text("role") == "master" && !view.text("master_host").empty()) {
    check.add({"The cluster replicates a Redis with REPLICAOF.", "Finish that migration first."});
  }
}

// Reports the sampled keys whose values are too large to be fetched by another shard.
Status check_value_sizes(const Cluster& cluster, const std::set<tools::TrafficAnalysis::DatabaseKey>& keys,
                         ShardingCheck& check) {
  constexpr std::size_t kKeysPerPipeline = 100;
  Result<Client> client = Client::open(cluster.endpoint());
  const Result<std::string> setting = client ? client->setting("cross-shard-max-bytes") : client.error();
  if (!setting) return setting.error();
  const double limit = setting->empty() ? 8 << 20 : http::to_number(*setting);
  for (auto next = keys.begin(); next != keys.end();) {
    std::vector<Request> requests;
    for (; next != keys.end() && requests.size() < 2 * kKeysPerPipeline; ++next) {
      requests.push_back({"SELECT", next->first});
      requests.push_back({"MEMORY", "USAGE", next->second});
    }
    const Result<std::vector<resp::Reply>> replies = client->call_all(requests);
    if (!replies) return replies.error();
    for (std::size_t i = 0; i < replies->size(); ++i) {
      const Result<resp::Reply> reply = client::checked((*replies)[i]);
      if (!reply && reply.error().code != ErrorCode::kRedirected) return reply.error();
      if (!reply || static_cast<double>(reply->integer) <= limit) continue;
      check.add({"Commands across slots use values that are larger than cross-shard-max-bytes.",
                 "Give the keys of such a command a common hash tag, or raise cross-shard-max-bytes.", 1,
                 plain_text(requests[i].back())});
    }
  }
  return Done{};
}

// Watches all nodes, because followers serve reads too.
Result<std::vector<std::future<Result<tools::TrafficAnalysis>>>> start_watching(const std::vector<Shard>& shards,
                                                                                std::chrono::seconds duration,
                                                                                ShardingCheck& check) {
  std::vector<Client> monitors;
  for (const Shard& shard : shards) {
    if (!shard.has_leader() || !shard.cluster->leader()->answered()) {
      return refusal("The check needs to query the leader of every shard. See redraft-admin status");
    }
    check_shard_state(*shard.cluster, check);
    for (const Node& node : shard.cluster->nodes()) {
      if (node.member.up && !node.answered() && !node.is_behind_proxy) {
        return refusal(fmt::format("Cannot watch {}: {}", shard.name_of(node), node.error));
      }
      if (!node.answered()) {
        check.unchecked_nodes.push_back(shard.name_of(node));
        continue;
      }
      const Status checked = check_node_settings(shard, node, check);
      Result<Client> client = checked ? Client::open(node.endpoint) : checked.error();
      if (const Result<resp::Reply> reply = client ? client->call({"MONITOR"}) : client.error(); !reply) {
        return refusal(fmt::format("Cannot watch {}: {}", shard.name_of(node), reply.error().message));
      }
      client->set_timeout(node.endpoint.change_timeout);
      monitors.push_back(std::move(*client));
    }
  }
  std::vector<std::future<Result<tools::TrafficAnalysis>>> watching;
  watching.reserve(monitors.size());
  for (Client& client : monitors) {
    watching.push_back(std::async(std::launch::async, watch_traffic, std::move(client), CheckClock::now() + duration));
  }
  return watching;
}

void print_check(const ShardingCheck& check, Console& console) {
  Json& json = console.json();
  json.name("commands").number(check.commands).name("cross_slot_commands").number(check.cross_slot_commands);
  console.print(fmt::format("Watched {}. {} of them had keys in several slots: those stay atomic, but become slower.\n",
                            http::count_text(static_cast<double>(check.commands), "data command", "data commands"),
                            check.cross_slot_commands));
  json.name("obstacles").begin_array();
  for (const auto& [what, obstacle] : check.obstacles) {
    const std::string seen = obstacle.count == 0 ? "" : fmt::format(" Count: {}.", obstacle.count);
    console.print(fmt::format("{}{}{}\n  {}\n", what, seen,
                              obstacle.example.empty() ? "" : " Example: " + obstacle.example, obstacle.advice));
    json.begin_object().name("what").text(what).name("advice").text(obstacle.advice);
    json.name("count").number(obstacle.count).name("example").text(obstacle.example).end_object();
  }
  json.end_array().name("unchecked_nodes").begin_array();
  for (const std::string& node : check.unchecked_nodes) {
    console.print(fmt::format("The configuration of {} was not checked, because that node cannot be queried.", node));
    json.text(node);
  }
  json.end_array();
  if (check.obstacles.empty()) {
    console.print(check.commands == 0 ? "There was no traffic to check." : "This traffic works with several shards.");
  }
  console.print("With several shards, clients without cluster support must use the proxy port.");
  if (!check.obstacles.empty()) console.set_exit_status(1);
}

}  // namespace

Status check_sharding(const Arguments& arguments, Console& console) {
  const Result<std::vector<Shard>> shards = open_shards(arguments);
  if (!shards) return shards.error();
  const std::chrono::seconds duration(arguments.number("--seconds", 60));
  ShardingCheck check;
  client::defer_interruptions();
  auto watching = start_watching(*shards, duration, check);
  if (!watching) return watching.error();
  console.note(
      fmt::format("Watching the commands of all nodes for {} s. Press Ctrl-C to finish earlier", duration.count()));
  std::set<tools::TrafficAnalysis::DatabaseKey> fetched_keys;
  for (auto& node : *watching) {
    Result<tools::TrafficAnalysis> analysis = node.get();
    if (!analysis) return refusal("The check has lost a node's MONITOR output: " + analysis.error().message);
    check.commands += analysis->commands;
    check.cross_slot_commands += analysis->cross_slot_commands;
    for (const auto& [what, obstacle] : analysis->obstacles) check.add(obstacle);
    fetched_keys.merge(analysis->fetched_keys);
  }
  for (const Shard& shard : *shards) {
    if (const Status checked = check_value_sizes(*shard.cluster, fetched_keys, check); !checked) {
      return refusal("Cannot check the sizes of values: " + checked.error().message);
    }
  }
  print_check(check, console);
  return Done{};
}

}  // namespace redraft::admin
