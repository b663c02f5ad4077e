#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/proxy/proxy.h"
#include "tests/sim/shards/proxy_sockets.h"

namespace redraft::sim::shards {

// The proxy port of one node: the production Proxy behind a Host of virtual time. The port lives, pauses and dies with
// its node's process.
class ProxyPort final : public ClientPort, private proxy::Host, private multiplex::ByteStream::Owner {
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
  [[nodiscard]] ProxySockets& sockets() { return sockets_; }

 private:
  class ClientSocket;

  // proxy::Host
  [[nodiscard]] Settings settings() const override;
  [[nodiscard]] std::uint64_t now_ms() const override { return schedule_.now_us() / 1000 + 1; }
  [[nodiscard]] std::uint64_t wall_ms() const override { return kWallAtStart_ms + now_ms(); }
  [[nodiscard]] std::uint64_t random_number() override { return random_.next(); }
  [[nodiscard]] bool has_room_for(std::size_t) const override { return true; }
  void warn(const std::string& line) override { node_.log(replica::LogLevel::kWarning, line); }
  [[nodiscard]] std::unique_ptr<multiplex::Socket> connect_to_own_node() override { return sockets_.open(node_); }
  [[nodiscard]] std::unique_ptr<Attempt> connect(const std::string& address, Connected connected) override;

  // Ends what belongs to an earlier process of the node. Returns whether the node is up.
  bool follow_process();
  [[nodiscard]] bool runs() { return follow_process() && !node_.paused(); }
  void tick();
  void end_turn_soon();

  // The connection on which the port asks its node for the leaders, slots and identities.
  void on_data(std::string_view bytes) override;
  void on_end(multiplex::End end) override;
  void on_written() override {}

  Node& node_;
  const std::vector<Node*>& nodes_;
  Schedule& schedule_;
  Random random_;
  ProxySockets sockets_;
  std::uint64_t life_ = 0;  // of the process that the state below belongs to; 0 if none runs

  std::unique_ptr<multiplex::Socket> watch_socket_;
  std::string watch_input_;
  bool watch_waits_ = false;

  std::map<std::uint64_t, ClientSocket*> clients_;
  std::uint64_t last_number_ = std::uint64_t{1} << 32;  // the ledger must not mistake them for the main port's
  bool turn_is_planned_ = false;
  std::optional<proxy::Proxy> proxy_;
};

}  // namespace redraft::sim::shards
