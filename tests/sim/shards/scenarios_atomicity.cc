// Scenarios in which a command across shards has to run whole, once, and without changing expiry times.

#include <algorithm>
#include <deque>
#include <memory>
#include <optional>

#include "server/store/slot.h"
#include "server/store/store.h"
#include "tests/sim/shards/scenarios.h"
#include "tests/sim/shards/stage.h"

namespace redraft::sim::shards {
namespace {

// Nodes that crash in one command have skipped it or halted after this time.
constexpr std::uint64_t kCrashesEnd_us = 8 * kOneSecond_us;

// Kills the nodes of one shard whenever they apply a write to one key, as the OOM killer would.
class MemoryShortage final : public Cluster::Listener {
 public:
  MemoryShortage(Cluster& cluster, const Shard& shard, const std::string& key) : cluster_(cluster) {
    for (const auto& node : shard.nodes()) killers_.emplace_back(*node, key);
    for (const auto& node : shard.nodes()) turn_over(*node);
    cluster_.listener = this;
  }
  ~MemoryShortage() override {
    cluster_.listener = nullptr;
    for (Killer& killer : killers_) {
      store::Store* const store = killer.node.up() ? killer.node.replica().store() : nullptr;
      if (store != nullptr) store->observe_mutations(nullptr);
    }
  }

  void started(Node& node, store::Store& store) override {
    for (Killer& killer : killers_) {
      if (&killer.node == &node) store.observe_mutations(&killer);
    }
  }
  // A snapshot from a peer replaces the store.
  void turn_over(Node& node) override {
    if (store::Store* const store = node.replica().store()) started(node, *store);
  }

 private:
  struct Killer final : store::MutationObserver {
    Killer(Node& victim, std::string fatal_key) : node(victim), key(std::move(fatal_key)) {}
    void key_mutated(std::uint32_t, std::string_view name, bool) override {
      if (name == key && node.apply_record()->running()) node.crash(replica::CrashKind::kKill);
    }
    void database_mutated() override {}

    Node& node;
    std::string key;
  };

  Cluster& cluster_;
  std::deque<Killer> killers_;
};

// Returns a port that accepts a command whose first key is on the shard.
Address port_for(Stage& stage, const Shard& shard) {
  return stage.random.chance(1, 2) ? stage.main_port(shard) : stage.proxy_port(*stage.shuffled_shards()[0]);
}

std::string value_of(Stage& stage, const std::string& key) {
  return stage.must({"GET", key}).text;
}

// A key with an expiry time, and a request that uses it together with another key and sets no expiry time.
struct ExpiringUse {
  Pipeline create;
  Command remaining;  // returns the TTL in milliseconds
  Pipeline use;
};

ExpiringUse draw_expiring_use(Random& random, const std::string& own, const std::string& key, std::uint64_t ttl_ms) {
  const std::string ttl = std::to_string(ttl_ms);
  const auto script = [&](const std::string& call) {
    return Command{"EVAL", "return redis.call(" + call + ")", "2", own, key};
  };
  const Command expire{"PEXPIRE", key, ttl};
  const Command remaining{"PTTL", key};
  switch (random.below(6)) {
    case 0:
      return {{{"SET", key, "0"}, expire}, remaining, {script("'INCR', KEYS[2]")}};
    case 1:
      return {{{"RPUSH", key, "a"}, expire}, remaining, {{"RPUSH", own, "b"}, {"LMOVE", own, key, "LEFT", "RIGHT"}}};
    case 2:
      return {{{"SADD", key, "a"}, expire}, remaining, {{"SADD", own, "b"}, {"SMOVE", own, key, "b"}}};
    case 3:
      return {{{"PFADD", key, "a"}, expire}, remaining, in_transaction({{"PFADD", own, "b"}, {"PFMERGE", key, own}})};
    case 4:
      return {{{"SET", key, "0"}, expire}, remaining, {script("'SET', KEYS[2], '1', 'KEEPTTL'")}};
    default:
      return {{{"HSET", key, "field", "0"}, {"HPEXPIRE", key, ttl, "FIELDS", "1", "field"}},
              {"HPTTL", key, "FIELDS", "1", "field"},
              {script("'HINCRBY', KEYS[2], 'other', 1")}};
  }
}

// Sends a transaction on a new connection, after a WATCH of `watched` unless that is empty. `spoils` changes that key
// before EXEC. Returns the answer to EXEC, or to a WATCH that has failed.
Answer try_transaction(Stage& stage, Address address, const Pipeline& transaction, const std::string& watched,
                       bool spoils) {
  Client& client = stage.connect(address);
  Answer answer = watched.empty() ? Answer{.fate = Fate::kDone} : stage.ask(client, {{"WATCH", watched}})[0];
  if (succeeded(answer)) {
    if (spoils) stage.must({"INCRBY", watched, "0"});
    answer = stage.ask(client, transaction).back();
  }
  client.hang_up();
  return answer;
}

// The coordinator decides by a key of another shard that is about to expire, and that shard then uses the key too.
void decide_by_expiring_key(Stage& stage) {
  const std::vector<Shard*> shards = stage.shuffled_shards();
  const std::string own = stage.new_key(*shards[0]);
  const std::string key = stage.new_key(*shards[1]);
  const std::uint64_t form = stage.random.below(3);
  stage.must(form == 0 ? Command{"JSON.SET", key, "$", R"({"a":1})"} : Command{"RPUSH", key, "x", "y"});
  stage.must({"PEXPIRE", key, std::to_string(stage.random.skewed(1, 60))});
  const Address port = stage.main_port(*shards[0]);
  if (form == 2) {
    const std::uint64_t begin_us = stage.cluster.now_us();
    const Answer answer = stage.ask(port, {{"BLPOP", own, key, "0.3"}});
    return stage.require(answer.reply.elements.size() == 2 || stage.cluster.now_us() >= begin_us + 290'000,
                         "BLPOP gets " + describe(answer) + " before its timeout");
  }
  const Pipeline commands =
      form == 0 ? Pipeline{{"JSON.MSET", own, "$", "1", key, "$.a", "2"}, {"JSON.GET", key, "$.a"}}
                : Pipeline{{"LLEN", own}, {"RPOPLPUSH", key, own}, {"RPOPLPUSH", own, key}, {"PTTL", key}};
  const Answer answer = stage.ask(port, in_transaction(commands));
  const std::vector<resp::Reply>& replies = answer.reply.elements;
  const bool is_whole =
      replies.size() == commands.size() && (form == 0 ? (replies[0].text == "OK") == (replies[1].text == "[2]")
                                            : replies[1].text == "y" ? replies[3].integer >= 0
                                                                     : replies[3].integer == -2);
  stage.require(is_whole, "a key expires between a commit and its part: " + describe(answer));
}

// A script writes, and then uses an undeclared key of another shard.
void fail_script_midway(Stage& stage) {
  const std::string script = "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1]:reverse())";
  const std::vector<Shard*> shards = stage.shuffled_shards();
  const std::vector keys{stage.new_key(*shards[0]), stage.new_key(*shards[1])};
  const std::size_t failing = stage.random.below(2);
  const std::string& foreign = keys[1 - failing];
  Pipeline commands{{"INCR", keys[0]}, {"INCR", keys[1]}};
  commands[failing] = {"EVAL", script, "1", keys[failing], std::string(foreign.rbegin(), foreign.rend())};
  const Answer answer = stage.random.chance(1, 3) ? stage.ask(stage.proxy_port(*shards[0]), {commands[failing]})
                                                  : stage.ask(port_for(stage, *shards[0]), in_transaction(commands));
  const std::int64_t written = stage.must({"EXISTS", keys[0], keys[1]}).integer;
  stage.require(written == 0 && answer.reply.text.find("not declared") != std::string::npos,
                "a script that needs another shard gets " + describe(answer) + ", and leaves " +
                    std::to_string(written) + " keys");
}

}  // namespace

// The shards' clocks differ, and keys with a TTL are used across shards all the time.
void play_busy_expiry(Stage& stage) {
  constexpr std::int64_t kRounding_ms = 10;
  const std::vector<Shard*> shards = stage.shuffled_shards();
  for (const bool forward : {true, false}) {
    const Shard& coordinator = *shards[forward ? 0 : 1];
    const std::string key = stage.new_key(*shards[forward ? 1 : 0]);
    const std::uint64_t ttl_ms = stage.random.between(300, 900);
    const ExpiringUse plan = draw_expiring_use(stage.random, stage.new_key(coordinator), key, ttl_ms);
    for (const Command& command : plan.create) stage.must(command);
    const auto now_ms = [&] { return static_cast<std::int64_t>(stage.cluster.now_us() / kMillisecond_us); };
    const std::int64_t due_ms = now_ms() + static_cast<std::int64_t>(ttl_ms) + kRounding_ms;
    Client& client = stage.connect(port_for(stage, coordinator));
    for (bool lives = true; lives; stage.wait(stage.random.between(10'000, 80'000))) {
      const Answer answer = stage.ask(client, plan.use).back();
      stage.require(succeeded(answer), to_text(plan.use.back()) + " gets " + describe(answer));
      const std::int64_t asked_ms = now_ms();
      const resp::Reply reply = stage.must(plan.remaining);
      const std::int64_t left_ms = reply.elements.empty() ? reply.integer : reply.elements[0].integer;
      lives = left_ms >= 0;
      stage.require(
          !lives || asked_ms + left_ms <= due_ms,
          to_text(plan.use.back()) + " has added " + std::to_string(asked_ms + left_ms - due_ms) + " ms to a TTL");
      stage.require(lives || now_ms() + 100 >= due_ms, to_text(plan.use.back()) + " has ended a TTL early");
    }
  }
}

// A slot moves back and forth while its keys expire.
void play_expiry_in_move(Stage& stage) {
  constexpr std::size_t kKeys = 150;
  constexpr std::uint64_t kTtlMax_ms = 600;
  const std::vector<Shard*> shards = stage.shuffled_shards();
  const std::string tag = stage.new_key(*shards[0]);
  const Pipeline subscription{{"SUBSCRIBE", "__keyevent@0__:expired"}};
  const std::array subscribers{&stage.subscribe(stage.main_port(*shards[0]), subscription),
                               &stage.subscribe(stage.main_port(*shards[1]), subscription)};
  Pipeline writes;
  for (std::size_t i = 0; i < kKeys; ++i) {
    writes.push_back(
        {"SET", tag + std::to_string(i), "value", "PX", std::to_string(stage.random.between(20, kTtlMax_ms))});
  }
  stage.require(succeeded(stage.ask(stage.main_port(*shards[0]), writes)), "keys cannot be written");
  const std::uint64_t end_us = stage.cluster.now_us() + kTtlMax_ms * kMillisecond_us;
  std::uint64_t moves = 0;
  while (stage.cluster.now_us() < end_us) {
    Shard& target = *shards[++moves % 2];
    stage.start_move({tag}, target);
    stage.await_move(tag, target, 5 * kOneSecond_us);
  }
  const auto events_of = [&](const Command& write) {
    return subscribers[0]->count(write[1]) + subscribers[1]->count(write[1]);
  };
  // Each move may add the difference between the clocks to a TTL.
  const std::uint64_t delay_max_us =
      kOneSecond_us + moves * (2 * stage.cluster.plan.shard_skew_ms + 50) * kMillisecond_us;
  const auto raised = [&](const Command& write) { return events_of(write) > 0; };
  stage.retry(delay_max_us, "a key that has moved does not expire, or raises no event",
              [&] { return std::ranges::all_of(writes, raised); });
  stage.wait(kOneSecond_us + 2 * stage.cluster.plan.shard_skew_ms * kMillisecond_us);
  for (const Command& write : writes) stage.require(events_of(write) == 1, write[1] + " has expired twice");
}

// A key is about to expire when a transaction copies it between shards and then uses both keys.
void play_expiry_in_transaction(Stage& stage) {
  for (int round = 0; round < 20; ++round) {
    const std::vector<Shard*> shards = stage.shuffled_shards();
    const std::size_t source = stage.random.below(2);
    const std::string from = stage.new_key(*shards[source]);
    const std::string to = stage.new_key(*shards[1 - source]);
    stage.must({"SET", from, "value", "PX", std::to_string(stage.random.skewed(1, 30))});
    const Pipeline commands{{"INCR", stage.new_key(*shards[0])}, {"COPY", from, to}, {"EXISTS", from}, {"STRLEN", to}};
    const Answer answer = stage.ask(stage.main_port(*shards[0]), in_transaction(commands));
    const std::string replies = describe(answer);
    stage.require(replies == "[1, 1, 1, 5]" || replies == "[1, 0, 0, 0]",
                  "a key expires within a transaction: " + replies);
  }
  for (int round = 0; round < 20; ++round) decide_by_expiring_key(stage);
}

// A client of a proxy port waits for each reply of its transaction, and then asks for the fencing token.
void play_stepwise_transaction(Stage& stage) {
  Client& client = stage.connect(stage.proxy_port(*stage.shuffled_shards()[0]));
  const Command token{"CLIENT", "LASTINDEX"};
  for (int round = 0; round < 6; ++round) {
    const Shard& shard = *stage.shuffled_shards()[0];
    const Command write{"INCR", stage.new_key(shard)};
    const std::int64_t before = stage.ask(stage.main_port(shard), {write, token}).reply.integer;
    for (const Command& command : in_transaction({write})) stage.ask(client, {command});
    const std::int64_t own = stage.ask(client, {token})[0].reply.integer;
    const std::int64_t after = stage.ask(stage.main_port(shard), {write, token}).reply.integer;
    stage.require(before < own && own < after, "a transaction gets the token " + std::to_string(own) + " between " +
                                                   std::to_string(before) + " and " + std::to_string(after));
  }
}

// A transaction with a CLIENT ONCE id is sent on several connections, each with its own port and WATCH.
void play_retried_id(Stage& stage) {
  for (int round = 0; round < 6; ++round) {
    std::vector<Shard*> shards = stage.shuffled_shards();
    const std::vector keys{stage.new_key(*shards[0]), stage.new_key(*shards[stage.random.below(2)]),
                           stage.new_key(*shards.back())};
    const std::string id = std::to_string(kWallAtStart_ms + stage.cluster.now_us() / 1000) + "-" + keys[0];
    const Pipeline transaction = in_transaction({{"CLIENT", "ONCE", id}, {"INCR", keys[0]}, {"INCR", keys[1]}});
    const auto owner = [&](const std::string& key) -> Shard& { return *stage.cluster.owner_of(store::slot_of(key)); };
    std::optional<resp::Reply> first;
    const auto note = [&](const Answer& answer) {
      if (!succeeded(answer)) return false;
      stage.require(
          first.value_or(answer.reply) == answer.reply,
          "a transaction with an id gets " + describe(first.value_or(answer.reply)) + ", and then " + describe(answer));
      first = answer.reply;
      return true;
    };
    for (int attempt = 0; attempt < 3; ++attempt) {
      const std::string watched = stage.random.chance(1, 4) ? "" : keys[stage.random.below(keys.size())];
      const Address address = port_for(stage, owner(watched.empty() ? keys[0] : watched));
      note(try_transaction(stage, address, transaction, watched, !watched.empty() && stage.random.chance(1, 3)));
    }
    if (stage.random.chance(1, 4)) {
      stage.heal();
      stage.start_move({keys[0]}, *shards[1]);
      stage.await_move(keys[0], *shards[1], 5 * kOneSecond_us);
    }
    stage.retry(5 * kOneSecond_us, "a retry without WATCH is refused",
                [&] { return note(stage.ask(port_for(stage, owner(keys[0])), transaction)); });
    const bool ran = first->type == resp::Reply::Type::kArray;
    for (const std::string& key : {keys[0], keys[1]}) {
      const std::int64_t runs = stage.must({"INCRBY", key, "0"}).integer;
      stage.require(runs == (ran ? 1 : 0), "a transaction with an id has run " + std::to_string(runs) +
                                               " times, and its reply is " + describe(*first));
    }
  }
}

// The scripts of a transaction are for different shards, and each derives a key from its own hash tag.
void play_script_transaction(Stage& stage) {
  const std::string script = "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[1] .. ':derived')";
  for (int round = 0; round < 6; ++round) {
    const std::vector<Shard*> shards = stage.shuffled_shards();
    Pipeline commands;
    Command read{"MGET"};
    for (std::uint64_t i = 0, count = stage.random.between(2, 4); i < count; ++i) {
      const std::string key = stage.new_key(*shards[i % shards.size()]);
      const std::uint64_t dice = stage.random.below(6);
      read.insert(read.end(), {key, key + ":derived"});
      if (dice == 0) {
        commands.push_back({"MSET", key, "1", key + ":derived", "1"});
      } else if (dice == 1) {  // this script has keys on two shards
        commands.push_back({"EVAL", script, "2", key, stage.new_key(*shards[(i + 1) % shards.size()])});
      } else {
        commands.push_back({"EVAL", script, "1", key});
      }
    }
    const Answer answer = stage.ask(port_for(stage, *shards[0]), in_transaction(commands));
    const resp::Reply values = stage.must(read);
    const auto is_expected = [&](const resp::Reply& value) { return value.text == (succeeded(answer) ? "1" : ""); };
    stage.require(std::ranges::all_of(values.elements, is_expected),
                  "a transaction of scripts gets " + describe(answer) + ", and leaves " + describe(values));
  }
  for (int round = 0; round < 6; ++round) fail_script_midway(stage);
}

// Keys are renamed between shards all the time while clients of a proxy port count them.
void play_counted_keys(Stage& stage) {
  constexpr std::size_t kKeys = 3;
  const auto renames = std::make_shared<std::uint64_t>(0);
  for (std::size_t i = 0; i < kKeys; ++i) {
    const std::vector<Shard*> shards = stage.shuffled_shards();
    const std::string one = stage.new_key(*shards[0]);
    const std::string other = stage.new_key(*shards[1]);
    stage.must({"SET", one, "value"});
    stage.repeat(stage.proxy_port(*shards[0]), {{"RENAME", one, other}, {"RENAME", other, one}},
                 stage.random.skewed(1, 5'000), [renames](const std::vector<Answer>&) { ++*renames; });
  }
  stage.repeat(stage.proxy_port(*stage.shuffled_shards()[0]), {{"DBSIZE"}}, 1);
  Client& client = stage.connect(stage.proxy_port(*stage.shuffled_shards()[0]));
  for (int round = 0; round < 10; ++round) {
    const std::vector<Answer> answers = stage.ask(client, {{"DBSIZE"}, {"KEYS", "*"}});
    stage.require(answers[0].reply.integer == std::int64_t{kKeys} && answers[1].reply.elements.size() == kKeys,
                  "three keys are counted as " + describe(answers[0]) + " and " + describe(answers[1]));
  }
  stage.require(*renames >= kKeys, "counting the keys starves the writes");

  // These writes each stay on one shard, and at least one of the two keys always exists.
  const std::vector<Shard*> shards = stage.shuffled_shards();
  const std::string one = stage.new_key(*shards[0]);
  const std::string other = stage.new_key(*shards[1]);
  stage.stop_repeating();
  stage.wait(2 * kOneSecond_us);
  stage.must({"SET", one, "1"});
  stage.repeat(stage.proxy_port(*shards[0]), {{"SET", other, "1"}, {"DEL", one}, {"SET", one, "1"}, {"DEL", other}}, 1);
  for (int round = 0; round < 20; ++round) {
    const Answer count = stage.ask(client, {{"DBSIZE"}})[0];
    stage.require(count.reply.integer > std::int64_t{kKeys}, "four or five keys are counted as " + describe(count));
  }
  stage.stop_repeating();
  stage.wait(2 * kOneSecond_us);
}

// The nodes of a participant run out of memory whenever they apply their part, until the operator gives them more.
void play_crashing_part(Stage& stage) {
  const std::vector<Shard*> shards = stage.shuffled_shards();
  const std::string from = stage.new_key(*shards[0]);
  const std::string to = stage.new_key(*shards[1]);
  stage.must({"SET", from, "10"});
  const std::array transfers{
      Pipeline{{"RENAME", from, to}}, in_transaction({{"DEL", from}, {"INCRBY", to, "10"}}),
      Pipeline{{"EVAL", "return redis.call('SET', KEYS[2], redis.call('GETDEL', KEYS[1]))", "2", from, to}}};
  stage.count_fault(FaultKind::kPoison);
  shards[1]->observer().memory_rots = true;  // a node that has skipped the part differs from one that has applied it
  Answer answer;
  {
    const MemoryShortage shortage(stage.cluster, *shards[1], to);
    answer = stage.ask(port_for(stage, *shards[0]), transfers[stage.random.below(transfers.size())]);
    stage.wait(kCrashesEnd_us);
    stage.require(stage.cluster.outcome.crashes > 0, "no node has run out of memory");
    stage.must({"SET", stage.new_key(*shards[0]), "served"});
  }
  for (const auto& node : shards[1]->nodes()) {
    if (node->up() && node->replica().raft() != nullptr) node->terminate();
  }
  stage.wait(kOneSecond_us);
  stage.heal();
  const std::string state = value_of(stage, from) + "," + value_of(stage, to);
  stage.require(state == ",10" ? answer.fate != Fate::kRefused : state == "10," && !succeeded(answer),
                "a transfer of 10 gets " + describe(answer) + ", and leaves the values " + state);
}

// A transaction across shards crashes the nodes that apply it, and its client sends it again.
void play_poisoned_transaction(Stage& stage) {
  const std::vector<Shard*> shards = stage.shuffled_shards();
  const std::string first = stage.new_key(*shards[0]);
  const std::string second = stage.new_key(*shards[1]);
  Pipeline commands{{"INCR", first}, {"INCR", second}};
  if (stage.random.chance(1, 2)) commands.back() = {"COPY", first, second};
  commands.insert(commands.begin() + static_cast<std::ptrdiff_t>(stage.random.between(1, 2)),
                  {"DEBUG", "POISON", "ABORT"});
  stage.count_fault(FaultKind::kPoison);
  shards[0]->observer().memory_rots = true;
  stage.ask(stage.main_port(*shards[0]), in_transaction(commands));
  stage.wait(kCrashesEnd_us);
  stage.heal();
  const std::uint64_t crashes = stage.cluster.outcome.crashes;
  stage.require(crashes > 0, "DEBUG POISON has crashed no node");
  for (int attempt = 0; attempt < 2; ++attempt) {
    stage.retry(10 * kOneSecond_us, "a transaction that has crashed the nodes is not refused with -POISON", [&] {
      const Answer answer = stage.ask(port_for(stage, *shards[0]), in_transaction(commands));
      stage.require(stage.cluster.outcome.crashes == crashes, "a transaction crashes the nodes again");
      return answer.reply.text.starts_with("POISON");
    });
  }
  stage.require(stage.must({"EXISTS", first, second}).integer == 0, "a part of a skipped transaction has run");
}

// Values are sent to a shard that is full, or that has too few replicas.
void play_full_participant(Stage& stage) {
  constexpr std::size_t kLimit = std::size_t{1} << 20;
  constexpr std::size_t kMargin = std::size_t{1} << 20;  // by which one write may exceed maxmemory
  const std::vector<Shard*> shards = stage.shuffled_shards();
  const std::string source = stage.new_key(*shards[0]);
  const std::string tag = stage.new_key(*shards[1]);
  const bool lacks_replicas = stage.random.chance(1, 3);
  const Command limit = lacks_replicas ? Command{"CONFIG", "SET", "min-replicas-to-write", "3"}
                                       : Command{"CONFIG", "SET", "maxmemory", std::to_string(kLimit)};
  stage.require(succeeded(stage.ask(stage.main_port(*shards[1]), {limit})), "CONFIG SET fails");
  const std::size_t size = lacks_replicas ? 10 : stage.random.between(150'000, 300'000);
  const std::uint64_t form = stage.random.below(3);
  for (std::size_t arrived = 0;; arrived += size) {
    const std::string target = tag + std::to_string(arrived);
    const Command fill{"SETRANGE", source, std::to_string(size - 1), "x"};
    stage.require(succeeded(stage.ask(stage.main_port(*shards[0]), {fill})),
                  "a shard with free memory refuses a write");
    const std::array renames{Pipeline{{"RENAME", source, target}}, in_transaction({{"RENAMENX", source, target}}),
                             Pipeline{{"EVAL", "return redis.call('RENAME', KEYS[1], KEYS[2])", "2", source, target}}};
    const Answer answer = stage.ask(port_for(stage, *shards[0]), renames[form]);
    if (succeeded(answer)) {
      stage.require(!lacks_replicas, "a participant ignores min-replicas-to-write");
      stage.require(arrived < kLimit + kMargin, "a participant ignores maxmemory");
      continue;
    }
    // At the proxy port of the full shard, the error can come while the command is queued.
    const bool is_refusal = answer.reply.text.find(lacks_replicas ? "NOREPLICAS" : "OOM") != std::string::npos ||
                            (form == 1 && answer.reply.text.starts_with("EXECABORT"));
    stage.require(is_refusal && (lacks_replicas || arrived + 2 * size > kLimit / 2),
                  "RENAME gets " + describe(answer) + " after " + std::to_string(arrived) + " bytes");
    stage.require(stage.must({"EXISTS", source}).integer == 1 && stage.must({"EXISTS", target}).integer == 0,
                  "a refused RENAME has had an effect");
    break;
  }
  // A full shard must still be able to get rid of keys.
  stage.require(lacks_replicas || succeeded(stage.ask(stage.main_port(*shards[0]), {{"DEL", source, tag + "0"}})),
                "a full participant refuses DEL");
}

// A pipeline at a proxy port has one deeply nested reply.
void play_deep_reply(Stage& stage) {
  const std::vector<Shard*> shards = stage.shuffled_shards();
  for (int round = 0; round < 4; ++round) {
    const std::size_t depth = stage.random.between(28, round == 0 ? 36 : 127);
    const std::string document = stage.new_key(*shards[stage.random.below(2)]);
    stage.must({"JSON.SET", document, "$", std::string(depth, '[') + std::string(depth, ']')});
    Pipeline pipeline;
    for (std::size_t i = 0; i < 8; ++i) pipeline.push_back({"INCR", stage.new_key(*shards[i % shards.size()])});
    const std::size_t position = stage.random.below(pipeline.size());
    pipeline[position] = {"JSON.RESP", document};
    const resp::Reply expected = stage.must(pipeline[position]);
    Client& client = stage.connect(stage.proxy_port(*shards[0]));
    stage.ask(client, {{"PING"}});
    const std::vector<Answer> answers = stage.ask(client, pipeline);
    for (std::size_t i = 0; i < answers.size(); ++i) {
      stage.require(i == position ? answers[i].reply == expected : answers[i].reply.integer == 1,
                    pipeline[i][0] + " gets " + describe(answers[i]) + " in a pipeline with a reply of depth " +
                        std::to_string(depth));
    }
  }
}

}  // namespace redraft::sim::shards
