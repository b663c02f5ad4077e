// Scenarios in which a node stops in order, is deposed without knowing it, or comes back as another cluster.

#include <algorithm>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/shards/scenarios.h"
#include "tests/sim/shards/stage.h"

namespace redraft::sim::shards {
namespace {

// Keeps `depth` requests in flight on one connection, taking turns among `commands`, until the connection is closed.
class Repeater final : public ClientEnd {
 public:
  Repeater(Cluster& cluster, ClientPort& port, Pipeline commands, std::uint64_t depth)
      : successes(commands.size()),
        cluster_(cluster),
        port_(port),
        commands_(std::move(commands)),
        number_(port.client_connects(*this, 1)) {
    for (; depth > 0; --depth) send_later();
  }

  void on_bytes(std::uint64_t, std::string_view bytes) override {
    input_ += bytes;
    for (resp::ReplyRead read = resp::read_reply(input_); read.outcome == resp::ReplyRead::Outcome::kReply;
         read = resp::read_reply(input_)) {
      input_.erase(0, read.consumed);
      const bool is_error = read.reply.type == resp::Reply::Type::kError;
      successes[answered++ % commands_.size()] += is_error ? 0 : 1;
      cluster_.outcome.answered += is_error ? 0 : 1;
      if (is_error) errors.push_back(read.reply.text);
      send_later();
    }
  }
  void on_closed(std::uint64_t) override { closed = true; }

  std::vector<std::uint64_t> successes;  // of each command
  std::uint64_t answered = 0;
  std::vector<std::string> errors;
  bool closed = false;
  bool paused = false;

 private:
  void send_later() {
    last_sent_us_ = std::max(last_sent_us_, cluster_.now_us()) + cluster_.random.skewed(100, 20'000);
    cluster_.schedule.at(last_sent_us_, [this] {
      if (closed || paused) return;
      ++cluster_.outcome.requests;
      port_.client_sends(number_, encode(commands_[sent_++ % commands_.size()]));
    });
  }

  Cluster& cluster_;
  ClientPort& port_;
  const Pipeline commands_;
  const std::uint64_t number_;
  std::string input_;
  std::uint64_t sent_ = 0;
  std::uint64_t last_sent_us_ = 0;
};

std::uint64_t number_in(const resp::Reply& reply) {
  return reply.text.empty() ? 0 : std::stoull(reply.text);
}

}  // namespace

// Writers and consumers of a queue work at a node that shuts down. Each write that has run must have been answered, and
// each job must have been received or still be queued.
void play_orderly_stop(Stage& stage) {
  Cluster& cluster = stage.cluster;
  Shard& shard = *stage.shuffled_shards()[0];
  Node& node = stage.random.chance(1, 2) ? *stage.main_port(shard).node : shard.any_node(stage.random);
  ProxyPort& proxy = cluster.proxy_port(node);
  stage.wait(200'000);  // the port learns the shards
  const auto any_port = [&]() -> ClientPort& {
    return node.leads() && stage.random.chance(1, 2) ? static_cast<ClientPort&>(node) : proxy;
  };
  const auto any_key = [&](const ClientPort& port) {
    return stage.new_key(&port == &proxy ? *stage.shuffled_shards()[0] : shard);
  };
  std::deque<Repeater> writers;
  std::vector<std::vector<std::string>> counters;
  for (std::uint64_t left = stage.random.between(1, 3); left > 0; --left) {
    ClientPort& port = any_port();
    const std::vector<std::string>& keys = counters.emplace_back(std::vector{any_key(port), any_key(port)});
    writers.emplace_back(cluster, port, Pipeline{{"INCR", keys[0]}, {"INCR", keys[1]}}, stage.random.skewed(1, 30));
  }
  // The reply to each of these transactions needs that of another shard.
  std::map<std::string, Repeater> transactions;
  for (const auto& other : cluster.shards()) {
    if (other.get() == &shard) continue;
    const std::string key = stage.new_key(*other);
    const Pipeline transaction = in_transaction({{"INCR", stage.new_key(shard)}, {"INCR", key}});
    transactions.try_emplace(key, cluster, any_port(), transaction, 2 * transaction.size());
  }
  const std::string queue = stage.new_key(shard);
  const std::string other_queue = stage.new_key(*stage.shuffled_shards()[0]);
  std::deque<Repeater> consumers;
  for (std::uint64_t left = stage.random.between(2, 6); left > 0; --left) {
    const Command pop =
        stage.random.chance(1, 4) ? Command{"BLPOP", queue, other_queue, "0"} : Command{"BLPOP", queue, "0"};
    consumers.emplace_back(cluster, any_port(), Pipeline{pop}, 1);
  }
  stage.wait(stage.random.between(50'000, 300'000));
  // The producer starts when the consumers have been blocked for a while, so that their withdrawal races with its jobs.
  Repeater producer(cluster, cluster.start_standalone_proxy({&node}), {{"RPUSH", queue, "job"}},
                    stage.random.between(1, 8));
  stage.await(5 * kOneSecond_us, "the producer gets no reply", [&] { return producer.answered > 0; });
  stage.wait(stage.random.skewed(100, 50'000));

  stage.count_fault(FaultKind::kTerminate);
  const std::uint64_t life = node.life();
  node.terminate();
  stage.await(8 * kOneSecond_us, "the node does not exit", [&] { return !node.up() || node.life() != life; });
  producer.paused = true;
  stage.heal();
  stage.wait(2 * kOneSecond_us);

  for (std::size_t i = 0; i < writers.size(); ++i) {
    stage.require(writers[i].closed, "a client outlives its node");
    for (std::size_t key = 0; key < 2; ++key) {
      const std::uint64_t stored = number_in(stage.must({"GET", counters[i][key]}));
      stage.require(stored == writers[i].successes[key], std::to_string(stored) + " increments have run, and " +
                                                             std::to_string(writers[i].successes[key]) +
                                                             " were answered");
    }
  }
  for (const auto& [key, client] : transactions) {
    stage.require(number_in(stage.must({"GET", key})) == client.successes.back(),
                  "a transaction across shards has run, and was not answered");
  }
  stage.require(producer.errors.empty() && !producer.closed, "a standalone proxy's client notices the stop");
  auto jobs = static_cast<std::uint64_t>(stage.must({"LLEN", queue}).integer);
  for (const Repeater& consumer : consumers) jobs += consumer.successes[0];
  stage.require(jobs == producer.successes[0], "a job is neither received nor queued");
}

// The leader is cut off from its peers, but not from the proxy. For seconds it still reports that it is the leader.
void play_deposed_leader(Stage& stage) {
  Shard& shard = stage.home();
  Node& stubborn = *shard.nodes().front();
  stage.await(20 * kOneSecond_us, "the preferred node does not lead", [&] { return shard.leader() == &stubborn; });
  ProxyPort& proxy = stage.cluster.start_standalone_proxy({&shard.any_node(stage.random)});
  const std::string key = stage.new_key(shard);
  Repeater writer(stage.cluster, proxy, {{"INCR", key}}, stage.random.between(1, 4));
  stage.await(5 * kOneSecond_us, "the writer gets no reply", [&] { return writer.answered > 0; });
  stage.wait(stage.random.skewed(1'000, kOneSecond_us));

  stage.count_fault(FaultKind::kPartition);
  for (const auto& node : shard.nodes()) {
    if (node.get() != &stubborn) stage.cut_between(stubborn, *node);
  }
  stage.await(10 * kOneSecond_us, "no other node is elected",
              [&] { return shard.leader() != nullptr && shard.leader() != &stubborn; });
  const std::uint64_t answered = writer.answered;
  stage.await(kOneSecond_us, "the proxy stays with a deposed leader", [&] { return writer.answered > answered; });
  writer.paused = true;
  stage.heal();
  stage.wait(kOneSecond_us);
  stage.require(writer.errors.empty() && !writer.closed, "the writer notices the failover");
  stage.require(number_in(stage.must({"GET", key})) == writer.successes[0], "an increment is lost or has run twice");
}

// All nodes are lost with writes in flight, and one of them is recovered as a new cluster.
void play_restored_cluster(Stage& stage) {
  Shard& shard = stage.home();
  ProxyPort& proxy = stage.cluster.start_standalone_proxy({&shard.any_node(stage.random)});
  const std::string key = stage.new_key(shard);
  Repeater writer(stage.cluster, proxy, {{"INCR", key}}, stage.random.between(1, 8));
  stage.await(5 * kOneSecond_us, "the writer gets no reply", [&] { return writer.answered > 0; });
  stage.wait(stage.random.skewed(1'000, 300'000));

  stage.count_fault(FaultKind::kOldCopy);
  shard.lose();
  stage.wait(stage.random.between(20'000, 3 * kOneSecond_us));
  const std::uint64_t acknowledged = writer.successes[0];
  Node& survivor = shard.any_node(stage.random);
  stage.recover_alone(survivor);
  const std::uint64_t restored = number_in(stage.ask(Address{&survivor}, {{"GET", key}}).reply);
  stage.await(5 * kOneSecond_us, "a client stays connected after a restore",
              [&] { return writer.closed || writer.successes[0] > acknowledged; });
  Repeater reader(stage.cluster, proxy, {{"GET", key}}, 1);
  stage.await(5 * kOneSecond_us, "the proxy does not serve the restored cluster",
              [&] { return reader.successes[0] > 0; });
  const std::uint64_t stored = number_in(stage.ask(Address{&survivor}, {{"GET", key}}).reply);
  stage.require(stored == restored && writer.successes[0] == acknowledged, "a write is sent to the restored cluster");
}

}  // namespace redraft::sim::shards
