#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/shards/cluster.h"

namespace redraft::sim::shards {

// A client with a connection to each node that it uses. It learns where a slot is only from -MOVED, so its map is often
// out of date. It sends one pipeline at a time, and never sends anything again by itself. If it has
// `proxy_nodes`, it connects only to their proxy ports, and stays at one until a request fails.
class ClusterClient {
 public:
  ClusterClient(Cluster& cluster, std::uint64_t id, std::uint64_t patience_us);

  // Sends the pipeline to the node that is believed to serve the key.
  void send(const std::string& key, std::vector<Command> pipeline, Client::Done done);
  void send_to(const Node& node, std::vector<Command> pipeline, Client::Done done);
  // Sends the pipeline on the connection of the previous one. All its commands are refused if that is closed.
  void send_on_same_connection(std::vector<Command> pipeline, Client::Done done);
  void hang_up();

  [[nodiscard]] std::uint64_t id() const { return id_; }
  // Returns whether the last pipeline got a -MOVED.
  [[nodiscard]] bool redirected() const { return redirected_; }

  bool follower_reads = false;
  std::vector<Node*> proxy_nodes;

 private:
  void learn(std::uint32_t slot, const std::vector<Answer>& answers);

  Cluster& cluster_;
  const std::uint64_t id_;
  const std::uint64_t patience_us_;
  Random random_;
  std::map<std::uint32_t, const Node*> routes_;                   // by slot
  std::map<std::uint64_t, std::unique_ptr<Client>> connections_;  // by node
  Client* last_ = nullptr;
  bool redirected_ = false;
};

}  // namespace redraft::sim::shards
