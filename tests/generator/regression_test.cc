// The shortest command sequences for bugs that generated commands have found.
#include <gtest/gtest.h>

#include <memory>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/restorer.h"
#include "tests/generator/checked_node.h"
#include "tests/generator/redis_mirror.h"

namespace redraft::generator {
namespace {

Words split_words(const std::string& line) {
  std::istringstream stream(line);
  Words words;
  for (std::string word; stream >> word;) words.push_back(word);
  return words;
}

// One node that applies each command as an entry of its own.
class OneNode {
 public:
  std::string run(const Words& words) {
    const std::vector<std::string_view> arguments(words.begin(), words.end());
    replica::PayloadWriter batch;
    batch.add({.id = commands::find_command(arguments)->id, .number = ++index_}, arguments);
    node.apply({.index = {index_}, .term = {1}, .payload = batch.finish({level, clock_ms, index_, 1})});
    EXPECT_EQ(node.violation(), "");
    return node.reply();
  }
  void run_lines(std::initializer_list<const char*> lines) {
    for (const char* const line : lines) EXPECT_FALSE(run(split_words(line)).starts_with('-')) << line;
  }
  void expect_restorable() {
    std::string bytes;
    for (node.store().begin_walk(); node.store().walk(bytes);) {
    }
    store::Restorer restorer;
    ASSERT_TRUE(restorer.add(bytes).ok());
    const Result<std::unique_ptr<store::Store>> restored = restorer.finish();
    ASSERT_TRUE(restored.ok()) << restored.error().message;
    store::NoBreather none;
    EXPECT_EQ((*restored)->digest(none), node.digest());
  }

  std::uint8_t level = commands::kNewestLevel;
  std::uint64_t clock_ms = 4'102'444'800'000;
  CheckedNode node{std::make_unique<store::Store>(store::Options{.databases = 1}), 0, 0,
                   CheckedNode::Checks::kAfterEveryCommand};

 private:
  std::uint64_t index_ = 0;
};

// ---- A function that FUNCTION RESTORE moves from one library to another

std::string library(const std::string& name, const std::string& function) {
  return "#!lua name=" + name + "\nredis.register_function('" + function + "', function() return 1 end)";
}

void move_function(OneNode& one) {
  one.run({"function", "load", library("a", "moved")});
  one.run({"function", "load", library("b", "other")});
  const std::string dump = one.run({"function", "dump"});
  const std::size_t begin = dump.find('\n') + 1;
  one.run({"function", "flush"});
  one.run({"function", "load", library("b", "moved")});
  EXPECT_EQ(one.run({"function", "restore", dump.substr(begin, dump.size() - begin - 2), "replace"}), "+OK\r\n");
}

TEST(FunctionRestore, KeepsAFunctionThatMovesBetweenLibraries) {
  OneNode one;
  move_function(one);
  EXPECT_EQ(one.run({"fcall", "moved", "0"}), ":1\r\n");
  EXPECT_EQ(one.run({"function", "load", library("c", "moved")}), "-ERR Function moved already exists\r\n");
}

TEST(FunctionRestore, LeavesARestorableSnapshotAtFeatureLevelTwo) {
  OneNode one;
  one.level = commands::kSecondLevel;
  move_function(one);
  EXPECT_EQ(one.run({"function", "load", library("c", "moved")}), "$1\r\nc\r\n");
  one.expect_restorable();
}

// ---- Streams whose last ID was moved back

TEST(StreamSnapshot, IsRestorableAfterXsetidWentBelowADeletedEntry) {
  OneNode one;
  one.run_lines({"xadd x 1 f v", "xadd x 5 f v", "xdel x 5", "xsetid x 9 maxdeletedid 1", "xsetid x 2"});
  one.expect_restorable();
  // An entry this large starts a new stream node, with an ID below that of the deleted entry.
  EXPECT_EQ(one.run({"xadd", "x", "3", "f", std::string(5000, 'v')}), "$3\r\n3-0\r\n");
  one.expect_restorable();
}

TEST(StreamSnapshot, IsRestorableAfterXsetidWentBelowAnEmptyNode) {
  for (const std::string id : {"3", "4"}) {
    for (const std::size_t size : {1, 5000}) {
      OneNode one;
      one.run_lines(
          {"xadd x 4 f v", "xadd x 6 f v", "xdel x 6", "xtrim x minid 5", "xsetid x 9 maxdeletedid 1", "xsetid x 2"});
      one.expect_restorable();
      one.run({"xadd", "x", id, "f", std::string(size, 'v')});
      EXPECT_TRUE(one.run({"xrange", "x", id, id}).starts_with("*1\r\n"));
      one.expect_restorable();
    }
  }
}

// A signed overflow fails this test under UBSan.
TEST(StreamCounters, MayReachTheLargestInteger) {
  OneNode one;
  one.run_lines({"xadd x 1 f v", "xadd x 2 f v", "xgroup create x g 1 entriesread 9223372036854775807",
                 "xreadgroup group g c streams x >", "xinfo groups x", "xsetid x 2 entriesadded 9223372036854775807",
                 "xadd x 3 f v", "xgroup create x h 0", "xinfo groups x"});
  one.expect_restorable();
}

// ---- Scripts in the log

// A fixture with two nodes that applied the same commands. Only one of them has freed its expired keys.
class LoggedScript : public testing::Test {
 protected:
  LoggedScript() {
    for (OneNode* const one : {&freed_, &holding_}) {
      for (int i = 0; i < 120; ++i) {
        const std::string key = (i < 100 ? "{slot}" : "") + std::to_string(i);
        one->run({"set", key, "value", "px", i % 3 == 0 ? "1000" : "5"});
      }
      one->run_lines({"hsetex expired px 5 fields 1 f v", "hsetex partly px 5 fields 1 f v", "hset partly g v",
                      "hsetex both px 5 fields 1 f v", "pexpire both 7"});
      one->clock_ms += 10;
      one->run_lines({"del nothing"});
    }
    freed_.node.expire(1000);
  }
  std::string same_on_both(const std::string& script) {
    std::string reply = freed_.run({"eval", script, "0"});
    EXPECT_EQ(holding_.run({"eval", script, "0"}), reply) << script;
    return reply;
  }

  OneNode freed_;
  OneNode holding_;
};

TEST_F(LoggedScript, CountsOnlyKeysThatHaveNotExpired) {
  EXPECT_EQ(same_on_both("return redis.call('dbsize')"), ":41\r\n");
}

TEST_F(LoggedScript, ListsKeysInTheSameOrder) {
  EXPECT_TRUE(same_on_both("return redis.call('keys', '*')").starts_with("*41\r\n"));
  for (int i = 0; i < 200; ++i) EXPECT_NE(same_on_both("return redis.call('randomkey')"), "$-1\r\n");
  for (const std::string command : {"scan", "clusterscan"}) {
    const std::string pages = "local cursor, keys, cursors = '0', {}, {} repeat local page = redis.call('" + command +
                              "', cursor, 'count', 3) cursor = page[1] cursors[#cursors + 1] = cursor "
                              "for _, key in ipairs(page[2]) do keys[#keys + 1] = key end until cursor == '0' ";
    EXPECT_EQ(same_on_both(pages + "return keys"), same_on_both("return redis.call('keys', '*')"));
    same_on_both(pages + "return cursors");
  }
}

TEST_F(LoggedScript, GetsTheSameMemoryUsageOnEveryNode) {
  EXPECT_TRUE(same_on_both("return redis.call('memory', 'usage', 'partly')").starts_with(':'));
}

TEST_F(LoggedScript, CannotReadAccessTimes) {
  for (const std::string call : {"'object', 'idletime'", "'object', 'freq'"}) {
    EXPECT_NE(same_on_both("return redis.pcall(" + call + ", 'partly')").find("differs between nodes"),
              std::string::npos);
  }
}

TEST_F(LoggedScript, RunsAsBeforeAtFeatureLevelTwo) {
  holding_.level = commands::kSecondLevel;
  EXPECT_EQ(holding_.run({"eval", "return redis.call('dbsize')", "0"}), ":123\r\n");
  EXPECT_TRUE(holding_.run({"eval", "return redis.call('memory', 'usage', 'partly')", "0"}).starts_with(':'));
}

// ---- The replication stream

class ReplicationStream : public testing::Test, protected OneNode {
 protected:
  void SetUp() override {
    Result<std::unique_ptr<RedisMirror>> started = RedisMirror::start("redis-server");
    ASSERT_TRUE(started.ok()) << started.error().message;
    redis_ = std::move(*started);
    node.replicate([this](std::string_view stream) { redis_->feed(stream); });
  }
  std::string difference() {
    node.expire(1000);
    return redis_->compare(1, node);
  }

  std::unique_ptr<RedisMirror> redis_;
};

TEST_F(ReplicationStream, DeletesAnExpiredFieldThatHdelFinds) {
  run_lines({"hset h a 1 b 2", "hpexpire h 5 fields 1 a"});
  clock_ms += 10;
  EXPECT_EQ(run({"hdel", "h", "a"}), ":0\r\n");
  EXPECT_EQ(difference(), "");
}

TEST_F(ReplicationStream, ReproducesZremrangebylexWithUnequalScores) {
  run_lines({"zadd z 0 c 1 a 2 d 3 b 4 e", "zremrangebylex z - [b", "zadd y 0 c 1 a 2 d 3 b", "zremrangebylex y [b +"});
  EXPECT_EQ(difference(), "");
}

TEST_F(ReplicationStream, HasTheConsumerOfABlockedXreadgroup) {
  run_lines({"xgroup create x g $ mkstream", "xreadgroup group g waiting block 0 streams x >"});
  EXPECT_EQ(difference(), "");
}

TEST_F(ReplicationStream, HasDeliveriesWhateverTheOrderOfXreadgroupOptions) {
  run_lines({"xadd x 1 f v", "xadd x 2 f v", "xgroup create x g 0", "xreadgroup count 1 group g c streams x >",
             "xreadgroup count 1 group g streams streams x >"});
  EXPECT_EQ(difference(), "");
}

TEST_F(ReplicationStream, HasDeliveriesFromAStreamThatIsNamedTwice) {
  run_lines({"xadd x 1 f v", "xadd x 2 f v", "xgroup create x g 0", "xreadgroup group g c count 1 streams x x > >"});
  EXPECT_EQ(difference(), "");
}

}  // namespace
}  // namespace redraft::generator
