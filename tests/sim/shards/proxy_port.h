#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/proxy/link/link_proof.h"
#include "server/proxy/routing/shard_directory.h"
#include "tests/sim/shards/proxy_sockets.h"

namespace redraft::sim::shards {

// The proxy port of one node, with the production RequestRouter, ProxiedConnection and LinkProof. It stands in for
// the classes of server/proxy that use libuv, and has their timeouts. It shares no reads between clients, and drops the
// requests of a client that disconnects. The port lives and dies with its node's process.
class ProxyPort final : public ClientPort, private ProxySockets::Owner {
 public:
  // `nodes` has all machines, and outlives the port.
  ProxyPort(Node& node, const std::vector<Node*>& nodes, Schedule& schedule, const Network& network,
            std::uint64_t seed);
  ~ProxyPort() override;

  // ClientPort
  std::uint64_t client_connects(ClientEnd& end, std::uint64_t token) override;
  void client_sends(std::uint64_t number, std::string bytes) override;
  void client_closes(std::uint64_t number) override;

  // Lets the port's connections pass the cuts in the network, as if a firewall blocked only the peer ports.
  void ignore_cuts() { sockets_.ignores_cuts = true; }

 private:
  class Link;
  class PortClient;

  // Ends what belongs to an earlier process of the node. Returns whether the node is up.
  bool follow_process();
  void tick();
  void process_soon(std::uint64_t number);
  [[nodiscard]] std::uint64_t now_ms() const { return schedule_.now_us() / 1000 + 1; }

  // The connection on which the port asks its node for the leaders, slots and identities.
  void on_connected() override {}
  void on_data(std::string_view bytes) override;
  void on_end() override;

  Node& node_;
  const std::vector<Node*>& nodes_;
  Schedule& schedule_;
  Random random_;
  ProxySockets sockets_;
  std::uint64_t life_ = 0;  // of the process that the state below belongs to; 0 if none runs

  std::uint64_t watch_socket_ = 0;
  std::string watch_input_;
  bool watch_waits_ = false;
  std::optional<proxy::ShardDirectory::Leader> leader_;  // of the node's own shard
  proxy::ShardDirectory routes_;
  std::optional<proxy::Credentials> credentials_;

  std::map<std::uint64_t, std::unique_ptr<PortClient>> clients_;
  std::uint64_t last_number_ = std::uint64_t{1} << 32;  // the ledger must not mistake them for the main port's
};

}  // namespace redraft::sim::shards
