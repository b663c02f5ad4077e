// Leaders and links fail while clients work at a standalone proxy, or at a proxy port whose node stays up. Each client
// has its own keys, so a single store without failures can tell all its replies in advance.

#include <algorithm>
#include <array>
#include <deque>
#include <optional>
#include <string>

#include "server/commands/feature_level.h"
#include "server/store/slot.h"
#include "server/store/store.h"
#include "tests/sim/model.h"
#include "tests/sim/reference.h"
#include "tests/sim/shards/message_load.h"
#include "tests/sim/shards/scenarios.h"
#include "tests/sim/shards/stage.h"
#include "tests/sim/shards/strict_client.h"

namespace redraft::sim::shards {
namespace {

constexpr int kFailovers = 5;
constexpr std::size_t kUnansweredMax = 40;  // of a client, before it sends another pipeline

// Generates one client's requests, and runs each on the reference store to get its reply.
class Worker {
 public:
  Worker(Stage& stage, ClientPort& port, std::uint64_t id, Reference& reference)
      : client(stage.cluster, port, id),
        feeder(stage.cluster, port, id + 100),
        cluster_(stage.cluster),
        reference_(reference),
        random_(stage.random.next()) {
    const std::vector<Shard*> shards = stage.shuffled_shards();
    for (std::string& tag : tags_) tag = stage.new_key(*shards[random_.below(shards.size())]);
    depth_max_ = random_.chance(1, 4) ? 1 : random_.between(2, 10);
  }

  void send_pipeline() {
    if (client.unanswered() > (random_.chance(1, 3) ? kUnansweredMax : 0)) return;
    for (std::uint64_t left = random_.between(1, depth_max_); left > 0; --left) add_request();
    client.flush();
  }

  void read_everything() {
    for (const std::string& tag : tags_) {
      add({"MGET", tag + "count", tag + "text", tag + "large"});
      add({"LRANGE", tag + "list", "0", "-1"});
      add({"LLEN", tag + "queue"});
    }
    client.flush();
  }

  [[nodiscard]] const std::string& any_tag() { return tags_[random_.below(tags_.size())]; }

  StrictClient client;
  StrictClient feeder;  // pushes the elements for which `client` blocks

 private:
  [[nodiscard]] resp::Reply predict(const Command& command) { return reference_.apply(command, {}, 0); }
  void add(const Command& command) { client.add(command, predict(command)); }

  [[nodiscard]] Command draw_write(const std::string& tag) {
    const std::string value = std::to_string(++values_);
    const std::array<Command, 5> writes{Command{"INCR", tag + "count"}, Command{"INCR", tag + "count"},
                                        Command{"SET", tag + "text", value, "GET"},
                                        Command{"RPUSH", tag + "list", value}, Command{"LPOP", tag + "list"}};
    return writes[random_.below(writes.size())];
  }

  [[nodiscard]] Command draw_read(const std::string& tag) {
    const std::array<Command, 4> reads{Command{"GET", tag + "count"}, Command{"GET", tag + "text"},
                                       Command{"LRANGE", tag + "list", "-2", "-1"},
                                       Command{"MGET", tag + "count", any_tag() + "count"}};
    return reads[random_.below(reads.size())];
  }

  void add_request() {
    const std::string& tag = any_tag();
    const std::uint64_t dice = random_.below(40);
    if (dice < 13) return add(draw_write(tag));
    if (dice < 24) return add(draw_read(tag));
    if (dice < 28) return add_transaction(tag);
    if (dice < 31) return add({"EVAL", "return redis.call('INCRBY', KEYS[1], 2)", "1", tag + "count"});
    if (dice == 31) return add({"EVAL", "return redis.call('GET', KEYS[1])", "1", tag + "count"});
    if (dice == 32) return add({"LMOVE", tag + "list", any_tag() + "list", "LEFT", "RIGHT"});
    if (dice == 33) return add({"MSET", tag + "text", std::to_string(++values_), any_tag() + "count", "0"});
    if (dice == 34) return add_without_effect(tag);
    if (dice == 35) return add_large_value(tag);
    if (dice < 38) return add_silent_writes();
    add_blocking_pop();
  }

  void add_transaction(const std::string& tag) {
    std::vector<resp::Reply> replies;
    client.add({"MULTI"}, reply::simple("OK"));
    for (std::uint64_t left = random_.between(1, 3); left > 0; --left) {
      const std::string& used = random_.chance(1, 4) ? any_tag() : tag;
      const Command command = random_.chance(2, 3) ? draw_write(used) : draw_read(used);
      client.add(command, reply::simple("QUEUED"));
      replies.push_back(predict(command));
    }
    client.add({"EXEC"}, reply::array(std::move(replies)));
  }

  // The leader answers these requests without the log.
  void add_without_effect(const std::string& tag) {
    if (random_.chance(1, 2)) return client.add({"ECHO", tag}, reply::bulk(tag));
    client.add({"INCR", tag, "x"}, reply::error("ERR wrong number of arguments for 'incr' command"));
  }

  // The reply is the previous value. It is sometimes too long for the proxy to buffer without a session.
  void add_large_value(const std::string& tag) {
    const std::size_t size = random_.chance(1, 8) ? 70'000 : 5'000;
    add({"SET", tag + "large", std::to_string(++values_) + std::string(size, '.'), "GET"});
  }

  void add_silent_writes() {
    const bool skips_one = random_.chance(1, 3);
    client.add_silent({"CLIENT", "REPLY", skips_one ? "SKIP" : "OFF"});
    for (std::uint64_t left = skips_one ? 1 : random_.between(1, 3); left > 0; --left) {
      const Command command = draw_write(any_tag());
      client.add_silent(command);
      static_cast<void>(predict(command));
    }
    if (!skips_one) client.add({"CLIENT", "REPLY", "ON"}, reply::simple("OK"));
  }

  void add_blocking_pop() {
    if (random_.chance(1, 6)) return client.add({"BLPOP", any_tag() + "empty", "0.02"}, reply::null_array());
    const std::string queue = tags_[0] + "queue";
    client.add({"BLPOP", queue, "0"}, reply::array({reply::bulk(queue), reply::bulk(std::to_string(++pops_))}));
    cluster_.schedule.after(random_.skewed(100, 200'000), [this, queue] {
      feeder.add({"RPUSH", queue, std::to_string(++pushes_)}, std::nullopt);
      feeder.flush();
    });
  }

  Cluster& cluster_;
  Reference& reference_;
  Random random_;
  std::array<std::string, 2> tags_;
  std::uint64_t depth_max_ = 1;
  std::uint64_t values_ = 0;
  std::uint64_t pops_ = 0;
  std::uint64_t pushes_ = 0;
};

// With kAnyNode the proxy is a standalone one.
enum class Victims : std::uint8_t { kLeaders, kLinks, kAnyNode };

class FailoverRun {
 public:
  FailoverRun(Stage& stage, Victims victims)
      : stage_(stage),
        victims_(victims),
        cluster_(stage.cluster),
        host_(victims == Victims::kAnyNode ? nullptr : stage.proxy_port(*stage.shuffled_shards()[0]).node),
        port_(host_ != nullptr
                  ? cluster_.proxy_port(*host_)
                  : cluster_.start_standalone_proxy({&stage.shuffled_shards()[0]->any_node(stage.random)})) {
    reference_.begin_entry(1, kWallAtStart_ms, commands::kNewestLevel);
    if (stage.random.chance(1, 2)) port_.ignore_cuts();
    for (std::uint64_t id = stage.random.between(2, 4); id > 0; --id)
      workers_.emplace_back(stage, port_, id, reference_);
  }

  void play_with_messages() {
    messages_.emplace(stage_, port_);
    play();
  }

  void play() {
    stage_.wait(host_ != nullptr ? 200'000 : 500'000);  // the proxy learns the shards
    if (messages_) messages_->start();
    for (int round = 0; round < kFailovers; ++round) {
      Shard& shard = *stage_.shuffled_shards()[0];
      if (victims_ == Victims::kAnyNode && stage_.random.chance(1, 4)) fail_while_idle(shard);
      if (cluster_.shards().size() > 1 && stage_.random.chance(1, 3)) move_busy_slot();
      work_for(stage_.random.skewed(2'000, 30'000));
      if (victims_ == Victims::kLinks) disturb_links();
      if (victims_ == Victims::kAnyNode && stage_.random.chance(1, 4)) disturb_links();
      if (victims_ == Victims::kAnyNode && stage_.random.chance(1, 4)) {
        strike(shard, shard.any_node(stage_.random));
      } else if (victims_ != Victims::kLinks || stage_.random.chance(1, 3)) {
        strike(shard, *stage_.main_port(shard).node);
      }
      work_for(stage_.random.skewed(1'000, 10'000));
      if (victims_ == Victims::kLinks && stage_.random.chance(1, 2)) disturb_links();
      // The successor sometimes fails too, at about the time when the proxy asks it for the outcome.
      if (faults_ > 0 && stage_.random.chance(1, 3)) strike_successor(shard);
      await_replies();
      stage_.heal();
      stage_.await(5 * kOneSecond_us, "a node stays paused", [this] { return faults_ == 0; });
    }
    for (Worker& worker : workers_) worker.read_everything();
    await_replies();
    if (messages_) messages_->check();
    check_that_sessions_end();
  }

 private:
  void work_for(std::uint64_t time_us) {
    for (const std::uint64_t end_us = cluster_.now_us() + time_us; cluster_.now_us() < end_us;) {
      if (messages_) messages_->step();
      if (!messages_ || stage_.random.chance(1, 4)) workers_[stage_.random.below(workers_.size())].send_pipeline();
      stage_.wait(stage_.random.skewed(50, 3'000));
    }
  }

  // An idle standalone proxy has paused its heartbeats.
  void fail_while_idle(Shard& shard) {
    stage_.wait(1'500'000);
    strike(shard, *stage_.main_port(shard).node);
    stage_.wait(stage_.random.skewed(1'000, 1'500'000));
    work_for(10'000);
    await_replies();
    stage_.await(5 * kOneSecond_us, "a node stays paused", [this] { return faults_ == 0; });
    stage_.heal();
  }

  // Sessions stay on their shard when a slot moves.
  void move_busy_slot() {
    const std::string& tag = workers_[stage_.random.below(workers_.size())].any_tag();
    const std::vector<Shard*> shards = stage_.shuffled_shards();
    stage_.start_move({tag}, *shards[shards[0] == cluster_.owner_of(store::slot_of(tag)) ? 1 : 0]);
  }

  // A stall may end before or after either side takes it for silence. A reset may reach the node long after the proxy.
  void disturb_links() {
    ProxySockets& sockets = port_.sockets();
    if (stage_.random.chance(2, 3)) {
      stage_.count_fault(FaultKind::kSlowLink);
      sockets.stall(stage_.random.between(1'000, 1'500'000));
      work_for(stage_.random.skewed(100, 20'000));
    }
    if (stage_.random.chance(1, 2)) {
      stage_.count_fault(FaultKind::kReset);
      sockets.reset(stage_.random.skewed(10, 400'000));
    }
  }

  // The port's own node is only cut off, because its clients would otherwise be disconnected.
  void strike(Shard& shard, Node& leader) {
    constexpr std::array kKinds{FaultKind::kPartition, FaultKind::kKill,      FaultKind::kKill,       FaultKind::kPower,
                                FaultKind::kPause,     FaultKind::kTerminate, FaultKind::kPowerOfMany};
    const FaultKind kind = kKinds[&leader == host_ ? 0 : stage_.random.below(kKinds.size())];
    stage_.count_fault(kind);
    for (const auto& node : shard.nodes()) {
      if (kind == FaultKind::kPartition && node.get() != &leader) stage_.cut_between(leader, *node);
      if (kind == FaultKind::kPowerOfMany && node.get() != host_ && node->up()) node->cut_power();
    }
    if (kind == FaultKind::kPartition && host_ == nullptr && stage_.random.chance(1, 2)) {
      port_.sockets().unreachable.insert(&leader);
    }
    if (kind == FaultKind::kKill) leader.kill();
    if (kind == FaultKind::kPower) leader.cut_power();
    if (kind == FaultKind::kPause) leader.pause();
    if (kind == FaultKind::kTerminate) leader.terminate();
    ++faults_;
    cluster_.schedule.after(stage_.random.between(&leader == host_ ? 500'000 : 20'000, 1'200'000),
                            [this, &shard, &leader] {
                              cluster_.network.heal_all();
                              port_.sockets().unreachable.clear();
                              leader.resume();
                              shard.start_nodes();
                              --faults_;
                            });
  }

  void strike_successor(Shard& shard) {
    const std::uint64_t leaders = shard.observer().leaders();
    if (!cluster_.run_until(kOneSecond_us, [&] { return shard.observer().leaders() != leaders; })) return;
    work_for(stage_.random.skewed(100, 30'000));
    if (Node* const leader = shard.leader(); leader != nullptr && !leader->paused()) strike(shard, *leader);
  }

  void await_replies() {
    const auto waits = [](const Worker& one) { return one.client.unanswered() + one.feeder.unanswered() != 0; };
    const auto publishers_wait = [this] { return messages_ && messages_->unanswered(); };
    const auto is_done = [&] { return std::ranges::none_of(workers_, waits) && !publishers_wait(); };
    if (cluster_.run_until(20 * kOneSecond_us, is_done)) return;
    stage_.wait(0);  // ends a run that has failed otherwise
    if (publishers_wait()) stage_.require(false, *messages_->unanswered() + " gets no reply");
    const Worker& late = *std::ranges::find_if(workers_, waits);
    stage_.require(false,
                   (late.feeder.unanswered() != 0 ? late.feeder : late.client).describe_oldest() + " gets no reply");
  }

  [[nodiscard]] bool stores_sessions() const {
    return std::ranges::any_of(cluster_.nodes(), [](Node* node) {
      const store::SessionTable& table = node->replica().store()->session_table();
      return table.size() != 0 || table.reply_bytes() != 0;
    });
  }

  // The sessions of a proxy that has died expire with the first entry after their time.
  void check_that_sessions_end() {
    const bool dies = stage_.random.chance(1, 8) && host_ != nullptr;
    for (Worker& worker : workers_) {
      worker.client.leave(!dies);
      worker.feeder.leave(!dies);
    }
    if (messages_) messages_->leave(!dies);
    if (dies) host_->kill();
    stage_.wait(300'000);
    stage_.heal();
    if (!stores_sessions()) return;
    stage_.wait((store::SessionTable::kClosedKept_ms + 1'000) * kMillisecond_us);
    for (const Shard* shard : stage_.shuffled_shards()) stage_.must({"INCR", stage_.new_key(*shard)});
    stage_.heal();
    stage_.require(!stores_sessions(), "a session is left a minute after all clients have gone");
  }

  Stage& stage_;
  const Victims victims_;
  Cluster& cluster_;
  Node* const host_;  // has the proxy port, if that is no standalone proxy
  ProxyPort& port_;
  Reference reference_;
  std::deque<Worker> workers_;
  std::optional<MessageLoad> messages_;
  int faults_ = 0;  // that have not ended yet
};

}  // namespace

void play_failover(Stage& stage) {
  FailoverRun(stage, Victims::kLeaders).play();
}

void play_broken_links(Stage& stage) {
  FailoverRun(stage, Victims::kLinks).play();
}

void play_standalone_proxy(Stage& stage) {
  FailoverRun(stage, Victims::kAnyNode).play();
}

void play_messages(Stage& stage) {
  constexpr std::array kVictims{Victims::kAnyNode, Victims::kAnyNode, Victims::kLeaders, Victims::kLinks};
  FailoverRun(stage, kVictims[stage.random.below(kVictims.size())]).play_with_messages();
}

// Workers wait for jobs at a follower, which stops or is cut off. The jobs that come later must not go to them.
void play_silent_proxy(Stage& stage) {
  Shard& shard = stage.home();
  Node& leader = *stage.main_port(shard).node;
  Node& host = **std::ranges::find_if(shard.nodes(), [&leader](const auto& node) { return node.get() != &leader; });
  const std::string queue = stage.new_key(shard);
  const std::uint64_t workers = stage.random.between(1, 5);
  for (std::uint64_t i = 0; i < workers; ++i) stage.send({&host, true}, {{"BRPOP", queue, "0"}});
  stage.await(5 * kOneSecond_us, "the workers do not block",
              [&] { return leader.replica().store()->waiters().size() == workers; });
  const bool stops = stage.random.chance(1, 2);
  stage.count_fault(stops ? FaultKind::kPause : FaultKind::kPartition);
  stops ? host.pause() : stage.cut_between(host, leader);
  stage.wait(stage.cluster.plan.election_timeout_ms * kMillisecond_us + 800'000);
  for (std::uint64_t i = 0; i < workers; ++i) stage.ask({&leader, false}, {{"LPUSH", queue, "job"}});
  const resp::Reply length = stage.ask({&leader, false}, {{"LLEN", queue}}).reply;
  stage.require(length.text == std::to_string(workers), "a job goes to a worker whose proxy is silent");
  host.resume();
}

}  // namespace redraft::sim::shards
