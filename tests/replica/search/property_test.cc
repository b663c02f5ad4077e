// After any change to the keys, and after restarts and snapshots, every search on any node finds exactly the keys that
// a plain scan finds.

#include <functional>
#include <map>
#include <optional>

#include "base/random.h"
#include "tests/replica/search/replies.h"
#include "tests/replica/story.h"

namespace redraft::sim {
namespace {

// A hash or JSON document, as plain reads show it.
struct PlainDocument {
  std::optional<std::string> tag;
  std::optional<int> number;
  std::optional<std::string> word;
};

class SearchProperty : public ReplicaTest, public ::testing::WithParamInterface<std::uint64_t> {
 protected:
  static constexpr std::uint64_t kNamesPerPrefix = 4;
  static constexpr std::uint64_t kShortTtl_us = 40'000;

  std::string one_of(const std::vector<std::string>& choices) { return choices[random_.below(choices.size())]; }
  std::string key() { return one_of({"a:", "a:", "b:", "x:"}) + std::to_string(random_.below(kNamesPerPrefix)); }
  std::string tag() { return one_of({"red", "green"}); }
  std::string word() { return one_of({"cat", "dog"}); }
  std::string field() { return one_of({"t", "n", "w"}); }
  std::string number() { return std::to_string(random_.below(10)); }
  std::string hash_write() { return "HSET " + key() + " t " + tag() + " n " + number() + " w " + word(); }
  std::string json_write() {
    return "JSON.SET " + key() + " $ {\"t\":\"" + tag() + "\",\"n\":" + number() + ",\"w\":\"" + word() + "\"}";
  }

  std::vector<resp::Reply> run(const std::vector<std::string>& lines) {
    std::vector<Command> commands;
    for (const std::string& line : lines) {
      commands.push_back(testing::words_of(line));
      history_ += line + '\n';
    }
    client_->say(commands);
    return testing::replies_in(client_->hear(lines.size()));
  }
  void connect() {
    await_leader();
    client_ = talkers_.emplace_back(std::make_unique<Talker>(*world_, leader().id())).get();
    for (std::uint64_t node = 1; node <= 3; ++node) {
      searchers_[node] = talkers_.emplace_back(std::make_unique<Talker>(*world_, node)).get();
    }
  }
  void create_indexes() {
    run({"FT.CREATE hashes PREFIX 3 a: b: a:1 SCHEMA t TAG n NUMERIC w TEXT",
         "FT.CREATE documents ON JSON PREFIX 2 a: b: SCHEMA $.t AS t TAG $.n AS n NUMERIC $.w AS w TEXT"});
  }

  std::string write();
  void change_many_keys();
  void disturb_nodes();
  void step();
  std::map<std::string, PlainDocument> plain_scan(bool json);
  void compare();

  Random random_{GetParam()};
  std::vector<std::unique_ptr<Talker>> talkers_;
  Talker* client_ = nullptr;
  std::map<std::uint64_t, Talker*> searchers_;
  std::string history_;
  std::map<bool, std::size_t> found_;  // how many hashes and JSON documents the searches have found
};

std::string SearchProperty::write() {
  const std::string name = key();
  const std::string other = key();
  const std::string one = field();
  return one_of({
      hash_write(),
      hash_write(),
      hash_write(),
      json_write(),
      json_write(),
      json_write(),
      "HSET " + name + " t " + tag(),
      "HINCRBY " + name + " n 3",
      "HDEL " + name + " " + one,
      "HGETDEL " + name + " FIELDS 1 " + one,
      "HPEXPIRE " + name + " 9999999 FIELDS 1 " + one,
      "HPEXPIRE " + name + " 0 FIELDS 1 " + one,
      "HPERSIST " + name + " FIELDS 1 " + one,
      "JSON.SET " + name + " $.t \"" + tag() + "\"",
      "JSON.NUMINCRBY " + name + " $.n 3",
      "JSON.MERGE " + name + " $ {\"" + one + "\":null}",
      "JSON.DEL " + name + " $." + one,
      "DEL " + name,
      "SET " + name + " text",
      "SUNIONSTORE " + name + " set",
      "PEXPIRE " + name + " 9999999",
      "PERSIST " + name,
      "RENAME " + name + " " + other,
      "COPY " + name + " " + other + " REPLACE",
      "COPY " + name + " " + other + " DB 1 REPLACE",
      "MOVE " + name + " 1",
      "EVAL redis.call('HSET',KEYS[1],'t',ARGV[1]) 1 " + name + " " + tag(),
  });
}

void SearchProperty::change_many_keys() {
  switch (random_.below(6)) {
    case 0:
      run({"SWAPDB 0 1"});
      break;
    case 1:
      run({one_of({"FLUSHALL", "FLUSHDB"}), hash_write(), json_write()});
      break;
    case 2:
      run({"FT.DROPINDEX " + one_of({"hashes", "documents"}) + one_of({"", " DD"})});
      break;
    case 3:
      run({"FT.ALTER hashes SCHEMA ADD extra" + number() + " TAG"});
      break;
    case 4:
      run({"CONFIG SET maxmemory-policy allkeys-random maxmemory 1"});
      world_->run_for(100'000);
      EXPECT_EQ(run({"CONFIG SET maxmemory 0", "DBSIZE"}).back().integer, 0) << "eviction has removed every key";
      break;
    default:
      run({"SELECT 1", hash_write(), "MOVE " + key() + " 0", "COPY " + key() + " " + key() + " DB 0 REPLACE",
           "SELECT 0"});
  }
  create_indexes();
}

// The log is compacted often, so a node that is down for many writes gets a snapshot.
void SearchProperty::disturb_nodes() {
  const std::uint64_t kind = random_.below(3);
  Node& node = kind == 0 ? leader() : world_->node(follower());
  history_ += "node " + std::to_string(node.id()) + (kind == 2 ? " is isolated\n" : " restarts\n");
  kind == 2 ? isolate(node.id(), 3) : node.kill();
  world_->run_for(1'000'000);  // the leader keeps its log for a follower that was active recently
  for (int i = 0; kind != 0 && i < 100; ++i) run({write()});
  world_->run_for(100'000);
  if (kind == 2) {
    EXPECT_GT(leader().replica().raft()->first_index().value, node.replica().raft()->last_index().value + 1);
  }
  kind == 2 ? world_->network().heal_all() : node.start();
  world_->run_for(1'000'000);
  connect();
}

void SearchProperty::step() {
  const std::uint64_t kind = random_.below(40);
  if (kind < 24) {
    run({write(), write(), write()});
  } else if (kind < 26) {
    run({"MULTI", write(), write(), "EXEC"});
  } else if (kind < 28) {
    const resp::Reply dump = run({"DUMP " + key()}).front();
    const std::string name = key();
    history_ += "RESTORE " + name + '\n';
    if (!dump.text.empty()) client_->ask({"RESTORE", name, "0", dump.text, "REPLACE"});
  } else if (kind < 34) {
    run({"PEXPIRE " + key() + " 30", "HPEXPIRE " + key() + " 30 FIELDS " + one_of({"1 t", "1 n", "1 w", "3 t n w"}),
         write()});
    world_->run_for(kShortTtl_us);
  } else {
    kind < 38 ? change_many_keys() : disturb_nodes();
  }
}

std::map<std::string, PlainDocument> SearchProperty::plain_scan(bool json) {
  std::vector<std::string> names;
  std::vector<Command> reads;
  const resp::Reply keys = resp::read_reply(client_->ask({"KEYS", "[ab]:*"})).reply;
  for (const resp::Reply& name : keys.elements) {
    names.push_back(name.text);
    reads.push_back({"TYPE", name.text});
    for (const std::string one : {"t", "n", "w"}) {
      reads.push_back(json ? Command{"JSON.GET", name.text, "." + one} : Command{"HGET", name.text, one});
    }
  }
  std::map<std::string, PlainDocument> documents;
  if (reads.empty()) return documents;
  client_->say(reads);
  const std::vector<resp::Reply> replies = testing::replies_in(client_->hear(reads.size()));
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (replies.at(4 * i).text != (json ? "ReJSON-RL" : "hash")) continue;
    const auto value = [&](std::size_t place) -> std::optional<std::string> {
      resp::Reply reply = replies.at(4 * i + place);
      if (reply.type != resp::Reply::Type::kBulk) return std::nullopt;
      std::erase(reply.text, '"');
      return reply.text;
    };
    documents[names[i]] = {value(1), value(2) ? std::optional(std::stoi(*value(2))) : std::nullopt, value(3)};
  }
  return documents;
}

// The searches come first, because plain reads would commit an expiry for them.
void SearchProperty::compare() {
  const std::string wanted_tag = tag();
  const std::string wanted_word = word();
  const int least = std::stoi(number());
  const std::vector<std::pair<std::string, std::function<bool(const PlainDocument&)>>> queries = {
      {"*", [](const PlainDocument&) { return true; }},
      {"@t:{" + wanted_tag + "}", [&](const PlainDocument& one) { return one.tag == wanted_tag; }},
      {"-@t:{" + wanted_tag + "}", [&](const PlainDocument& one) { return one.tag != wanted_tag; }},
      {"@n:[" + std::to_string(least) + " +inf]", [&](const PlainDocument& one) { return one.number >= least; }},
      {"@w:" + wanted_word, [&](const PlainDocument& one) { return one.word == wanted_word; }},
  };
  std::vector<Command> searches;
  for (const std::string index : {"hashes", "documents"}) {
    for (const auto& query : queries)
      searches.push_back({"FT.SEARCH", index, query.first, "NOCONTENT", "LIMIT", "0", "99"});
  }
  const std::uint64_t node = 1 + random_.below(3);
  searchers_[node]->say(searches);
  const std::vector<resp::Reply> replies = testing::replies_in(searchers_[node]->hear(searches.size()));
  std::size_t next = 0;
  for (const bool json : {false, true}) {
    const std::map<std::string, PlainDocument> documents = plain_scan(json);
    for (const auto& [query, matches] : queries) {
      testing::KeySet expected;
      for (const auto& [name, document] : documents) {
        if (matches(document)) expected.insert(name);
      }
      found_[json] += expected.size();
      ASSERT_EQ(testing::found_keys(replies.at(next++)), expected)
          << query << (json ? " over JSON" : " over hashes") << " on node " << node << " after\n"
          << history_.substr(history_.size() - std::min<std::size_t>(history_.size(), 1500));
    }
  }
}

TEST_P(SearchProperty, ASearchFindsWhatAPlainScanFinds) {
  Plan plan = plan_of(3);
  plan.seed = GetParam();
  plan.snapshot_entries = 20;
  plan.tail_entries = 5;
  begin(plan);
  connect();
  run({"SADD set member"});
  create_indexes();
  for (int i = 0; i < 150 && !HasFailure(); ++i) {
    step();
    compare();
  }
  EXPECT_GT(found_[false], 100U);
  EXPECT_GT(found_[true], 100U);
}

INSTANTIATE_TEST_SUITE_P(Seeds, SearchProperty, ::testing::Range<std::uint64_t>(1, 6));

}  // namespace
}  // namespace redraft::sim
