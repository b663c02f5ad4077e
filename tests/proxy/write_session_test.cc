#include "server/proxy/client/write_session.h"

#include <gtest/gtest.h>

#include "tests/proxy/commands.h"
#include "tests/proxy/fake_node.h"

namespace redraft::proxy {
namespace {

// The session (7, 1) has begun after request 1.
class WriteSessionTest : public ::testing::Test {
 protected:
  WriteSessionTest() {
    session_.connected();
    begin(7);
  }
  void begin(std::uint64_t term) {
    EXPECT_NE(session_.begin_request(), "");
    session_.on_step_reply(session_reply(term, 1, 1));
  }
  bool admit(std::string_view line, std::size_t in_flight) {
    const WriteSession::Kind kind = session_.kind_of(command_in(line), protocol::split_words(line), {}, false);
    return session_.admit(command_in(line), kind, in_flight, false);
  }

  WriteSession session_;
};

TEST_F(WriteSessionTest, ASessionStaysActiveUntilItsRenewalIsSent) {
  session_.renew();
  EXPECT_TRUE(session_.active() && session_.needs_begin());
  EXPECT_NE(session_.begin_request(), "");
  EXPECT_FALSE(session_.active() || session_.needs_begin());
}

TEST_F(WriteSessionTest, ARenewalThatCrossesTheReplyIsNotLost) {
  session_.renew();
  EXPECT_NE(session_.begin_request(), "");
  session_.renew();
  session_.on_step_reply(session_reply(7, 1, 1));
  EXPECT_TRUE(session_.active() && session_.needs_begin());
}

TEST_F(WriteSessionTest, ALeaderMayOfferNoSession) {
  session_.renew();
  begin(0);
  EXPECT_FALSE(session_.active() || session_.needs_begin());
}

TEST_F(WriteSessionTest, NoSessionBeginsAfterItsEndAndTheLeaderIsToldOnce) {
  EXPECT_TRUE(session_.end());
  EXPECT_FALSE(session_.end());
  session_.renew();
  EXPECT_FALSE(session_.active() || session_.needs_begin());
}

TEST_F(WriteSessionTest, AWriteWaitsForAReplyThatTheSessionWouldLack) {
  EXPECT_TRUE(admit("SELECT 1", 0));
  EXPECT_FALSE(admit("INCR x", 1));
  session_.answered(command_in("SELECT 1"), "+OK\r\n");
  EXPECT_TRUE(admit("INCR x", 0));
}

TEST_F(WriteSessionTest, TheNextWriteConfirmsTheRepliesAndTheNextLeaderIsAskedForTheRest) {
  EXPECT_TRUE(admit("INCR x", 0));
  EXPECT_EQ(session_.take_preface(), "");
  session_.answered(command_in("INCR x"), ":1\r\n");
  EXPECT_TRUE(admit("INCR x", 0));
  EXPECT_EQ(session_.take_preface(), protocol::encode(protocol::Seen{2, 3, 3}));
  session_.leave();
  EXPECT_EQ(session_.outcome_request(), protocol::encode(protocol::AskOutcome{7, 1, 2}));
}

}  // namespace
}  // namespace redraft::proxy
