#include "server/proxy/link/link_proof.h"

#include <gtest/gtest.h>

#include <string>

#include "resp/request.h"
#include "server/proxy/client/proxied_connection.h"

namespace redraft::proxy {
namespace {

class LinkProofTest : public ::testing::Test {
 protected:
  // Connects a client with one waiting request to shard 2, whose nodes all support `level`.
  void connect(std::uint64_t level) {
    credentials_.update({{"1:c:own", 4}, {"2:c:other", level}});
    proxied_.emplace(ClientOrigin{.local = true});
    proxied_->from_client(request_);
    proxied_->connected(credentials_.proof_for(2));
  }
  [[nodiscard]] bool has_sent_request() { return proxied_->to_leader().ends_with(request_); }
  [[nodiscard]] bool found_mismatch() { return !proxied_->handshake().proof()->mismatch().empty(); }

  const std::string request_ = resp::encode_request({"AUTH", "password"});
  Credentials credentials_{[](std::string_view text) { return "<" + std::string(text) + ">"; }, "n"};
  std::optional<ProxiedConnection> proxied_;
};

TEST_F(LinkProofTest, ARequestIsSentOnlyAfterTheNodeHasSignedThisConnection) {
  const std::string accepted = "+CHALLENGE x\r\n+7 1 1 0 1 <node x n-1 1:c:own 2:c:other>\r\n";
  connect(4);
  proxied_->from_leader(accepted);
  proxied_->from_leader("+SESSION 7 1 1 0\r\n");
  EXPECT_TRUE(has_sent_request());
  connect(4);
  proxied_->from_leader(accepted);
  EXPECT_EQ(proxied_->to_leader().find("SESSION"), std::string::npos);
  EXPECT_FALSE(has_sent_request());
  EXPECT_TRUE(found_mismatch());
}

TEST_F(LinkProofTest, ANodeThatGivesAChallengeCannotPassAsAnOldOne) {
  for (const std::string reply : {"+7 1 1 0", ":7", "-ERR unknown subcommand", "-ERR wrong number of arguments",
                                  "-WRONGNODE group", "-WRONGNODE secret"}) {
    connect(1);
    proxied_->from_leader("+CHALLENGE x\r\n" + reply + "\r\n");
    EXPECT_TRUE(proxied_->wants_another() && found_mismatch()) << reply;
    EXPECT_EQ(proxied_->client().output(), "");
  }
}

TEST_F(LinkProofTest, AnOldReleaseIsAcceptedOnlyWhileTheShardMayRunIt) {
  std::uint64_t release = 0;
  for (const std::string reply :
       {"-ERR unknown subcommand", "-ERR wrong number of arguments", "-ERR value is not an integer or out of range"}) {
    ++release;
    for (std::uint64_t level = 1; level <= 4; ++level) {
      connect(level);
      proxied_->from_leader(reply + "\r\n:7\r\n");
      EXPECT_EQ(has_sent_request(), level <= release) << reply << " at level " << level;
      EXPECT_EQ(found_mismatch(), level > release);
    }
  }
}

TEST_F(LinkProofTest, ARedirectIsNoMismatch) {
  connect(4);
  proxied_->from_leader("+CHALLENGE x\r\n-MOVED 0 b:2\r\n");
  EXPECT_EQ(proxied_->leader(), "b:2");
  EXPECT_FALSE(found_mismatch());
}

}  // namespace
}  // namespace redraft::proxy
