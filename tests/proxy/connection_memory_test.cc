#include "server/proxy/memory/connection_memory.h"

#include <gtest/gtest.h>

#include "tests/proxy/connection_fixture.h"

namespace redraft::proxy {
namespace {

class ConnectionMemoryTest : public ConnectionFixture {
 protected:
  MemoryUse count() {
    MemoryUse use;
    memory_.trim_and_count(0, use);
    return use;
  }

  ConnectionMemory memory_{proxied_};
};

TEST_F(ConnectionMemoryTest, ALongReplyAsksForItsAnnouncedSizeUpToTheLimit) {
  settle();
  ask({"GET", "x"});
  memory_.set_limits({.whole_reply_max = 0});
  proxied_.from_leader("$50000\r\n" + std::string(40'000, 'x'));
  EXPECT_EQ(count().partial_replies, 40'008U);
  EXPECT_EQ(count().expected_replies, 50'010U);
  proxied_.from_leader(std::string(10'000, 'x') + "\r\n");
  EXPECT_EQ(count().expected_replies, 0U);
  ask({"GET", "x"});
  proxied_.from_leader("$500000000\r\n" + std::string(40'000, 'x'));
  EXPECT_EQ(count().expected_replies, ReplyReader::kWholeMax);
}

TEST_F(ConnectionMemoryTest, ALongRequestAsksForItsSizeAndIsForwardedInItsTurn) {
  settle();
  const std::string request = resp::encode_request({"SET", "x", std::string(100'000, 'v')});
  memory_.set_limits({.requests = {.forwards_long_request = false}});
  proxied_.from_client(request.substr(0, 1000));
  EXPECT_EQ(proxied_.to_leader(), "");
  EXPECT_EQ(count().expected_request, request.size());
  EXPECT_EQ(count().missing, request.size() - 1000);
  memory_.set_limits({});
  EXPECT_EQ(proxied_.to_leader(), request.substr(0, 1000));
}

TEST_F(ConnectionMemoryTest, ReadingPausesUntilTheUnansweredRequestsAreAnswered) {
  settle();
  for (int i = 0; i < 10; ++i) ask({"INCR", "x"});
  run_requests();
  EXPECT_TRUE(memory_.full(100, true));
  EXPECT_FALSE(memory_.full(1000, true));
  settle();
  EXPECT_FALSE(memory_.full(100, true));
}

}  // namespace
}  // namespace redraft::proxy
