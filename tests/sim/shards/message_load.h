#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/shards/stage.h"
#include "tests/sim/shards/strict_client.h"

namespace redraft::sim::shards {

// The publishers and subscribers of a proxy. Publishers use every form of PUBLISH, and each write raises a keyspace
// event. In the end, every subscriber must have got the sequences that a replay of the committed logs gives.
class MessageLoad {
 public:
  MessageLoad(Stage& stage, ClientPort& port);

  // Subscribes the first clients, and runs the cluster until that is confirmed.
  void start();
  // Lets one client publish, subscribe or ping.
  void step();
  // Returns a request that has no reply yet.
  [[nodiscard]] std::optional<std::string> unanswered() const;
  // Requires a calm cluster.
  void check();
  void leave(bool closes);

 private:
  struct Publisher {
    Publisher(Cluster& cluster, ClientPort& port, std::uint64_t id)
        : client(cluster, port, 200 + id), name("p" + std::to_string(id) + "-") {}

    StrictClient client;
    std::string name;
    std::uint64_t messages = 0;
  };
  struct Listener {
    Subscriber& client;
    Pipeline requests;
    std::size_t replies = 0;  // that it must get besides the messages
    // The first message in `published_` that it must get: the next one after its subscriptions were confirmed.
    std::optional<std::size_t> first_owed = {};
  };

  void subscribe();
  void ping(Listener& listener);
  void publish(Publisher& publisher);
  [[nodiscard]] std::string next_message(Publisher& publisher);
  [[nodiscard]] std::string next_key();
  [[nodiscard]] std::string any_channel();

  Stage& stage_;
  ClientPort& port_;
  Random random_;
  std::vector<std::string> tags_;
  std::deque<Publisher> publishers_;
  std::deque<Listener> listeners_;
  std::vector<std::string> published_;  // the texts of the messages, and the keys whose events are messages too
};

}  // namespace redraft::sim::shards
