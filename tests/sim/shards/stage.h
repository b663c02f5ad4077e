#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "tests/sim/shards/operator.h"

namespace redraft::sim::shards {

inline constexpr std::uint64_t kOneSecond_us = 1'000'000;

using Pipeline = std::vector<Command>;

// Where a client connects.
struct Address {
  Node* node = nullptr;
  bool proxied = false;
};

// Returns true if the request has run and its reply is no error.
[[nodiscard]] bool succeeded(const Answer& answer);
[[nodiscard]] std::string describe(const resp::Reply& reply);
[[nodiscard]] std::string describe(const Answer& answer);
[[nodiscard]] Pipeline in_transaction(Pipeline commands);

// A connection that sends its requests once, and then collects everything that arrives.
class Subscriber final : public ClientEnd {
 public:
  Subscriber(ClientPort& port, const Pipeline& requests);

  void send(const Command& request) { port_.client_sends(number_, encode(request)); }
  [[nodiscard]] const std::vector<resp::Reply>& received() const { return received_; }
  // Returns how many of the replies and messages so far have this string as an element, at any depth.
  [[nodiscard]] std::size_t count(std::string_view word) const;
  [[nodiscard]] bool closed() const { return closed_; }

  void on_bytes(std::uint64_t token, std::string_view bytes) override;
  void on_closed(std::uint64_t) override { closed_ = true; }

 private:
  ClientPort& port_;
  const std::uint64_t number_;
  std::string input_;
  std::vector<resp::Reply> received_;
  bool closed_ = false;
};

// The cluster of a scenario, and the steps from which scenarios are written. The functions that run the cluster do not
// return once the run has failed, so they must not be called from a callback.
class Stage {
 public:
  using Handler = std::function<void(const std::vector<Answer>&)>;

  explicit Stage(const ShardPlan& plan) : cluster(plan) {}

  // Creates the cluster, and runs the plan's scenario.
  [[nodiscard]] Outcome play();

  // ---- Choices
  [[nodiscard]] Shard& home() const { return *cluster.shards().front(); }
  // Returns the shards that serve slots, in a random order.
  [[nodiscard]] std::vector<Shard*> shuffled_shards();
  // Returns a key of the shard that is a hash tag, and whose slot no other key has.
  [[nodiscard]] std::string new_key(const Shard& shard);
  [[nodiscard]] Address main_port(const Shard& shard);
  [[nodiscard]] Address proxy_port(const Shard& shard);
  // Returns the main port of the shard's leader, or the proxy port of one of its nodes.
  [[nodiscard]] Address any_port(const Shard& shard);

  // ---- Requests. A client connects again for its next request after a refusal, and never resends anything.
  [[nodiscard]] Client& connect(Address address);
  [[nodiscard]] Subscriber& subscribe(Address address, const Pipeline& requests);
  [[nodiscard]] Subscriber& subscribe(ClientPort& port, const Pipeline& requests) {
    return subscribers_.emplace_back(port, requests);
  }
  std::vector<Answer> ask(Client& client, Pipeline pipeline);
  // Sends the pipeline on a new connection, and returns the last answer.
  Answer ask(Address address, Pipeline pipeline);
  // Sends the command to the shard of its first argument until it has run. Fails the run if its reply is an error.
  resp::Reply must(const Command& command);
  // Sends the pipeline on a new connection, and returns at once.
  void send(Address address, Pipeline pipeline, Handler handler = {});
  // Like `send`, but sends the pipeline again after each answer and a pause, until `stop_repeating`.
  void repeat(Address address, const Pipeline& pipeline, std::uint64_t pause_us, const Handler& handler = {});
  void stop_repeating() { ++repetition_; }

  // ---- The operator and faults
  // Completes the cluster if the plan starts it with fewer shards, and gives all shards slots.
  void grow();
  // Starts one job that moves the slots of the keys, which are on one shard.
  void start_move(const std::vector<std::string>& keys, Shard& target);
  void await_move(const std::string& key, Shard& target, std::uint64_t limit_us);
  // Kills all nodes of the shard, cuts their power, or kills just enough of them to end its quorum.
  void take_down(Shard& shard);
  // Does what `redraft-admin recover` does, and starts the node.
  void recover_alone(Node& node, bool reattaches = false);
  void cut_between(const Node& one, const Node& other);
  // Ends all cuts, starts all nodes, and waits until the cluster has settled.
  void heal();
  void count_fault(FaultKind kind);

  // ---- Time and checks
  void wait(std::uint64_t time_us);
  // Fails the run with `failure` unless the condition comes true in time.
  void await(std::uint64_t limit_us, const std::string& failure, const std::function<bool()>& condition);
  // Like `await`, but the attempt may send requests, and is repeated only ten times a second.
  void retry(std::uint64_t limit_us, const std::string& failure, const std::function<bool()>& attempt);
  void require(bool holds, const std::string& failure);

  Cluster cluster;
  Random random{cluster.random.next()};

 private:
  struct Failed {};

  void end_if_failed() const;
  void send_again(Client& client, const Pipeline& pipeline, std::uint64_t pause_us, const Handler& handler);
  void run(Client& client, Pipeline pipeline, Handler handler);

  Load load_{cluster};
  Operator operator_{cluster, load_};
  std::deque<Client> clients_;
  std::map<const Client*, Address> addresses_;  // only looked up
  std::deque<Subscriber> subscribers_;
  store::SlotSet used_slots_;
  std::uint64_t repetition_ = 0;
  std::string last_answer_;
};

}  // namespace redraft::sim::shards
