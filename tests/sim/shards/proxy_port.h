#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/proxy/proxy.h"
#include "tests/sim/shards/proxy_sockets.h"

namespace redraft::sim::shards {

inline constexpr std::string_view kProxySecret = "of the standalone proxies";

// The production Proxy behind a Host of virtual time. The proxy port of a node lives, pauses and dies with that node's
// process. A standalone proxy outlives all nodes.
class ProxyPort final : public ClientPort, private proxy::Host, private Node::OwnProxy {
 public:
  // `node` is null for a standalone proxy, which needs `seeds`. `nodes` has all machines, and outlives the port.
  ProxyPort(Node* node, std::vector<std::string> seeds, const std::vector<Node*>& nodes, Schedule& schedule,
            const Network& network, std::uint64_t seed);
  ~ProxyPort() override;

  // ClientPort
  std::uint64_t client_connects(ClientEnd& end, std::uint64_t token) override;
  void client_sends(std::uint64_t number, std::string bytes) override;
  void client_closes(std::uint64_t number) override;

  // Lets the port's connections pass the cuts in the network, as if a firewall blocked only the peer ports.
  void ignore_cuts() { sockets_.ignores_cuts = true; }
  [[nodiscard]] ProxySockets& sockets() { return sockets_; }
  [[nodiscard]] proxy::Proxy::Report report() const { return proxy_ ? proxy_->report() : proxy::Proxy::Report{}; }

 private:
  class ClientSocket;

  // proxy::Host
  [[nodiscard]] Settings settings() const override;
  [[nodiscard]] std::uint64_t now_ms() const override { return schedule_.now_us() / 1000 + 1; }
  [[nodiscard]] std::uint64_t now_us() const override { return schedule_.now_us(); }
  [[nodiscard]] std::uint64_t random_number() override { return random_.next(); }
  [[nodiscard]] std::uint64_t free_memory() override { return ~std::uint64_t{0}; }
  void log(proxy::LogLevel level, const std::string& line) override {
    if (node_ != nullptr && level == proxy::LogLevel::kWarning) node_->log(replica::LogLevel::kWarning, line);
  }
  [[nodiscard]] std::unique_ptr<multiplex::Socket> connect_to_own_node() override { return sockets_.open(*node_); }
  [[nodiscard]] Result<std::unique_ptr<Attempt>> connect(const std::string& address, Connected connected) override;

  // Ends what belongs to an earlier process of the node. Returns whether the node is up.
  bool follow_process();
  [[nodiscard]] bool runs() { return follow_process() && (node_ == nullptr || !node_->paused()); }
  void tick();
  void end_turn_soon();

  // Node::OwnProxy
  void set_mode(replica::ProxyMode mode) override;
  [[nodiscard]] bool clients_are_leaving() const override { return proxy_ && proxy_->clients_are_leaving(); }

  Node* const node_;
  const std::vector<std::string> seeds_;
  const std::vector<Node*>& nodes_;
  Schedule& schedule_;
  Random random_;
  ProxySockets sockets_;
  std::uint64_t life_ = 0;  // of the process that the state below belongs to; 0 if none runs

  bool listens_ = true;
  std::map<std::uint64_t, ClientSocket*> clients_;
  std::uint64_t last_number_ = std::uint64_t{1} << 32;  // the ledger must not mistake them for the main port's
  bool turn_is_planned_ = false;
  std::optional<proxy::Proxy> proxy_;
};

}  // namespace redraft::sim::shards
