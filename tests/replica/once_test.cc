// Tests CLIENT ONCE as a client of a single node sees it. The simulator checks that replies survive leader changes.

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/replica/lone_host.h"

namespace redraft::replica {
namespace {

class OnceTest : public ::testing::Test {
 protected:
  void SetUp() override { host_.settle(); }
  static std::string id(int number) { return std::to_string(1'700'000'000'000) + "-" + std::to_string(number); }
  std::string ask(const std::vector<std::vector<std::string>>& pipeline) { return ask(client_, pipeline); }
  std::string ask(Session& session, const std::vector<std::vector<std::string>>& pipeline) {
    std::string bytes;
    for (const std::vector<std::string>& words : pipeline) bytes += request(words);
    return host_.ask(session, bytes);
  }

  LoneHost host_;
  Session& client_ = host_.connect();
};

TEST_F(OnceTest, ARetryGetsTheStoredReply) {
  for (int i = 0; i < 2; ++i) EXPECT_EQ(ask({{"CLIENT", "ONCE", id(1)}, {"INCR", "x"}}), "+OK\r\n:1\r\n");
  EXPECT_EQ(ask({{"INCR", "x"}}), ":2\r\n") << "an id is for one command";
  EXPECT_EQ(ask({{"CLIENT", "ONCE", id(2)}, {"INCR", "x"}, {"CLIENT", "ONCE", id(1)}, {"INCR", "x"}, {"GET", "x"}}),
            "+OK\r\n:3\r\n+OK\r\n:1\r\n$1\r\n3\r\n");
}

TEST_F(OnceTest, TheIdMayComeBeforeOrInsideMulti) {
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(ask({{"CLIENT", "ONCE", id(1)}, {"MULTI"}, {"INCR", "x"}, {"EXEC"}}),
              "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n:1\r\n");
  }
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(ask({{"MULTI"}, {"CLIENT", "ONCE", id(2)}, {"INCR", "x"}, {"EXEC"}}),
              "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n:2\r\n");
  }
  const std::string script = "return redis.call('INCR', KEYS[1])";
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(ask({{"CLIENT", "ONCE", id(3)}, {"EVAL", script, "1", "x"}}), "+OK\r\n:3\r\n");
  }
}

TEST_F(OnceTest, ABlockingPopCountsAsRunOnceItIsServed) {
  Session& second = host_.connect();
  Session& pusher = host_.connect();
  EXPECT_EQ(ask({{"CLIENT", "ONCE", id(1)}, {"BLPOP", "jobs", "0"}}), "+OK\r\n");
  EXPECT_EQ(ask(second, {{"CLIENT", "ONCE", id(1)}, {"BLPOP", "jobs", "0"}}), "+OK\r\n");
  EXPECT_TRUE(host_.hear(client_).starts_with("-UNBLOCKED ")) << "one waits at a time";
  EXPECT_EQ(ask(pusher, {{"RPUSH", "jobs", "a", "b"}}), ":2\r\n");
  const std::string job = "*2\r\n$4\r\njobs\r\n$1\r\na\r\n";
  EXPECT_EQ(host_.hear(second), job);
  EXPECT_EQ(ask({{"CLIENT", "ONCE", id(1)}, {"BLPOP", "jobs", "0"}}), "+OK\r\n" + job);
}

TEST_F(OnceTest, ACommandWithARejectedIdDoesNotRun) {
  EXPECT_TRUE(ask({{"CLIENT", "ONCE", "7"}, {"INCR", "x"}})
                  .ends_with("-ERR The command did not run because the preceding CLIENT ONCE failed\r\n"));
  EXPECT_TRUE(ask({{"CLIENT", "ONCE", "7"}, {"MULTI"}, {"INCR", "x"}, {"EXEC"}}).find("-EXECABORT ") !=
              std::string::npos);
  EXPECT_TRUE(ask({{"CLIENT", "ONCE", "1699999000000-late"}, {"INCR", "x"}}).starts_with("+OK\r\n-ONCELATE "));
  EXPECT_TRUE(ask({{"CLIENT", "ONCE", "1700000100000-soon"}, {"INCR", "x"}}).starts_with("+OK\r\n-ERR The time "));
  EXPECT_TRUE(ask({{"CLIENT", "ONCE", id(1)}, {"PUBLISH", "x", "y"}}).starts_with("+OK\r\n-ERR "));
  EXPECT_EQ(ask({{"GET", "x"}}), "$-1\r\n");
}

// A lock's fencing token is the log index of the write that acquired it, even if the reply was lost
// (docs/develop/locks.md).
TEST_F(OnceTest, LastIndexIsThatOfTheFirstRun) {
  const std::vector<std::vector<std::string>> take{
      {"CLIENT", "ONCE", id(1)}, {"SET", "lock", "me", "NX", "PX", "10000"}, {"CLIENT", "LASTINDEX"}};
  const std::string first = ask(take);
  EXPECT_TRUE(first.starts_with("+OK\r\n+OK\r\n:"));
  EXPECT_EQ(ask({{"DEL", "lock"}}), ":1\r\n");
  EXPECT_EQ(ask({{"SET", "lock", "other", "NX"}}), "+OK\r\n");
  EXPECT_NE(ask({{"CLIENT", "LASTINDEX"}}), first.substr(10));
  EXPECT_EQ(ask(take), first);
}

}  // namespace
}  // namespace redraft::replica
