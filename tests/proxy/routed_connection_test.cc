#include "server/proxy/routing/routed_connection.h"

#include <gtest/gtest.h>

#include "tests/proxy/connection_fixture.h"

namespace redraft::proxy {
namespace {

class RoutedConnectionTest : public ConnectionFixture {
 protected:
  std::vector<std::string> take(RoutedConnection& routed) {
    std::vector<std::string> all;
    for (const RoutedReplies::Output& output : routed.replies().take()) all.push_back(output.bytes);
    return all;
  }
};

TEST_F(RoutedConnectionTest, TheRouterTakesOverTheUnansweredRequestsAndGetsEachReplyByItself) {
  ask({"INCR", "x"});
  ASSERT_TRUE(RoutedConnection::can_take_over(proxied_));
  RoutedConnection routed(proxied_);
  const std::string waiting = RoutedConnection::take_over(proxied_);
  EXPECT_EQ(waiting, resp::encode_request({"INCR", "x"}));
  proxied_.from_client(waiting + waiting);
  settle();
  EXPECT_EQ(take(routed), (std::vector<std::string>{":1\r\n", ":2\r\n"}));
  EXPECT_EQ(output(), "");
}

TEST_F(RoutedConnectionTest, NoClientIsTakenOverWhileALeaderHasARequestOfIt) {
  settle();
  ask({"INCR", "x"});
  EXPECT_FALSE(RoutedConnection::can_take_over(proxied_));
  kill_leader();
  EXPECT_FALSE(RoutedConnection::can_take_over(proxied_));
  settle();
  EXPECT_TRUE(RoutedConnection::can_take_over(proxied_));
}

TEST_F(RoutedConnectionTest, OnlyTheFirstMisroutedRequestNamesTheOwner) {
  RoutedConnection routed(proxied_);
  ask({"INCR", "x"});
  ask({"INCR", "y"});
  routed.misroute_waiting({5, 2});
  EXPECT_EQ(take(routed), (std::vector<std::string>{refusal("MISROUTED 5 2"), refusal("MISROUTED")}));
  EXPECT_FALSE(proxied_.session().is_misrouted());
}

TEST_F(RoutedConnectionTest, AShardWithoutALeaderDelaysAChangeOfStateOnlyOnceAndGetsItLater) {
  RoutedConnection routed(proxied_);
  settle();
  kill_leader();
  ask({"SELECT", "1"});
  EXPECT_FALSE(routed.assume_state_if_silent());
  proxied_.set_time(1000);
  EXPECT_TRUE(routed.assume_state_if_silent());
  ask({"SELECT", "2"});
  EXPECT_TRUE(routed.assume_state_if_silent());
  EXPECT_TRUE(reconnect().starts_with(resp::encode_request({"SELECT", "2"})));
  settle();
  EXPECT_TRUE(take(routed).empty());
}

}  // namespace
}  // namespace redraft::proxy
