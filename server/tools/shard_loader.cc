#include "server/tools/shard_loader.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <thread>
#include <utility>

#include "resp/number.h"
#include "server/client/errors.h"
#include "server/redis_link/info_field.h"
#include "server/store/slot.h"

namespace redraft::tools {
namespace {

constexpr std::chrono::milliseconds kShardRetryPause{50};
constexpr int kShardListTimeout_ms = 3'000;
constexpr std::string_view kSlotHasMoved = "a key's slot has moved, or its leader has changed";

// Returns a value of a map in RESP2, or a null reply.
const resp::Reply& value_in_map(const resp::Reply& map, std::string_view name) {
  static const resp::Reply kAbsent;
  for (std::size_t i = 0; i + 1 < map.elements.size(); i += 2) {
    if (map.elements[i].text == name) return map.elements[i + 1];
  }
  return kAbsent;
}

bool is_error_reply(const resp::Reply& reply) {
  return reply.type == resp::Reply::Type::kError;
}

// Turns a reply that is not final into an error.
Result<resp::Reply> final_reply(Result<resp::Reply> reply) {
  if (!reply || !is_error_reply(*reply)) return reply;
  if (reply->text.starts_with("MOVED ")) return Error{ErrorCode::kUnavailable, std::string(kSlotHasMoved)};
  return not_executed(reply->text) ? Error{ErrorCode::kUnavailable, reply->text} : std::move(reply);
}

}  // namespace

bool not_executed(std::string_view error) {
  constexpr std::array<std::string_view, 8> kWords{"CLUSTERDOWN", "INDOUBT", "LOADING",  "MASTERDOWN",
                                                   "MISCONF",     "OOM",     "READONLY", "TRYAGAIN"};
  return std::ranges::any_of(kWords, [&](std::string_view word) { return error.starts_with(word); });
}

Status ShardLoader::retry(const std::function<Status()>& step) {
  last_progress_ = std::chrono::steady_clock::now();
  for (;; std::this_thread::sleep_for(kShardRetryPause)) {
    Status status = shards_.empty() ? find_shards() : Done{};
    if (status) status = step();
    if (status || !client::may_retry(status.error())) return status;
    shards_.clear();
    const std::string& why = status.error().message;
    if (std::exchange(last_error_, why) != why && why != kSlotHasMoved) {
      std::fprintf(stderr, "Retrying the import after an error: %s\n", why.c_str());
    }
    if (std::chrono::steady_clock::now() - last_progress_ <= patience_) continue;
    return Error{ErrorCode::kUnavailable,
                 fmt::format("no progress for {} seconds; the last error was: {}", patience_.count(), why)};
  }
}

Status ShardLoader::find_shards() {
  const client::ServerAddress node = nodes_[next_node_++ % nodes_.size()];
  client::BlockingClient client(login_.tls.get());
  client.set_timeout(kShardListTimeout_ms);
  if (Status connected = login_.log_in(client, node); !connected) return connected;
  if (Status expected = login_.expect_cluster_of(client); !expected) return expected;  // shards may have joined
  const Result<resp::Reply> reply = client.call({"CLUSTER", "SHARDS"});
  if (!reply) return reply.error();
  if (reply->elements.empty())
    return Error{ErrorCode::kUnavailable, node.text() + " does not list the shards: " + reply->text};
  // A key whose slot is listed nowhere goes to the first shard, whose reply tells why.
  owners_.assign(store::kSlotCount, 0);
  for (const resp::Reply& description : reply->elements) {
    if (Status added = add_shard(description, node.host); !added) return added;
  }
  return Done{};
}

Status ShardLoader::add_shard(const resp::Reply& description, const std::string& asked_host) {
  Shard shard{{}, {}, client::BlockingClient(login_.tls.get())};
  for (const resp::Reply& node : value_in_map(description, "nodes").elements) {
    const std::string& endpoint = value_in_map(node, "endpoint").text;
    const std::string& ip = value_in_map(node, "ip").text;
    const std::int64_t tls_port = value_in_map(node, "tls-port").integer;
    const std::int64_t port = login_.tls != nullptr && tls_port != 0 ? tls_port : value_in_map(node, "port").integer;
    const std::string& host = endpoint.empty() || endpoint == "?" ? ip : endpoint;
    const client::ServerAddress address{host.empty() ? asked_host : host, std::to_string(port)};
    if (std::ranges::count(nodes_, address.text(), &client::ServerAddress::text) == 0) nodes_.push_back(address);
    if (value_in_map(node, "role").text == "master") shard.leader = address;
    const std::string& id = value_in_map(node, "id").text;
    if (shard.name.empty() || id < shard.name) shard.name = id;
  }
  if (shard.leader.host.empty()) return Error{ErrorCode::kUnavailable, "a shard has no leader"};
  const std::vector<resp::Reply>& bounds = value_in_map(description, "slots").elements;
  for (std::size_t i = 0; i + 1 < bounds.size(); i += 2) {
    const auto last = static_cast<std::size_t>(bounds[i + 1].integer);
    for (auto slot = static_cast<std::size_t>(bounds[i].integer); slot <= last && slot < owners_.size(); ++slot) {
      owners_[slot] = shards_.size();
    }
  }
  shards_.push_back(std::move(shard));
  return Done{};
}

// Waits for the reply to SELECT, because no key may be sent before the server has confirmed the database.
Status ShardLoader::connect(Shard& shard, std::uint64_t db) {
  if (!shard.client.connected()) {
    if (Status connected = login_.log_in(shard.client, shard.leader); !connected) return connected;
    shard.db = 0;
  }
  if (shard.db == db) return Done{};
  const Result<resp::Reply> reply = final_reply(shard.client.call({"SELECT", std::to_string(db)}));
  if (!reply) return reply.error();
  if (is_error_reply(*reply)) {
    return Error{ErrorCode::kInvalid, fmt::format("the server refused SELECT {}: {}", db, reply->text)};
  }
  shard.db = db;
  return Done{};
}

// Returns, for each shard, its share of the requests that are in the same database as the first one.
std::vector<ShardLoader::Positions> ShardLoader::route(const std::deque<ImportRequest>& requests) const {
  std::vector<Positions> shares(shards_.size());
  for (std::size_t i = 0; i < requests.size(); ++i) {
    if (requests[i].db != requests.front().db) continue;
    if (requests[i].is_library) {
      for (Positions& share : shares) share.push_back(i);
    } else {
      shares[owners_[store::slot_of(requests[i].name)]].push_back(i);
    }
  }
  return shares;
}

// Sends to all shards before it reads any reply, so that they work in parallel. A failure on one shard does not
// discard the replies of the others.
Status ShardLoader::send_round(std::deque<ImportRequest>& requests, const Answered& answered) {
  const std::vector<Positions> shares = route(requests);
  Status outcome = Done{};
  for (std::size_t i = 0; i < shards_.size(); ++i) {
    std::string pipeline;
    for (const std::size_t position : shares[i]) pipeline += requests[position].bytes;
    Status sent = pipeline.empty() ? Done{} : connect(shards_[i], requests.front().db);
    if (sent && !pipeline.empty()) sent = shards_[i].client.send(pipeline);
    if (sent) continue;
    if (!client::may_retry(sent.error())) return sent;
    shards_[i].client.close();
    outcome = sent;
  }
  std::vector<std::size_t> finals(requests.size());
  std::map<std::size_t, resp::Reply> refusals;
  for (std::size_t i = 0; i < shards_.size(); ++i) {
    for (const std::size_t position : shares[i]) {
      if (!shards_[i].client.connected()) break;
      const Result<resp::Reply> reply = final_reply(shards_[i].client.receive());
      if (reply && is_error_reply(*reply)) refusals.emplace(position, *reply);
      reply ? void(++finals[position]) : void(outcome = reply.error());
    }
  }
  const resp::Reply accepted;
  std::deque<ImportRequest> left;
  for (std::size_t i = 0; i < requests.size(); ++i) {
    if (finals[i] < (requests[i].is_library ? shards_.size() : 1)) {
      left.push_back(std::move(requests[i]));
    } else {
      answered(requests[i], refusals.contains(i) ? refusals.at(i) : accepted);
    }
  }
  if (left.size() < requests.size()) last_progress_ = std::chrono::steady_clock::now();
  requests = std::move(left);
  return outcome;
}

Status ShardLoader::load(std::deque<ImportRequest>& requests, const Answered& answered) {
  while (!requests.empty()) {
    const Status sent = retry([&] { return requests.empty() ? Done{} : send_round(requests, answered); });
    if (!sent) return sent.error();
  }
  return Done{};
}

Result<ShardLoader::Replies> ShardLoader::ask_leaders(const std::vector<std::string_view>& words) {
  Replies replies;
  const Status asked = retry([&]() -> Status {
    replies.clear();
    for (Shard& shard : shards_) {
      const Status connected = connect(shard, shard.db);
      Result<resp::Reply> reply = connected ? shard.client.call(words) : connected.error();
      if (!reply) return reply.error();
      replies[shard.name] = std::move(*reply);
    }
    return Done{};
  });
  if (!asked) return asked.error();
  return replies;
}

// All nodes of a shard count the same evictions. A node with a lower count has started later, and all of its evictions
// may belong to the import.
Result<std::uint64_t> ShardLoader::count_evictions() {
  const Result<Replies> replies = ask_leaders({"INFO", "stats"});
  if (!replies) return replies.error();
  std::map<std::string, std::uint64_t> counts;
  for (const auto& [shard, reply] : *replies) {
    counts[shard] = resp::parse_uint64(redis_link::info_field(reply.text, "evicted_keys")).value_or(0);
  }
  if (!evicted_before_) evicted_before_ = counts;
  std::uint64_t total = 0;
  for (const auto& [shard, count] : counts) {
    const std::uint64_t before = (*evicted_before_)[shard];
    total += count >= before ? count - before : count;
  }
  return total;
}

}  // namespace redraft::tools
