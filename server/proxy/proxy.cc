#include "server/proxy/proxy.h"

#include <algorithm>
#include <vector>

namespace redraft::proxy {
namespace {

// The nodes need a moment to notice that the leader has failed, and that is no fault of the proxy.
constexpr std::uint32_t kFailingTicksMax = 5;

}  // namespace

ProxyClient& Proxy::add(std::unique_ptr<multiplex::Socket> socket, ClientOrigin origin) {
  auto client = std::make_unique<ProxyClient>(++last_number_, std::move(socket), std::move(origin), upstream_);
  return *clients_.emplace(last_number_, std::move(client)).first->second;
}

void Proxy::dismiss_clients(std::uint64_t grace_ms, bool spares_main_port) {
  upstream_.dismissal = {upstream_.host.now_ms() + grace_ms, spares_main_port};
  advance_clients();
}

bool Proxy::clients_are_leaving() const {
  return std::ranges::any_of(clients_, [](const auto& client) { return client.second->is_leaving(); });
}

void Proxy::end_turn() {
  std::vector<ProxyClient*>& scheduled = upstream_.scheduled;
  follow_cluster();
  do {
    upstream_.links.step();
    // The list can grow during the loop, when a client's write fails.
    for (std::size_t i = 0; i < scheduled.size(); ++i) {
      ProxyClient& client = *scheduled[i];
      client.process();
      if (client.done()) clients_.erase(client.number());
    }
    scheduled.clear();
    upstream_.links.flush();
  } while (!scheduled.empty() || upstream_.links.has_work());
}

void Proxy::follow_cluster() {
  const LeaderWatch::News news = watch_.step();
  for (const ShardId shard : news.replaced_shards) {
    upstream_.host.warn(
        "The cluster or a shard has a new identity, as after a restore: closing the clients that used it");
    for (const auto& [number, client] : clients_) client->shard_replaced(shard);
  }
  if (news.has_new_leader) advance_clients();
}

void Proxy::tick() {
  if (upstream_.lacks_memory) upstream_.check_memory();
  upstream_.links.advance(upstream_.election_timeout_ms, /*may_pause=*/watch_.is_idle());
  advance_clients();
  watch_.tick();
  const std::string error = keep_links_up();
  failing_ticks_ = error.empty() ? 0 : failing_ticks_ + 1;
  const std::string previous = std::exchange(error_, failing_ticks_ < kFailingTicksMax ? std::string() : error);
  if (error_ != previous && !error_.empty()) {
    upstream_.host.warn((upstream_.is_standalone() ? "The proxy " : "The proxy port ") + error_);
  }
}

void Proxy::advance_clients() {
  for (const auto& [number, client] : clients_) client->advance(upstream_.host.now_ms());
}

// With an open link, the proxy can tell a busy leader from an unreachable one, and needs no free connection there.
// Returns what keeps it from the leader.
std::string Proxy::keep_links_up() {
  if (!upstream_.is_standalone()) upstream_.links.to(kOwnShard, "").keep_up();
  if (upstream_.is_standalone() && !upstream_.leader) {
    return upstream_.trouble.empty() ? "knows no leader" : "cannot use " + upstream_.trouble;
  }
  if (!upstream_.leader || upstream_.leader->is_own_node) return {};
  Link& link = upstream_.links.to(kOwnShard, upstream_.leader->address);
  link.keep_up();
  const std::string& reason = link.failure().reason;
  return reason.empty() ? std::string() : "cannot reach the leader at " + upstream_.leader->address + ": " + reason;
}

Proxy::Report Proxy::report() const {
  return {.error = error_,
          .term = upstream_.leader ? upstream_.leader->term : 0,
          .answering_nodes = watch_.answering_nodes(),
          .clients = clients_.size(),
          .accepted_clients = last_number_,
          .buffered_bytes = upstream_.held};
}

}  // namespace redraft::proxy
