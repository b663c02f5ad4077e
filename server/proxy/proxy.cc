#include "server/proxy/proxy.h"

#include <algorithm>
#include <vector>

namespace redraft::proxy {
namespace {

// This process's node needs a moment to notice that the leader has failed, and that is no fault of the proxy.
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

void Proxy::tick() {
  if (upstream_.lacks_memory) upstream_.check_memory();
  upstream_.links.advance();
  keep_links_up();
  advance_clients();
}

void Proxy::advance_clients() {
  for (const auto& [number, client] : clients_) client->advance(upstream_.host.now_ms());
}

// With an open link, the proxy can tell a busy leader from an unreachable one, and needs no free connection there.
void Proxy::keep_links_up() {
  upstream_.links.to(kOwnShard, "").keep_up();
  std::string error;
  if (upstream_.leader && !upstream_.leader->is_own_node) {
    Link& link = upstream_.links.to(kOwnShard, upstream_.leader->address);
    link.keep_up();
    const std::string& reason = link.failure().reason;
    if (!reason.empty()) error = "cannot reach the leader at " + upstream_.leader->address + ": " + reason;
  }
  failing_ticks_ = error.empty() ? 0 : failing_ticks_ + 1;
  if (failing_ticks_ == kFailingTicksMax) upstream_.host.warn("The proxy port " + error);
  error_ = failing_ticks_ < kFailingTicksMax ? std::string() : error;
}

}  // namespace redraft::proxy
