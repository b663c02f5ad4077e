#include "server/proxy/client/request_queue.h"

#include <gtest/gtest.h>

#include "tests/proxy/commands.h"

namespace redraft::proxy {
namespace {

class RequestQueueTest : public ::testing::Test {
 protected:
  // Receives an inline request, and puts it in flight.
  void send(const std::string& line, std::uint64_t now_ms = 0) {
    queue_.append(line + "\r\n", now_ms);
    queue_.push({.command = &command_in(line), .size = line.size() + 2}, now_ms);
  }

  RequestQueue queue_;
};

TEST_F(RequestQueueTest, ARequestIsKeptUntilItIsAnswered) {
  send("INCR x");
  send("INCR y");
  queue_.append("IN", 0);
  queue_.pop(0);
  queue_.compact();
  EXPECT_EQ(queue_.unanswered(), "INCR y\r\nIN");
  EXPECT_EQ(queue_.unsent(), "IN");
  queue_.rewind();
  EXPECT_EQ(queue_.unsent(), "INCR y\r\nIN");
}

TEST_F(RequestQueueTest, EmptyLinesGoWithTheRequestBeforeThem) {
  send("INCR x");
  queue_.append("\r\n\r\n", 0);
  queue_.skip(2);
  queue_.pop(0);
  EXPECT_EQ(queue_.unanswered(), "\r\n");
  queue_.skip(2);
  EXPECT_EQ(queue_.unanswered(), "");
}

TEST_F(RequestQueueTest, TheWithdrawnRequestsThatAreNotAnsweredAreSentAgain) {
  send("INCR x");
  send("GET x");
  std::deque<SentRequest> withdrawn = queue_.withdraw();
  withdrawn.pop_back();
  queue_.reinstate(withdrawn);
  queue_.pop(0);
  EXPECT_EQ(queue_.unsent(), "GET x\r\n");
}

TEST_F(RequestQueueTest, AnInterruptedWaitKeepsItsBeginningAndItsRank) {
  send("BLPOP list 0", 100);
  queue_.on_note(protocol::Note(protocol::encode_note(protocol::note::Rank{5})));
  queue_.push(std::move(queue_.withdraw().front()), 900);
  EXPECT_EQ(queue_.oldest().since_ms, 100U);
  EXPECT_EQ(queue_.oldest().rank, 5U);
  queue_.pop(950);
  EXPECT_FALSE(queue_.oldest().interrupted);
  EXPECT_EQ(queue_.oldest().rank, 0U);
}

TEST_F(RequestQueueTest, ABlockedReadIsPassedOnAsTheLeaderHasResolvedIt) {
  send("XREAD BLOCK 0 STREAMS s $");
  send("PING");
  queue_.on_note(protocol::Note(protocol::encode_note(protocol::note::RetryAs{"XREAD BLOCK 0 STREAMS s 1-1\r\n"})));
  queue_.rewind();
  EXPECT_EQ(queue_.take_unsent(), "XREAD BLOCK 0 STREAMS s 1-1\r\nPING\r\n");
  EXPECT_EQ(queue_.unanswered(), "");
}

TEST_F(RequestQueueTest, NothingIsSentThatWasNotReceived) {
  EXPECT_DEATH(queue_.skip(1), "received before it is sent");
}

}  // namespace
}  // namespace redraft::proxy
