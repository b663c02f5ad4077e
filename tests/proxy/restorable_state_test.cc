#include "server/proxy/client/restorable_state.h"

#include <gtest/gtest.h>

#include "resp/request.h"
#include "tests/proxy/commands.h"

namespace redraft::proxy {
namespace {

class RestorableStateTest : public ::testing::Test {
 protected:
  SentRequest send(std::string_view line) {
    return state_.describe(command_in(line), protocol::split_words(line), false, 0);
  }
  bool answer(const std::string& line, std::string_view reply) {
    return !state_.take_reply(command_in(line), line + "\r\n", reply).failed;
  }
  std::string restore() {
    std::string output;
    state_.restore({}, output);
    return output;
  }

  RestorableState state_;
};

TEST_F(RestorableStateTest, ALeaderGetsOnlyTheStateOfAnsweredRequests) {
  send("SELECT 1");
  send("SELECT 2");
  EXPECT_TRUE(answer("SELECT 1", "+OK\r\n"));
  EXPECT_EQ(restore(), resp::encode_request({"SELECT", "1"}));
  EXPECT_TRUE(state_.is_restoring());
  EXPECT_EQ(state_.on_step_reply("+OK\r\n"), std::nullopt);
  EXPECT_FALSE(state_.is_restoring());
}

TEST_F(RestorableStateTest, AFailedRequestMakesTheForecastStaleUntilItIsRewound) {
  send("MULTI");
  EXPECT_TRUE(send("INCR x").queued);
  EXPECT_FALSE(answer("MULTI", "-NOPERM no\r\n"));
  EXPECT_TRUE(state_.is_stale());
  state_.rewind();
  EXPECT_FALSE(state_.is_stale());
  EXPECT_FALSE(send("INCR x").queued);
}

TEST_F(RestorableStateTest, AClientWhoseLoginFailsAtTheNextLeaderIsClosed) {
  EXPECT_TRUE(answer("AUTH ada secret", "+OK\r\n"));
  EXPECT_EQ(restore(), resp::encode_request({"AUTH", "ada", "secret"}));
  EXPECT_EQ(state_.on_step_reply("-WRONGPASS no\r\n"), CloseReason::kStateLost);
}

TEST_F(RestorableStateTest, AStepEndsWithItsLastReply) {
  EXPECT_EQ(state_.assume("SUBSCRIBE a b\r\nSUBS"), 15U);
  EXPECT_EQ(restore(), resp::encode_request({"SUBSCRIBE", "a", "b"}));
  for (const std::string_view channel : {"a", "b"}) {
    EXPECT_TRUE(state_.is_restoring());
    EXPECT_EQ(state_.on_step_reply(resp::encode_request({"subscribe", channel, "1"})), std::nullopt);
  }
  EXPECT_FALSE(state_.is_restoring());
}

TEST_F(RestorableStateTest, AnAssumedStateCostsAReceiverOfInvalidationsOneFlush) {
  const protocol::Note invalidations(protocol::encode_note(protocol::note::Invalidations{}));
  EXPECT_GT(state_.assume("SELECT 1\r\n"), 0U);
  EXPECT_TRUE(state_.has_unsent_assumption());
  state_.note_accepted();
  EXPECT_FALSE(state_.has_unsent_assumption());
  EXPECT_TRUE(state_.on_note(invalidations));
  EXPECT_FALSE(state_.on_note(invalidations));
}

}  // namespace
}  // namespace redraft::proxy
