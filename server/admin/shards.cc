#include "server/admin/shards.h"

#include <fmt/core.h>

#include <algorithm>
#include <future>
#include <limits>
#include <sstream>

#include "server/client/topology.h"
#include "server/http/units.h"
#include "server/tools/backup/backup_manifest.h"

namespace redraft::admin {
namespace {

// Tries the members in turn, and prefers one that knows a leader.
Result<Cluster> open_listed_shard(const http::Shard& shard, Endpoint endpoint,
                                  std::shared_ptr<const client::ClusterIdentity> identity) {
  endpoint.login.cluster = std::move(identity);
  endpoint.login.shard = shard.id;
  Result<Cluster> best = refusal("no member is known");
  for (const std::string& text : shard.addresses) {
    const Result<client::ServerAddress> address = client::ServerAddress::parse(text);
    if (address) endpoint.address = *address;
    Result<Cluster> cluster = address ? Cluster::open(endpoint) : address.error();
    if (!best || cluster) best = std::move(cluster);
    if (best && best->leader() != nullptr) break;
  }
  return best;
}

// Replaces the figures that came from another shard by the shard's own, which are current.
void refresh_summary(Shard& shard) {
  if (shard.cluster) {
    for (http::Shard& listed : http::shards_of(shard.cluster->view())) {
      if (listed.own) shard.summary = std::move(listed);
    }
  } else {
    shard.summary.nodes_up = 0;
  }
  if (!shard.has_leader()) shard.summary.report_age_s = std::numeric_limits<double>::infinity();
}

// Release 0.4.0 has used CLUSTER NODES, so an operator's ACL user may have only that permission.
Result<std::vector<client::ShardRoute>> ask_for_routes(Cluster& contact) {
  constexpr int kFieldsBeforeSlots = 8;
  Result<resp::Reply> reply = contact.call({"CLUSTER", "SHARDS"});
  if (reply) return client::routes_of(*reply, contact.endpoint());
  if (reply.error().code == ErrorCode::kDenied) reply = contact.call({"CLUSTER", "NODES"});
  if (!reply) return reply.error();
  std::vector<client::ShardRoute> routes;
  std::istringstream lines(reply->text);
  for (std::string line; std::getline(lines, line);) {
    client::ShardRoute& route = routes.emplace_back();
    std::istringstream words(line);
    int field = 0;
    for (std::string word; words >> word; ++field) {
      if (field == 0) route.names.push_back(word);
      const auto slots = tools::parse_slot_ranges(word.contains('-') ? word : word + "-" + word);
      if (slots && field >= kFieldsBeforeSlots) route.slots.add(*slots);
    }
  }
  return routes;
}

}  // namespace

Result<std::vector<Shard>> open_shards(const Arguments& arguments) {
  const Result<Endpoint> endpoint = endpoint_of_node(arguments);
  if (!endpoint) return endpoint.error();
  return open_shards(*endpoint);
}

Result<std::vector<Shard>> open_shards(const Endpoint& endpoint) {
  Result<Cluster> first = Cluster::open(endpoint);
  if (!first) return first.error();
  std::vector<http::Shard> listed = http::shards_of(first->view());
  if (listed.empty()) listed.push_back({.own = true});
  std::vector<std::future<Result<Cluster>>> opened;
  opened.reserve(listed.size());
  for (const http::Shard& one : listed) {
    opened.push_back(one.own ? std::async(std::launch::deferred, [&first] { return std::move(first); })
                             : std::async(std::launch::async, open_listed_shard, one, endpoint, first->identity()));
  }
  std::vector<Shard> shards;
  for (const http::Shard& one : listed) {
    shards.push_back({one, opened[shards.size()].get()});
    refresh_summary(shards.back());
    // While slots move, only the counts from one node's map add up.
    shards.back().summary.slots = one.slots;
  }
  return shards;
}

Result<std::map<std::uint64_t, store::SlotSet>> slots_by_shard(Cluster& contact, const std::vector<Shard>& shards) {
  const Result<std::vector<client::ShardRoute>> routes = ask_for_routes(contact);
  if (!routes) return routes.error();
  std::map<std::uint64_t, store::SlotSet> owned;
  owned[0].add({0, store::kSlotCount - 1});
  for (const Shard& shard : shards) owned.try_emplace(shard.summary.id);
  for (const client::ShardRoute& route : *routes) {
    if (route.slots.empty()) continue;
    const auto shard = std::ranges::find_if(shards, [&](const Shard& one) {
      return std::ranges::find_first_of(one.summary.names, route.names) != one.summary.names.end();
    });
    if (shard == shards.end()) return refusal("The shards have just changed. Run the command again");
    owned[shard->summary.id].add(route.slots);
    owned[0].remove(route.slots);
  }
  return owned;
}

Status check_knows_cluster(const std::vector<Shard>& shards) {
  if (shards.size() > 1 || !shards.front().cluster->is_outside()) return Done{};
  return refusal(
      fmt::format("The shard of this node is not part of its cluster (state: {}), and does not know the other shards. "
                  "See redraft-admin status",
                  shards.front().cluster->view().text("raft_shard_state")));
}

Result<http::Shard> find_shard(const std::vector<http::Shard>& shards, std::string_view id) {
  if (shards.empty()) return refusal("The cluster is not sharded");
  std::string known;
  for (const http::Shard& shard : shards) {
    if (std::to_string(shard.id) == id) return shard;
    known += fmt::format("{}{}", known.empty() ? "" : ", ", shard.id);
  }
  return refusal(fmt::format("'{}' is not a shard. The shards are: {}", id, known));
}

Result<Cluster> open_chosen_shard(const Arguments& arguments, const std::vector<std::string>& nodes) {
  const Result<Endpoint> endpoint = endpoint_of_node(arguments);
  Result<Cluster> first = endpoint ? Cluster::open(*endpoint) : endpoint.error();
  if (!first) return first;
  const std::vector<http::Shard> shards = http::shards_of(first->view());
  const auto by_address = std::ranges::find_if(shards, [&](const http::Shard& shard) {
    return std::ranges::find_first_of(shard.addresses, nodes) != shard.addresses.end();
  });
  if (!arguments.has("--shard") && by_address == shards.end()) return first;
  const Result<http::Shard> chosen =
      arguments.has("--shard") ? find_shard(shards, arguments.text("--shard")) : *by_address;
  if (!chosen) return chosen.error();
  if (chosen->own) return first;
  return open_listed_shard(*chosen, *endpoint, first->identity());
}

std::vector<http::Shard> summaries_of(const std::vector<Shard>& shards) {
  std::vector<http::Shard> summaries;
  for (const Shard& shard : shards) {
    if (shard.summary.id != 0) summaries.push_back(shard.summary);
  }
  return summaries;
}

std::string shard_table(const std::vector<Shard>& shards) {
  tools::Table table{{"SHARD", "LEADER", "NODES UP", "SLOTS", "KEYS", "DATA", "MOVING", "LOCKS"}};
  for (const http::Shard& shard : summaries_of(shards)) {
    std::string moves;
    for (const http::Shard::Move& move : shard.moves) {
      moves += fmt::format("{}{:.0f} to shard {}", moves.empty() ? "" : ", ", move.slots, move.target);
    }
    table.push_back(
        {fmt::format("{}{}", shard.id, shard.home ? " (home)" : ""),
         shard.is_silent() || shard.addresses.empty() ? "none" : shard.addresses.front(),
         fmt::format("{:.0f} of {}", shard.nodes_up, shard.addresses.size()), fmt::format("{:.0f}", shard.slots),
         fmt::format("{:.0f}", shard.keys), http::size_text(shard.data_bytes), moves,
         fmt::format("{:.0f}{}", shard.locks,
                     shard.oldest_lock_s < 1 ? "" : ", oldest " + http::duration_text(shard.oldest_lock_s))});
  }
  return tools::format_table(table);
}

void add_shards_json(const std::vector<Shard>& shards, Json& json) {
  json.name("shards").begin_array();
  for (const http::Shard& shard : summaries_of(shards)) shard.add_to(json);
  json.end_array();
}

}  // namespace redraft::admin
