#include "server/proxy/link/link_proof.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/proxy/fake_node.h"

namespace redraft::proxy {
namespace {

using Verdict = LinkProof::Verdict;

class LinkProofTest : public ::testing::Test {
 protected:
  LinkProofTest() { credentials_.update({{"1:c:own", 6}, {"2:c:other", 6}}); }

  // Returns the proof for a new connection to shard 2, whose node has sent the challenge "x".
  LinkProof challenged() {
    LinkProof proof = credentials_.proof_for(2).value();
    EXPECT_EQ(proof.on_challenge_reply(simple_reply(protocol::Challenge{"x"})), Verdict::kPassed);
    return proof;
  }

  Credentials credentials_{[](std::string_view text) { return "<" + std::string(text) + ">"; }, "n"};
};

TEST_F(LinkProofTest, ANodePassesOnlyIfItHasSignedThisConnection) {
  const std::string opened = simple_reply(protocol::Opened{"LINK", "<node x n-1 1:c:own 2:c:other>"});
  EXPECT_EQ(challenged().on_handshake_reply(opened), Verdict::kPassed);
  EXPECT_EQ(challenged().on_handshake_reply(opened), Verdict::kMismatch);
}

TEST_F(LinkProofTest, NoReplyPassesWithoutASignature) {
  for (const std::string reply : {"+LINK", ":7", "-ERR unknown subcommand", "-WRONGNODE group", "-WRONGNODE secret"}) {
    LinkProof proof = challenged();
    EXPECT_EQ(proof.on_handshake_reply(reply + "\r\n"), Verdict::kMismatch) << reply;
    EXPECT_NE(proof.mismatch(), "") << reply;
  }
}

// These are the replies of the releases 0.1.0 to 0.5.0.
TEST_F(LinkProofTest, AnOlderReleaseIsRefusedWithTheReason) {
  for (const std::string reply :
       {"-ERR unknown subcommand", "-ERR wrong number of arguments", "-ERR value is not an integer or out of range",
        "+CHALLENGE x", "+CHALLENGE x LINK"}) {
    LinkProof proof = credentials_.proof_for(2).value();
    EXPECT_EQ(proof.on_challenge_reply(reply + "\r\n"), Verdict::kMismatch) << reply;
    EXPECT_TRUE(proof.mismatch().contains("runs a release before 0.6.0")) << reply;
  }
}

TEST_F(LinkProofTest, ARedirectIsNoMismatch) {
  LinkProof proof = challenged();
  EXPECT_EQ(proof.on_handshake_reply("-MOVED 0 b:2\r\n"), Verdict::kRefused);
  EXPECT_EQ(proof.mismatch(), "");
}

}  // namespace
}  // namespace redraft::proxy
