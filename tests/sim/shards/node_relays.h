#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "server/proxy/relay/relay.h"
#include "tests/sim/shards/proxy_sockets.h"

namespace redraft::sim::shards {

// Runs the production Relay for one node, behind a Host of virtual time.
class NodeRelays final : public Node::Relays, private proxy::Host {
 public:
  // `nodes` has all machines, and outlives this object.
  NodeRelays(Node& node, const std::vector<Node*>& nodes, Schedule& schedule, const Network& network,
             std::uint64_t seed);

  void add(std::unique_ptr<multiplex::Socket> proxy, const replica::RelayRequest& request) override;
  void run() override;
  void clear() override { relays_.clear(); }
  [[nodiscard]] ProxySockets& sockets() { return sockets_; }

 private:
  struct Running {
    multiplex::Socket* proxy = nullptr;
    std::unique_ptr<proxy::Relay> relay;
    std::uint64_t own_leader = 0;
  };

  [[nodiscard]] Settings settings() const override { return {}; }
  [[nodiscard]] std::uint64_t now_ms() const override { return schedule_.now_us() / 1000; }
  [[nodiscard]] std::uint64_t now_us() const override { return schedule_.now_us(); }
  [[nodiscard]] std::uint64_t random_number() override { return 0; }
  [[nodiscard]] std::uint64_t free_memory() override { return ~std::uint64_t{0}; }
  void log(proxy::LogLevel, const std::string&) override {}
  [[nodiscard]] std::unique_ptr<multiplex::Socket> connect_to_own_node() override { return nullptr; }
  [[nodiscard]] Result<std::unique_ptr<Attempt>> connect(const std::string& address, Connected connected) override;

  const std::vector<Node*>& nodes_;
  Schedule& schedule_;
  ProxySockets sockets_;
  std::list<Running> relays_;
};

}  // namespace redraft::sim::shards
