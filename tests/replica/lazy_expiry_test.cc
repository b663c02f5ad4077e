// Expired keys and fields that a command finds before active expiry does: their events, counters and replication.

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "tests/replica/story.h"

namespace redraft::sim {
namespace {

class LazyExpiryTest : public ReplicaTest {
 protected:
  void SetUp() override {
    begin(1);
    client_ = std::make_unique<Talker>(*world_, 1);
    ASSERT_EQ(ask({"DEBUG", "SET-ACTIVE-EXPIRE", "0"}), "+OK\r\n");
  }
  std::string ask(const Command& command) { return client_->ask(command); }
  void set_expired(const std::vector<std::string>& keys) {
    for (const std::string& key : keys) ask({"SET", key, "v", "PX", "50"});
    world_->run_for(60'000);
  }
  // Runs the commands and returns what `listener` receives because of them.
  std::string received(Talker& listener, const std::vector<Command>& commands) {
    world_->run_for(60'000);
    listener.hear(0);
    for (const Command& command : commands) ask(command);
    world_->run_for(10'000);
    return listener.hear(0);
  }
  static std::string hash_events(const std::vector<std::string>& names) {
    std::string all;
    for (const std::string& name : names) all += encode({"message", "__keyspace@0__:h", name});
    return all;
  }

  std::unique_ptr<Talker> client_;
};

TEST_F(LazyExpiryTest, ExpiredFieldsRaiseTheirEventsBeforeThoseOfTheCommand) {
  Talker subscriber(*world_, 1);
  ask({"CONFIG", "SET", "notify-keyspace-events", "Khg"});
  subscriber.ask({"SUBSCRIBE", "__keyspace@0__:h"});
  const auto events_of = [&](bool has_lasting_field, const Command& command) {
    ask({"DEL", "h"});
    if (has_lasting_field) ask({"HSET", "h", "lasting", "1"});
    ask({"HSETEX", "h", "PX", "50", "FIELDS", "1", "f", "1"});
    return received(subscriber, {command});
  };
  EXPECT_EQ(events_of(true, {"HGET", "h", "f"}), hash_events({"hexpired"}));
  EXPECT_EQ(events_of(false, {"HGET", "h", "f"}), hash_events({"del"}));
  EXPECT_EQ(events_of(false, {"HMGET", "h", "f", "f"}), hash_events({"hexpired", "del"}));
  EXPECT_EQ(events_of(true, {"HINCRBY", "h", "f", "1"}), hash_events({"hexpired", "hincrby"}));
  EXPECT_EQ(events_of(true, {"HGETDEL", "h", "FIELDS", "2", "lasting", "f"}), hash_events({"hexpired", "hdel", "del"}));
  EXPECT_EQ(events_of(true, {"HGETEX", "h", "EX", "9", "FIELDS", "2", "lasting", "f"}),
            hash_events({"hexpired", "hexpire"}));
  EXPECT_EQ(events_of(false, {"HSETEX", "h", "FNX", "FIELDS", "1", "f", "2"}), hash_events({"hexpired", "hset"}));
  EXPECT_EQ(events_of(false, {"HSETEX", "h", "FXX", "FIELDS", "1", "f", "2"}), hash_events({"hexpired", "del"}));
  EXPECT_EQ(events_of(false, {"HSET", "h", "g", "2"}), hash_events({"hexpired", "del", "hset"}));
  EXPECT_NE(ask({"INFO", "stats"}).find("expired_subkeys:9\r\n"), std::string::npos);
}

TEST_F(LazyExpiryTest, ScanAndRandomkeyFreeTheKeysThatTheyPass) {
  set_expired({"a1", "a2", "b"});
  ask({"SCAN", "0", "MATCH", "a*"});
  EXPECT_EQ(ask({"DBSIZE"}), ":1\r\n");
  ASSERT_EQ(ask({"CONFIG", "SET", "lazyexpire-nested-arbitrary-keys", "no"}), "+OK\r\n");
  ask({"EVAL_RO", "return redis.call('RANDOMKEY')", "0"});
  EXPECT_EQ(ask({"DBSIZE"}), ":1\r\n");
  EXPECT_EQ(ask({"RANDOMKEY"}), "$-1\r\n");
  EXPECT_EQ(ask({"DBSIZE"}), ":0\r\n");
}

TEST_F(LazyExpiryTest, NothingIsFreedDuringClientPause) {
  set_expired({"read", "unread"});
  ask({"CLIENT", "PAUSE", "10000", "WRITE"});
  EXPECT_EQ(ask({"GET", "read"}), "$-1\r\n");
  ask({"DEBUG", "SET-ACTIVE-EXPIRE", "1"});
  world_->run_for(200'000);
  EXPECT_EQ(ask({"DBSIZE"}), ":2\r\n");
  ask({"CLIENT", "UNPAUSE"});
  world_->run_for(200'000);
  EXPECT_EQ(ask({"DBSIZE"}), ":0\r\n");
}

TEST_F(LazyExpiryTest, ARedisReplicaGetsTheDeletionsWithoutATransaction) {
  ask({"CONFIG", "SET", "repl-ping-replica-period", "3600"});
  Talker replica(*world_, 1);
  replica.say(std::vector<Command>{{"SYNC"}});
  world_->run_for(1'000'000);
  set_expired({"a", "b", "c"});
  EXPECT_EQ(received(replica, {{"MGET", "a", "b"}, {"INCREX", "n"}}),
            encode({"DEL", "a"}) + encode({"DEL", "b"}) + encode({"SET", "n", "1", "KEEPTTL"}));
  ask({"CONFIG", "SET", "lazyfree-lazy-expire", "yes"});
  EXPECT_EQ(received(replica, {{"GET", "c"}, {"INCREX", "n", "PXAT", "1"}}),
            encode({"UNLINK", "c"}) + encode({"UNLINK", "n"}));
}

}  // namespace
}  // namespace redraft::sim
