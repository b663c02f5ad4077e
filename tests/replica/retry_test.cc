// A command that is sent again with its CLIENT ONCE id gets the first reply, in every state in which the leader would
// refuse it as a new command.

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/replica/story.h"

namespace redraft::sim {
namespace {

enum class Obstacle : std::uint8_t { kNone, kMaxmemory, kFullDisks, kRevokedRights, kFlushedScripts, kCount };

class RetryTest : public ReplicaTest {
 protected:
  using Pipeline = std::vector<Command>;
  struct Attempt {
    Pipeline pipeline;
    std::string replies;
  };

  Talker& connect() { return clients_.emplace_back(*world_, leader().id()); }
  std::string ask(const Command& command) { return connect().ask(command); }
  std::string ask_as_user(const Pipeline& pipeline) {
    Talker& client = connect();
    EXPECT_EQ(client.ask({"AUTH", "app", "any"}), "+OK\r\n");
    client.say(pipeline);
    return client.hear(pipeline.size());
  }
  Command new_id() {
    return {"CLIENT", "ONCE",
            std::to_string(kWallAtStart_ms + world_->schedule().now_us() / 1000) + "-" + std::to_string(++ids_)};
  }
  void prepare() {
    ASSERT_EQ(ask({"ACL", "SETUSER", "app", "on", "nopass", "~*", "&*", "+@all"}), "+OK\r\n");
    digest_ = ask({"SCRIPT", "LOAD", "return redis.call('INCR', 'n')"}).substr(5, 40);
    const std::string library =
        "#!lua name=l\nredis.register_function('f', function() return redis.call('INCR', 'n') end)";
    ASSERT_EQ(ask({"FUNCTION", "LOAD", "REPLACE", library}), "$1\r\nl\r\n");
  }

  Command random_write(Random& random) {
    // The second run of this script would only read, and would return something else.
    const std::string lock =
        "if redis.call('EXISTS', KEYS[1]) == 1 then return 0 end redis.call(ARGV[1], KEYS[1]) return 1";
    const std::vector<Command> writes{{"INCR", "n"},
                                      {"RPUSH", "list", "x"},
                                      {"LPOP", "list"},
                                      {"APPEND", "text", std::string(3000, 'x')},
                                      {"EVAL", lock, "1", "lock" + std::to_string(ids_), "INCR"},
                                      {"EVALSHA", digest_, "0"},
                                      {"FCALL", "f", "0"}};
    return writes[random.below(writes.size())];
  }
  Pipeline random_pipeline(Random& random) {
    const Command id = new_id();
    const Command write = random_write(random);
    const std::uint64_t form = random.below(3);
    if (form == 0) return {id, write};
    if (form == 1) return {id, {"MULTI"}, write, {"GET", "n"}, {"EXEC"}};
    return {{"MULTI"}, id, write, {"GET", "n"}, {"EXEC"}};
  }

  void fill_disks(bool full) {
    for (Node* node : world_->node_list()) {
      node->files().set_capacity(full ? std::optional(node->files().used_bytes()) : std::nullopt);
    }
  }
  void repeat_until(const Command& command, const std::string& prefix) {
    for (int i = 0; i < 500; ++i) {
      if (ask(command).starts_with(prefix)) return;
      world_->run_for(100'000);
    }
    FAIL() << "no reply began with " << prefix;
  }
  void raise(Obstacle obstacle) {
    if (obstacle == Obstacle::kMaxmemory) ask({"CONFIG", "SET", "maxmemory", "1"});
    if (obstacle == Obstacle::kRevokedRights) ask({"ACL", "SETUSER", "app", "-@write", "-@scripting"});
    if (obstacle == Obstacle::kFlushedScripts) {
      ask({"SCRIPT", "FLUSH"});
      ask({"FUNCTION", "FLUSH"});
    }
    if (obstacle == Obstacle::kFullDisks) {
      fill_disks(true);
      repeat_until({"SET", "filler", std::string(100'000, 'f')}, "-MISCONF");
    }
  }
  void remove_obstacles() {
    fill_disks(false);
    repeat_until({"CONFIG", "SET", "maxmemory", "0"}, "+OK");
    repeat_until({"DEL", "filler"}, ":");
    prepare();
  }
  std::string data() { return ask({"GET", "n"}) + ask({"LLEN", "list"}) + ask({"STRLEN", "text"}); }

 private:
  std::deque<Talker> clients_;  // a deque, because a node keeps a reference to each client
  std::uint64_t ids_ = 0;
  std::string digest_;
};

TEST_F(RetryTest, GeneratedRetriesGetTheFirstReplies) {
  begin(3);
  prepare();
  Random random(31);
  constexpr int kObstacles = static_cast<int>(Obstacle::kCount);
  for (int round = 0; round < 2 * kObstacles; ++round) {
    SCOPED_TRACE("round " + std::to_string(round));
    std::vector<Attempt> attempts;
    for (int i = 0; i < 40; ++i) {
      const Pipeline pipeline = random_pipeline(random);
      attempts.push_back({pipeline, ask_as_user(pipeline)});
      ASSERT_EQ(attempts.back().replies.find("\n-"), std::string::npos) << attempts.back().replies;
    }
    if (round >= kObstacles) {
      Node& old_leader = leader();
      old_leader.kill();
      await_leader();
      old_leader.start();
    }
    const std::string before = data();
    raise(static_cast<Obstacle>(round % kObstacles));
    for (const Attempt& attempt : attempts) {
      const Command& write = attempt.pipeline[attempt.pipeline.size() == 2 ? 1 : 2];
      ASSERT_EQ(ask_as_user(attempt.pipeline), attempt.replies) << write.front();
    }
    remove_obstacles();
    EXPECT_EQ(data(), before);
  }
}

TEST_F(RetryTest, ANewIdIsRefusedAndRunsLater) {
  begin(3);
  prepare();
  const Pipeline pipeline{new_id(), {"INCR", "n"}};
  raise(Obstacle::kMaxmemory);
  EXPECT_TRUE(ask_as_user(pipeline).starts_with("+OK\r\n-OOM "));
  EXPECT_TRUE(ask_as_user({{"CLIENT", "ONCE", "1-old"}, {"INCR", "n"}}).starts_with("+OK\r\n-ONCELATE "));
  remove_obstacles();
  raise(Obstacle::kFullDisks);
  EXPECT_TRUE(ask_as_user(pipeline).starts_with("+OK\r\n-MISCONF "));
  remove_obstacles();
  EXPECT_EQ(ask_as_user(pipeline), "+OK\r\n:1\r\n");
}

TEST_F(RetryTest, AnAttemptThatMayStillCommitLeavesItsRetryInDoubt) {
  begin(3);
  prepare();
  fill_disks(true);
  Pipeline pipeline;
  std::string replies;
  for (int i = 0; i < 500 && !replies.starts_with("+OK\r\n-"); ++i) {
    pipeline = {new_id(), {"APPEND", "text", std::string(100'000, 'x')}};
    replies = ask_as_user(pipeline);
  }
  ASSERT_TRUE(replies.starts_with("+OK\r\n-INDOUBT ")) << replies;
  EXPECT_TRUE(ask_as_user(pipeline).starts_with("+OK\r\n-INDOUBT "));
  remove_obstacles();
  const std::string retried = ask_as_user(pipeline);
  EXPECT_EQ(retried, "+OK\r\n" + ask({"STRLEN", "text"}));
}

TEST_F(RetryTest, ABlockedAttemptLeavesItsRefusedRetryInDoubt) {
  begin(3);
  prepare();
  const Pipeline pipeline{new_id(), {"BLMOVE", "from", "to", "LEFT", "LEFT", "0"}};
  connect().say(pipeline);
  ASSERT_TRUE(world_->run_until(1'000'000, [this] { return leader().replica().store()->waiters().any(); }));
  raise(Obstacle::kMaxmemory);
  EXPECT_TRUE(ask_as_user(pipeline).starts_with("+OK\r\n-INDOUBT "));
}

TEST_F(RetryTest, AFollowerDoesNotRedirectACommandWhoseIdItRejected) {
  begin(3);
  Talker client(*world_, follower());
  client.say({{"CLIENT", "ONCE", "malformed"}, {"INCR", "n"}});
  EXPECT_TRUE(client.hear(2).ends_with("-ERR The command did not run because the preceding CLIENT ONCE failed\r\n"));
}

}  // namespace
}  // namespace redraft::sim
