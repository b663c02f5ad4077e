#include "server/client/router.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "server/client/topology.h"
#include "server/http/members.h"
#include "server/http/shards.h"
#include "server/store/slot.h"

namespace redraft::client {

void Router::remember(const ServerAddress& node) {
  if (std::ranges::count(nodes_, node.text(), &ServerAddress::text) == 0) nodes_.push_back(node);
}

Status Router::find_leaders() {
  if (!leaders_.empty()) return Done{};
  const bool is_substitute = !redirect_ && turn_ % nodes_.size() != 0;
  endpoint_.address = redirect_ ? *std::exchange(redirect_, std::nullopt) : nodes_[turn_++ % nodes_.size()];
  Result<Client> node = Client::open(endpoint_);
  const Result<http::Info> info = node ? node->describe() : node.error();
  // An advertised address may be useless from here, for example because the certificate names another one.
  if (!info) return Error{is_substitute ? ErrorCode::kUnreachable : info.error().code, context_ + info.error().message};
  endpoint_.login.expect_cluster_of(*info);  // each time, because shards may have joined
  std::vector<std::string> listed;
  for (const http::Member& member : http::members_of(*info)) listed.push_back(member.address);
  for (const http::Shard& shard : http::shards_of(*info)) {
    listed.insert(listed.end(), shard.addresses.begin(), shard.addresses.end());
  }
  for (const std::string& text : listed) {
    if (const Result<ServerAddress> address = ServerAddress::parse(text)) remember(*address);
  }
  // A key whose slot is listed nowhere goes to the first shard, whose reply tells why.
  owners_.assign(store::kSlotCount, 0);
  if (info->number("cluster_shards") > 1) return ask_for_shards(*node);
  leaders_.push_back({endpoint_.address, std::move(*node)});
  return Done{};
}

Status Router::ask_for_shards(Client& node) {
  const Result<resp::Reply> reply = node.call({"CLUSTER", "SHARDS"});
  if (failed_with(reply, ErrorCode::kUnknownCommand)) {
    // A proxy port would route the keys, but it reports the memory and the evictions of only one shard.
    context_ =
        endpoint_.address.text() + " is a proxy port of several shards, so the tool must reach their main ports: ";
    return Error{nodes_.size() > 1 ? ErrorCode::kRedirected : ErrorCode::kInvalid, context_ + "give one of them"};
  }
  if (!reply) return refusal_of("CLUSTER SHARDS", reply.error());
  std::vector<Leader> leaders;
  for (const ShardRoute& route : routes_of(*reply, endpoint_)) {
    for (const ServerAddress& address : route.addresses) remember(address);
    if (!route.leader) return not_yet("a shard has no leader");
    for (const std::uint32_t slot : route.slots.slots()) owners_[slot] = leaders.size();
    leaders.push_back({*route.leader});
  }
  leaders_ = std::move(leaders);
  return leaders_.empty() ? not_yet(endpoint_.address.text() + " lists no shards") : Status(Done{});
}

void Router::forget_leaders(const Error& error) {
  redirect_ = redirect_target(error);
  // With `cluster-enabled no`, a follower replies READONLY, which does not name the leader.
  if (error.code == ErrorCode::kRedirected && !redirect_ && shards() == 1 && leaders_.front().client) {
    const Result<resp::Reply> role = leaders_.front().client->call({"ROLE"});
    if (role && role->elements.size() >= 3 && role->elements[0].text == "slave") {
      redirect_ = {role->elements[1].text, role->elements[2].text};
    }
  }
  leaders_.clear();
}

std::size_t Router::shard_of(std::string_view key) const {
  return shards() == 1 ? 0 : owners_[store::slot_of(key)];
}

Result<Client*> Router::connect(std::size_t shard, std::uint64_t db) {
  Leader& leader = leaders_.at(shard);
  if (!leader.client) {
    Result<Client> opened = Client::open({leader.address, endpoint_.login, endpoint_.query_timeout});
    if (!opened) return opened.error();
    leader.client = std::move(*opened);
  }
  leader.client->set_timeout(kTransferTimeout);
  if (leader.db != db) {
    const Result<resp::Reply> reply = leader.client->call({"SELECT", std::to_string(db)});
    if (!reply) return refusal_of(fmt::format("SELECT {}", db), reply.error());
    leader.db = db;
  }
  return &*leader.client;
}

}  // namespace redraft::client
