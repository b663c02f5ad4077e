// A scenario in which the nodes of a shard are in three zones, and a proxy is in the zone of a follower
// (docs/internals/decisions/0040-read-marks.md).

#include <algorithm>
#include <array>
#include <deque>
#include <string>
#include <utility>

#include "tests/sim/shards/scenarios.h"
#include "tests/sim/shards/stage.h"

namespace redraft::sim::shards {
namespace {

// Reads a counter, and fails the run if a read misses an increment that was acknowledged before the read was sent.
class CounterReader final : public ClientEnd {
 public:
  CounterReader(Cluster& cluster, ClientPort& port, std::string key, const std::uint64_t& acknowledged)
      : cluster_(cluster),
        port_(port),
        key_(std::move(key)),
        acknowledged_(acknowledged),
        number_(port.client_connects(*this, 1)) {}

  // Sends a read of any kind, even if earlier ones are unanswered.
  void read() {
    const std::array<Pipeline, 5> kinds{Pipeline{{"GET", key_}}, Pipeline{{"MGET", key_, key_}},
                                        Pipeline{{"EVAL", "return redis.call('get', KEYS[1])", "1", key_}},
                                        in_transaction({{"GET", key_}}),
                                        Pipeline{{"WATCH", key_}, {"GET", key_}, {"UNWATCH"}}};
    send(kinds[cluster_.random.below(kinds.size())]);
  }
  void get(std::uint64_t count) {
    for (; count > 0; --count) send({{"GET", key_}});
  }
  void keep_reading() {
    if (stopped) return;
    read();
    cluster_.schedule.after(cluster_.random.skewed(2'000, 100'000), [this] { keep_reading(); });
  }
  [[nodiscard]] bool waits() const { return !minimums_.empty(); }

  void on_bytes(std::uint64_t, std::string_view bytes) override {
    input_ += bytes;
    for (resp::ReplyRead read = resp::read_reply(input_); read.outcome == resp::ReplyRead::Outcome::kReply;
         read = resp::read_reply(input_)) {
      input_.erase(0, read.consumed);
      take(read.reply.elements.empty() ? read.reply : read.reply.elements.front());
    }
  }
  void on_closed(std::uint64_t) override { cluster_.fail("a reader is closed"); }

  bool stopped = false;
  std::uint64_t answered_us = 0;

 private:
  void send(const Pipeline& pipeline) {
    std::string bytes;
    for (const Command& command : pipeline) bytes += encode(command);
    minimums_.push_back(acknowledged_);
    ++cluster_.outcome.requests;
    port_.client_sends(number_, std::move(bytes));
  }

  void take(const resp::Reply& reply) {
    if (reply.text == "OK" || reply.text == "QUEUED") return;
    if (reply.type == resp::Reply::Type::kError) return cluster_.fail("a read gets " + reply.text);
    if (std::stoull(reply.text) < minimums_.front()) {
      cluster_.fail("a read gets " + reply.text + " after " + std::to_string(minimums_.front()) + " was acknowledged");
    }
    minimums_.pop_front();
    answered_us = cluster_.now_us();
    ++cluster_.outcome.answered;
  }

  Cluster& cluster_;
  ClientPort& port_;
  const std::string key_;
  const std::uint64_t& acknowledged_;
  const std::uint64_t number_;
  std::string input_;
  std::deque<std::uint64_t> minimums_;  // for the unanswered reads
};

void await_replies(Stage& stage, const CounterReader& reader) {
  stage.await(10 * kOneSecond_us, "a read gets no reply", [&] { return !reader.waits(); });
}

// A read with a ReadIndex round takes two round trips. A proxy with few requests asks the nodes of other shards only
// every ten seconds, so it may need that long to find a follower that has returned.
void require_one_round_trip(Stage& stage, CounterReader& reader) {
  const std::uint64_t round_trip_us = 2 * stage.cluster.plan.zone_delay_us;
  stage.retry(15 * kOneSecond_us, "reads take more than one round trip", [&] {
    for (int i = 0; i < 5; ++i) {
      const std::uint64_t sent_us = stage.cluster.now_us();
      stage.random.chance(1, 3) ? reader.get(stage.random.between(2, 20)) : reader.read();
      await_replies(stage, reader);
      if (reader.answered_us - sent_us > round_trip_us * 3 / 2) return false;
    }
    return true;
  });
}

}  // namespace

// Reads take one round trip, and stay linearizable while the near follower fails, or while the leader is deposed
// without knowing it. The near follower can often still send to that leader.
void play_distant_reads(Stage& stage) {
  Cluster& cluster = stage.cluster;
  Shard& shard = *stage.shuffled_shards()[0];
  Node& stubborn = *shard.nodes().front();
  const auto await_stubborn = [&] {
    stage.await(20 * kOneSecond_us, "the preferred node does not lead", [&] { return shard.leader() == &stubborn; });
  };
  await_stubborn();
  const std::uint64_t zone = stage.random.between(1, 2);
  Node& near = *shard.nodes()[zone];
  Node& far = *shard.nodes()[3 - zone];
  const bool is_standalone = stage.random.chance(3, 4);
  ProxyPort& proxy = is_standalone ? cluster.start_standalone_proxy({&near}) : cluster.proxy_port(near);
  proxy.ignore_cuts();

  const std::string key = stage.new_key(shard);
  auto acknowledged = static_cast<std::uint64_t>(stage.must({"INCR", key}).integer);
  const auto increment = [&] {
    stage.retry(10 * kOneSecond_us, "no write succeeds", [&] {
      const Answer answer = stage.ask(stage.main_port(shard), {{"INCR", key}});
      if (succeeded(answer)) acknowledged = static_cast<std::uint64_t>(answer.reply.integer);
      return succeeded(answer);
    });
  };
  // A stalled reader makes the proxy look for another leader, so some runs have no busy readers.
  CounterReader reader(cluster, proxy, key, acknowledged);
  require_one_round_trip(stage, reader);
  std::deque<CounterReader> busy;
  for (std::uint64_t left = stage.random.below(3); left > 0; --left) {
    busy.emplace_back(cluster, proxy, key, acknowledged).keep_reading();
  }

  if (is_standalone && stage.random.chance(1, 4)) {
    const bool stops = stage.random.chance(1, 2);
    stage.count_fault(stops ? FaultKind::kPause : FaultKind::kKill);
    stops ? near.pause() : near.kill();
  } else {
    stage.count_fault(FaultKind::kOneWay);
    stage.cut_between(stubborn, far);
    cluster.network.cut(stubborn.id(), near.id());
    if (stage.random.chance(1, 4)) cluster.network.cut(near.id(), stubborn.id());
    stage.await(10 * kOneSecond_us, "no other node is elected",
                [&] { return shard.leader() != nullptr && shard.leader() != &stubborn; });
  }
  for (std::uint64_t left = stage.random.between(1, 5); left > 0; --left) {
    increment();
    reader.read();
    await_replies(stage, reader);
  }

  near.resume();
  for (CounterReader& other : busy) other.stopped = true;
  stage.heal();
  await_stubborn();
  for (const CounterReader& other : busy) await_replies(stage, other);
  increment();
  require_one_round_trip(stage, reader);
}

}  // namespace redraft::sim::shards
