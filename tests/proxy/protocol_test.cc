// Fixes the bytes of the messages between a proxy and a node, which other releases also write and read.

#include <gtest/gtest.h>

#include <vector>

#include "server/proxy/client/reply_kinds.h"
#include "server/proxy_protocol/notes.h"
#include "server/proxy_protocol/refusals.h"
#include "server/proxy_protocol/replies.h"
#include "server/proxy_protocol/requests.h"

namespace redraft::protocol {
namespace {

template <class Request>
void expect_round_trip(std::string_view line) {
  const std::vector<std::string_view> words = split_words(line);
  std::optional<Request> parsed;
  if constexpr (std::same_as<Request, Handshake>) {
    parsed = Handshake::parse(words);
  } else {
    parsed = parse<Request>(words);
  }
  ASSERT_TRUE(parsed) << line;
  EXPECT_EQ(encode(*parsed), resp::encode_request(words)) << line;
}

TEST(ProtocolTest, ARequestIsEncodedAsItWasParsed) {
  for (const char* const rest : {"LOCAL CHALLENGE", "LOCAL LINK name", "LOCAL WATCH PROOF claim signature",
                                 "LOCAL 7 20 3", "REMOTE 7 20 3 1 99", "LOCAL 0 0 0 PROOF claim signature"}) {
    expect_round_trip<Handshake>(std::string("CLIENT PROXIED ") + rest);
  }
  expect_round_trip<AskOutcome>("CLIENT PROXIED OUTCOME 1 2 3");
  expect_round_trip<BeginSession>("CLIENT PROXIED SESSION 2 5 6 1 18446744073709551615");
  expect_round_trip<CheckMissed>("CLIENT PROXIED MISSED 10 20");
  expect_round_trip<Seen>("CLIENT PROXIED SEEN 1 3 2");
  expect_round_trip<AskView>("CLIENT PROXIED VIEW");
  expect_round_trip<ConfirmMark>("CLIENT PROXIED CONFIRM 9223372036854775808");
}

TEST(ProtocolTest, AMalformedRequestIsNotParsed) {
  for (const char* const line :
       {"C P SEEN 1 2", "C P SEEN 1 2 3 4", "C P SEEN 1 x", "C P SEEN 1 -2", "C P END 1 2", "C P"}) {
    EXPECT_FALSE(parse<Seen>(split_words(line))) << line;
  }
  EXPECT_NE(Handshake::parse(split_words("C P LOCAL 1 2")).value().as<Handshake::Malformed>(), nullptr);
}

TEST(ProtocolTest, RepliesAndNotesOfOtherReleasesMayHaveFewerOrMoreFields) {
  EXPECT_EQ(parse_simple<Challenge>("+CHALLENGE x\r\n").value().offer, "");
  EXPECT_FALSE(parse_simple<Challenge>("+CHALLENGE x LINK\r\n").value().has_extended_frames);
  EXPECT_EQ(parse_simple<SessionBegun>("+SESSION 1 2 3 0 1 9 later\r\n").value().ticket, 9U);
  const Note note(to_aggregate('>', kNoteTag, note::Rank{4}, "later"));
  EXPECT_EQ(note.as<note::Rank>().value().rank, 4U);
  EXPECT_FALSE(note.as<note::Verified>());
}

TEST(ProtocolTest, OnlyTheMarkMakesAClusterDownARedirect) {
  EXPECT_TRUE(proxy::is_redirect("|0\r\n-CLUSTERDOWN The shard has any text\r\n"));
  EXPECT_FALSE(proxy::is_redirect("-CLUSTERDOWN Any other text\r\n"));
}

}  // namespace
}  // namespace redraft::protocol
