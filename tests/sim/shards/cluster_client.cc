#include "tests/sim/shards/cluster_client.h"

#include <utility>

#include "server/store/slot.h"

namespace redraft::sim::shards {

ClusterClient::ClusterClient(Cluster& cluster, std::uint64_t id, std::uint64_t patience_us)
    : cluster_(cluster), id_(id), patience_us_(patience_us), random_(cluster.random.next()) {}

void ClusterClient::send(const std::string& key, std::vector<Command> pipeline, Client::Done done) {
  const std::uint32_t slot = proxy_nodes.empty() ? store::slot_of(key) : 0;
  const std::vector<Node*>& nodes = proxy_nodes.empty() ? cluster_.nodes() : proxy_nodes;
  const Node*& route = routes_[slot];
  if (random_.chance(1, follower_reads ? 4 : 40)) route = nullptr;
  for (int tries = 0; route == nullptr || (!route->up() && tries < 4); ++tries) {
    route = nodes[random_.below(nodes.size())];
  }
  send_to(*route, std::move(pipeline), [this, slot, done = std::move(done)](const std::vector<Answer>& answers) {
    learn(slot, answers);
    done(answers);
  });
}

void ClusterClient::send_to(const Node& node, std::vector<Command> pipeline, Client::Done done) {
  std::unique_ptr<Client>& connection = connections_[node.id()];
  if (connection == nullptr) {
    connection = std::make_unique<Client>(id_, random_.next(), cluster_.schedule, cluster_.trace, cluster_.ledger,
                                          cluster_.nodes());
    connection->follower_reads = follower_reads;
    if (!proxy_nodes.empty()) connection->use_proxy_port(cluster_.proxy_port(*cluster_.nodes()[node.id() - 1]));
  }
  last_ = connection.get();
  if (last_->connection() == 0) last_->aim_at(node.id());
  ++cluster_.outcome.requests;
  last_->run(std::move(pipeline), {.patience_us = patience_us_, .follow = false, .reconnect = false}, std::move(done));
}

void ClusterClient::send_on_same_connection(std::vector<Command> pipeline, Client::Done done) {
  if (last_->connection() == 0) return done(std::vector<Answer>(pipeline.size(), {.fate = Fate::kRefused}));
  ++cluster_.outcome.requests;
  last_->run(std::move(pipeline), {.patience_us = patience_us_, .follow = false, .connection = last_->connection()},
             std::move(done));
}

void ClusterClient::hang_up() {
  if (last_ != nullptr) last_->hang_up();
}

void ClusterClient::learn(std::uint32_t slot, const std::vector<Answer>& answers) {
  redirected_ = false;
  for (const Answer& answer : answers) {
    if (answer.fate == Fate::kDone) continue;
    const std::string& text = answer.reply.text;
    if (!text.starts_with("MOVED ")) {
      if (!redirected_) routes_.erase(slot);
      continue;
    }
    const std::optional<std::size_t> node = node_at(text, cluster_.nodes().size());
    if (!node) return cluster_.fail("a redirect names no node: " + text);
    const auto moved = static_cast<std::uint32_t>(std::stoul(text.substr(text.find(' '))));
    routes_[moved] = cluster_.nodes()[*node];
    redirected_ = true;
  }
}

}  // namespace redraft::sim::shards
