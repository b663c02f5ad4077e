#include "server/proxy/client/outcomes.h"

#include <gtest/gtest.h>

#include "tests/proxy/commands.h"
#include "tests/proxy/fake_node.h"

namespace redraft::proxy {
namespace {

class OutcomesTest : public ::testing::Test {
 protected:
  void begin_session() {
    session_.connected();
    EXPECT_NE(session_.begin_request(), "");
    session_.on_step_reply(session_reply(1, 1, 1));
  }
  [[nodiscard]] SentRequest write() const { return {.command = &command_in("INCR x"), .recorded = session_.active()}; }
  [[nodiscard]] static SentRequest read() { return {.command = &command_in("GET x"), .in_doubt = false}; }

  WriteSession session_;
  Outcomes outcomes_{session_};
};

TEST_F(OutcomesTest, WithoutASessionOnlyTheReadsAfterTheLastWriteAreSentAgain) {
  outcomes_.abandon({read(), write(), read()});
  EXPECT_FALSE(outcomes_.is_awaited());
  const Outcomes::Requests decided = outcomes_.take_decided();
  ASSERT_EQ(decided.size(), 2U);
  EXPECT_TRUE(decided[1].in_doubt && decided[1].reply.empty());
}

TEST_F(OutcomesTest, TheNextLeaderDecidesWhichWritesAreAnswered) {
  begin_session();
  outcomes_.abandon({write(), write()});
  ASSERT_TRUE(outcomes_.is_awaited());
  EXPECT_TRUE(outcomes_.learn(resp::encode_request({":1\r\n"})));
  const Outcomes::Requests decided = outcomes_.take_decided();
  ASSERT_EQ(decided.size(), 1U);
  EXPECT_EQ(decided[0].reply, ":1\r\n");
}

TEST_F(OutcomesTest, AnErrorOrTooManyRepliesLeaveAllWritesInDoubt) {
  begin_session();
  for (const std::string& reply : {std::string("-INDOUBT unknown\r\n"), resp::encode_request({":1\r\n", ":2\r\n"})}) {
    outcomes_.abandon({write()});
    outcomes_.learn(reply);
    const Outcomes::Requests decided = outcomes_.take_decided();
    ASSERT_EQ(decided.size(), 1U);
    EXPECT_TRUE(decided[0].in_doubt && decided[0].reply.empty());
  }
}

TEST_F(OutcomesTest, NoLeaderIsAskedAboutARedirectedPipeline) {
  begin_session();
  Outcomes::Requests in_flight{write(), write()};
  outcomes_.refuse(in_flight, refusal("MOVED 0 b:1"), 1);
  outcomes_.abandon(in_flight);
  EXPECT_FALSE(outcomes_.is_awaited());
  EXPECT_TRUE(outcomes_.take_decided().empty());
}

TEST_F(OutcomesTest, ARefusedWriteIsNotSentAgainAfterALaterOneHasRun) {
  Outcomes::Requests in_flight{write(), write()};
  outcomes_.settle_refusal(in_flight, refusal("MOVED 0 b:1"), 1, 0);
  outcomes_.settle_reply(in_flight, ":1\r\n");
  EXPECT_EQ(outcomes_.settled(), 2U);
  outcomes_.abandon(in_flight);
  const Outcomes::Requests decided = outcomes_.take_decided();
  ASSERT_EQ(decided.size(), 2U);
  EXPECT_EQ(decided[1].reply, ":1\r\n");
}

TEST_F(OutcomesTest, AWriteWithAnIdIsResentOnlyForAWhileInOneTerm) {
  Outcomes::Requests in_flight{write()};
  in_flight[0].has_id = true;
  outcomes_.settle_refusal(in_flight, refusal("INDOUBT outcome unknown"), 1, 0);
  outcomes_.abandon(in_flight);
  EXPECT_TRUE(outcomes_.take_decided().empty());
  EXPECT_TRUE(outcomes_.may_resolve_doubt(in_flight[0], 1, 1000));
  EXPECT_FALSE(outcomes_.may_resolve_doubt(in_flight[0], 1, 60'000));
  EXPECT_TRUE(outcomes_.may_resolve_doubt(in_flight[0], 2, 60'000));
}

}  // namespace
}  // namespace redraft::proxy
