#include "server/proxy/client/request_writer.h"

#include <gtest/gtest.h>

#include "resp/request.h"

namespace redraft::proxy {
namespace {

using ParseOutcome = resp::RequestParser::Outcome;

TEST(RequestWriterTest, TheNodeGetsEachByteOnceWhereverTheRequestIsCut) {
  const std::string input = "*0\r\n" + resp::encode_request({"GET", "x"});
  for (std::size_t cut = 1; cut < input.size(); ++cut) {
    RequestWriter writer;
    const std::string_view first = std::string_view(input).substr(0, cut);
    ASSERT_EQ(writer.parse(first), ParseOutcome::kIncomplete);
    const std::size_t skipped = writer.write_empty_lines(first);
    writer.write_beginning(writer.beginning(first.substr(skipped)));
    EXPECT_EQ(writer.output(), first);
    const std::string_view rest = std::string_view(input).substr(skipped);
    ASSERT_EQ(writer.parse(rest), ParseOutcome::kRequest);
    writer.write_request(rest, {});
    EXPECT_EQ(writer.output(), input) << cut;
    EXPECT_EQ(writer.ahead(), 0U);
  }
}

TEST(RequestWriterTest, ALongRequestIsCopiedInStepsAndOnlyInItsTurn) {
  const std::string request = resp::encode_request({"SET", "x", std::string(700'000, 'v')});
  RequestWriter writer;
  writer.set_limits({.forwards_long_request = false, .sends_in_steps = true});
  ASSERT_EQ(writer.parse(request), ParseOutcome::kIncomplete);
  EXPECT_TRUE(writer.is_throttled() && writer.needs_turn(writer.beginning(request)));
  writer.write_beginning(writer.beginning(request));
  const std::string first_step = std::exchange(writer.output(), {});
  ASSERT_EQ(writer.parse(request), ParseOutcome::kRequest);
  writer.write_request(request, {});
  EXPECT_TRUE(first_step + writer.output() == request);
  EXPECT_FALSE(writer.is_throttled());
}

TEST(RequestWriterTest, AMalformedRequestIsPassedOnUnparsedUntilTheStreamEnds) {
  RequestWriter writer;
  ASSERT_EQ(writer.parse("*x\r\nrest"), ParseOutcome::kError);
  writer.note_malformed(/*passes_on=*/true);
  writer.write_beginning(writer.beginning("*x\r\nrest"));
  EXPECT_TRUE(writer.is_raw());
  EXPECT_EQ(writer.output(), "*x\r\nrest");
  writer.reset();
  EXPECT_FALSE(writer.is_raw());
  EXPECT_EQ(writer.output(), "");
}

TEST(RequestWriterTest, NoSubstituteFollowsTheBeginningOfTheOriginal) {
  RequestWriter writer;
  writer.write_beginning("PI");
  EXPECT_DEATH(writer.write_request("PING\r\n", "ECHO x\r\n"), "only the beginning of what it gets");
}

}  // namespace
}  // namespace redraft::proxy
