#include "server/proxy/client/replier.h"

#include <gtest/gtest.h>

namespace redraft::proxy {
namespace {

class ReplierTest : public ::testing::Test {
 protected:
  std::size_t refuse(std::string_view requests) {
    requests_.append(requests, now_ms_);
    return replier_.refuse_waiting("down");
  }

  const std::uint64_t now_ms_ = 0;
  ClientSide client_;
  RequestQueue requests_;
  ReplyReader reader_;
  WriteSession session_;
  Outcomes outcomes_{session_};
  RestorableState state_;
  Replier replier_{now_ms_, client_, requests_, reader_, session_, outcomes_, state_};
};

TEST_F(ReplierTest, WithoutALeaderATransactionFailsAtItsExec) {
  refuse("MULTI\r\nINCR x\r\n");
  EXPECT_TRUE(state_.answered().in_transaction());
  refuse("EXEC\r\n");
  EXPECT_EQ(client_.output(), "+OK\r\n+QUEUED\r\n-CLUSTERDOWN down\r\n");
  EXPECT_FALSE(state_.answered().in_transaction());
}

TEST_F(ReplierTest, AnEchoIsAnsweredOnlyAfterARefusalInTheSameOutage) {
  EXPECT_EQ(refuse("ECHO a\r\nECHO b\r\n"), 1U);
  replier_.end_outage();
  EXPECT_EQ(refuse("ECHO c\r\n"), 1U);
  EXPECT_EQ(client_.output(), "-CLUSTERDOWN down\r\n$1\r\nb\r\n-CLUSTERDOWN down\r\n");
}

TEST_F(ReplierTest, AnIncompleteRequestIsReadOnSoThatItCanBeRefused) {
  EXPECT_EQ(refuse("*2\r\n$3\r\nGET\r\n$50000\r\n"), 0U);
  EXPECT_GT(replier_.outage().read_to_refuse, 50'000U);
  EXPECT_EQ(refuse(std::string(50'000, 'k') + "\r\n"), 1U);
}

TEST_F(ReplierTest, AClientIsClosedIfClientReplyHidesItsError) {
  EXPECT_GT(state_.assume("CLIENT REPLY OFF\r\n"), 0U);
  refuse("INCR x\r\n");
  EXPECT_EQ(client_.output(), "");
  EXPECT_EQ(client_.close_reason(), CloseReason::kHiddenError);
}

}  // namespace
}  // namespace redraft::proxy
