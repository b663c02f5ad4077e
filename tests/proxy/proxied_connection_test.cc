// Tests a ProxiedConnection against fake nodes, of which one is the leader at a time.

#include "server/proxy/client/proxied_connection.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/commands/watch.h"
#include "server/proxy/routing/routed_connection.h"
#include "tests/proxy/connection_fixture.h"

namespace redraft::proxy {
namespace {

using resp::Reply;

// These rules hold with a session and without one.
class ProxiedConnectionTest : public ConnectionFixture, public ::testing::WithParamInterface<bool> {
 protected:
  ProxiedConnectionTest() : ConnectionFixture(/*has_session=*/GetParam()) {}
};
INSTANTIATE_TEST_SUITE_P(HasSession, ProxiedConnectionTest, ::testing::Bool(), ::testing::PrintToStringParamName());

// As with `proxy-retry-writes no`.
class WithoutSessionTest : public ConnectionFixture {
 protected:
  WithoutSessionTest() : ConnectionFixture(/*has_session=*/false) {}
};

// Returns the requests of a new stream without the last one, which must begin the session.
std::string before_session(const std::string& requests) {
  const std::string name = "CLIENT\r\n$7\r\nPROXIED\r\n$7\r\nSESSION";
  EXPECT_TRUE(requests.contains(name));
  return requests.substr(0, requests.rfind('*', requests.find(name)));
}

TEST_P(ProxiedConnectionTest, FindsTheLeader) {
  ask({"INCR", "x"});
  settle();
  EXPECT_EQ(output(), ":1\r\n");
  EXPECT_EQ(node_->name(), "a:1");
}

TEST_F(WithoutSessionTest, AWriteThatMayHaveRunIsInDoubtAndAReadIsRepeated) {
  settle();
  ask({"GET", "x"});
  kill_leader();
  settle();
  ask({"INCR", "x"});
  kill_leader();
  settle();
  ask({"GET", "x"});
  settle();
  EXPECT_TRUE(output().starts_with(":0\r\n-INDOUBT ")) << output();
  EXPECT_TRUE(output().ends_with("\r\n:0\r\n"));
}

TEST_P(ProxiedConnectionTest, AWriteThatItsClientGaveUpOnDoesNotRunLater) {
  for (const bool early : {true, false}) {
    restart();
    proxied_.connected();  // the leader is paused
    ask({"INCR", "x"});
    if (early) proxied_.hang_up();
    kill_leader();
    if (!early) proxied_.hang_up();
    EXPECT_TRUE(proxied_.client().closing());
    EXPECT_TRUE(output().starts_with("-CLUSTERDOWN ")) << output();
  }
}

TEST_P(ProxiedConnectionTest, AfterASlowHandshakeAnAbandonedWriteIsSentOnlyToTheExpectedLeader) {
  for (const std::uint64_t term : {4, 5}) {
    restart();
    cluster_.term = term;
    proxied_.attachment().expect_term(4);
    connect(cluster_.leader);
    ask({"INCR", "x"});
    proxied_.set_time(300);
    proxied_.hang_up();
    settle();
    EXPECT_EQ(cluster_.counters["x"], term == 4 ? 1 : 0);
    EXPECT_EQ(output().starts_with("-CLUSTERDOWN "), term == 5);
  }
}

TEST_P(ProxiedConnectionTest, AWriteWithAnIdIsSentAgainAndRunsOnce) {
  ask({"CLIENT", "ONCE", "1-a"});
  ask({"INCR", "x"});
  settle();
  ask({"CLIENT", "ONCE", "1-b"});
  settle();
  ask({"INCR", "x"});
  run_requests();  // the command runs, and its reply is lost
  kill_leader();
  settle();
  ask({"INCR", "x"});
  settle();
  EXPECT_EQ(output(), "+OK\r\n:1\r\n+OK\r\n:2\r\n:3\r\n");
  kill_leader();
  settle();
  ask({"INCR", "x"});
  settle();
  EXPECT_TRUE(output().ends_with("\r\n:4\r\n")) << "no id is left";
}

// A script that has only read leaves its id unused. Sent again, it would see the effect of the write after it.
TEST_F(WithoutSessionTest, AScriptWithAnIdIsNotSentAgainBeforeAWriteThatMayHaveRun) {
  settle();
  ask({"CLIENT", "ONCE", "1-a"});
  ask({"EVAL", "return redis.call('GET', 'x')", "0"});
  ask({"CLIENT", "ONCE", "1-b"});
  ask({"INCR", "x"});
  kill_leader();
  settle();
  const std::vector<Reply> all = replies();
  ASSERT_EQ(all.size(), 4U);
  EXPECT_TRUE(all[1].text.starts_with("INDOUBT ")) << all[1].text;
  EXPECT_TRUE(all[3].text.starts_with("INDOUBT ")) << all[3].text;
}

TEST_P(ProxiedConnectionTest, AWriteWithAnIdThatFindsNoLeaderAgainIsInDoubt) {
  settle();
  ask({"CLIENT", "ONCE", "1-a"});
  ask({"INCR", "x"});
  kill_leader();
  proxied_.refuse_waiting("nobody");
  EXPECT_TRUE(output().starts_with("+OK\r\n-INDOUBT ")) << output();
}

TEST_F(WithoutSessionTest, NothingRunsAfterAFailedSelect) {
  settle();
  ask({"SELECT", "3"});
  ask({"INCR", "x"});
  kill_leader();
  EXPECT_EQ(replies().size(), 2U);
  EXPECT_TRUE(proxied_.client().closing());
}

TEST_F(WithoutSessionTest, AMessageIsNotTheReplyToUnsubscribe) {
  ask({"SUBSCRIBE", "news"});
  settle();
  ask({"UNSUBSCRIBE"});
  ask({"INCR", "x"});
  proxied_.from_leader(resp::encode_request({"message", "news", "late"}) +
                       resp::encode_request({"unsubscribe", "news", "0"}));
  kill_leader();
  EXPECT_TRUE(replies().back().text.starts_with("INDOUBT "));
}

TEST_P(ProxiedConnectionTest, AnOpenTransactionContinuesAtTheNextLeader) {
  ask({"MULTI"});
  ask({"INCR", "x"});
  settle();
  kill_leader();
  ask({"INCR", "x"});
  ask({"EXEC"});
  settle();
  EXPECT_EQ(output(), "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:2\r\n");
}

TEST_P(ProxiedConnectionTest, TheNextLeaderGetsTheDescriptionOfTheWatchedKeys) {
  ask({"WATCH", "x"});
  settle();
  kill_leader();
  EXPECT_EQ(before_session(reconnect()), protocol::encode(protocol::RestoreWatches{"x"}));
  for (const std::string_view word : {"MULTI", "EXEC"}) ask({word});
  settle();
  EXPECT_EQ(output(), "+OK\r\n+OK\r\n*0\r\n");
}

TEST_P(ProxiedConnectionTest, ExecFailsIfNoLeaderCanCheckTheWatchedKeys) {
  settle();
  ask({"WATCH", "x"});
  proxied_.from_leader("+OK\r\n");  // the note that describes the keys is lost
  kill_leader();
  for (const std::string_view word : {"MULTI", "EXEC", "MULTI", "EXEC"}) ask({word});
  settle();
  EXPECT_EQ(output(), "+OK\r\n+OK\r\n-EXECABORT Transaction discarded because of: " +
                          std::string(commands::kWatchLost) + "\r\n+OK\r\n*0\r\n");
}

TEST_P(ProxiedConnectionTest, TheNextConnectionHasTheSameState) {
  ask({"AUTH", "ada", "secret"});
  ask({"SELECT", "3"});
  ask({"CLIENT", "SETNAME", "worker"});
  settle();
  kill_leader();
  EXPECT_EQ(before_session(reconnect()),
            resp::encode_request(std::vector<std::string_view>{"AUTH", "ada", "secret"}) +
                resp::encode_request(std::vector<std::string_view>{"CLIENT", "SETNAME", "worker"}) +
                resp::encode_request(std::vector<std::string_view>{"SELECT", "3"}));
}

TEST_P(ProxiedConnectionTest, CapabilitiesAndTheImportSourceFlagMoveToTheNextLeader) {
  ask({"CLIENT", "CAPA", "future", "redirect"});
  ask({"CLIENT", "IMPORT-SOURCE", "ON"});
  settle();
  kill_leader();
  EXPECT_EQ(before_session(reconnect()), resp::encode_request({"CLIENT", "CAPA", "REDIRECT"}) +
                                             resp::encode_request({"CLIENT", "IMPORT-SOURCE", "ON"}));
}

TEST_P(ProxiedConnectionTest, ALeaderChangeFlushesTheClientCache) {
  ask({"HELLO", "3"});
  ask({"CLIENT", "TRACKING", "ON"});
  settle();
  output().clear();
  kill_leader();
  settle();
  EXPECT_EQ(output(), ">2\r\n$10\r\ninvalidate\r\n_\r\n");
}

TEST_P(ProxiedConnectionTest, ALeaderWithAnOlderProtocolGetsNoRequest) {
  ask({"INCR", "x"});
  for (const std::string& reply : {std::string(":7\r\n"), simple_reply(protocol::Attached{.term = 7, .version = 3})}) {
    proxied_.connected();
    proxied_.from_leader(reply);
    EXPECT_TRUE(proxied_.attachment().wants_another());
    EXPECT_EQ(proxied_.to_leader(), "");
    EXPECT_TRUE(proxied_.attachment().handshake().down_reason().contains("0.6.0"));
  }
}

TEST_P(ProxiedConnectionTest, AClientAsksForItsIdAgainAndIsClosedIfThatStaysTaken) {
  connect(cluster_.leader);
  settle();
  kill_leader();
  const protocol::Handshake same_id{.purpose = protocol::AttachClient{.client_id = protocol::kProxiedIdBase + 1}};
  int attempts = 0;
  for (; attempts < 100 && !proxied_.client().closing(); ++attempts) {
    proxied_.connected();
    ASSERT_EQ(proxied_.to_leader(), protocol::encode(same_id));
    proxied_.from_leader('-' + std::string(text_of(protocol::Refusal::kIdTaken)) + "\r\n");
  }
  EXPECT_GT(attempts, 1);
  EXPECT_EQ(proxied_.client().close_reason(), CloseReason::kStateLost);
}

TEST_P(ProxiedConnectionTest, TheLeaderAnswersUnderClientReplyOffHoweverTheRequestIsCut) {
  settle();
  for (const char byte : resp::encode_request({"CLIENT", "REPLY", "OFF"})) proxied_.from_client({&byte, 1});
  EXPECT_EQ(proxied_.to_leader(), resp::encode_request({"CLIENT", "REPLY", "ON"}));
  ask({"INCR", "x"});
  cluster_.change_leader();
  settle();
  EXPECT_EQ(cluster_.counters["x"], 1);
  EXPECT_EQ(output(), "");
}

TEST_P(ProxiedConnectionTest, ALongReplyIsSuppressedToo) {
  ask({"CLIENT", "REPLY", "SKIP"});
  settle();
  ask({"GET", "x"});
  ask({"PING"});
  proxied_.from_leader("$200000\r\n" + std::string(100'000, 'x'));
  proxied_.from_leader(std::string(100'000, 'x') + "\r\n+PONG\r\n");
  EXPECT_EQ(output(), "+PONG\r\n");
}

TEST_F(WithoutSessionTest, AReplyWithoutEffectDoesNotKeepARefusedWriteFromTheNextLeader) {
  settle();
  ask({"INCR", "x"});
  ask({"MULTI"});
  proxied_.to_leader().clear();
  cluster_.change_leader();
  proxied_.from_leader(refusal("MOVED 0 b:1") + "+OK\r\n");
  settle();
  EXPECT_EQ(output(), ":1\r\n+OK\r\n");
}

TEST_P(ProxiedConnectionTest, AClientThatUsedARenamedCommandIsClosed) {
  ask({"RENAMED-SELECT", "1"});
  settle();
  kill_leader();
  settle();
  EXPECT_TRUE(proxied_.client().closing());
}

TEST_P(ProxiedConnectionTest, ARedirectOfSyncIsNoPartOfTheStream) {
  settle();
  ask({"PSYNC", "?", "-1"});
  proxied_.from_leader(refusal("MOVED 0 b:1"));
  proxied_.connected();
  proxied_.from_leader(attached_reply(2));
  proxied_.from_leader(session_reply(has_session_ ? 2 : 0, 2, 1));
  proxied_.from_leader("\n+FULLRESYNC");
  EXPECT_TRUE(proxied_.writer().replicates());
  EXPECT_EQ(output(), "\n+FULLRESYNC");
}

TEST_P(ProxiedConnectionTest, AMisroutedClientIsHandedOverOnlyWhenItsLeaderKnowsItAgain) {
  ask({"SELECT", "1"});
  settle();
  ask({"INCR", "x"});
  proxied_.from_leader(refusal(protocol::Misrouted{5, 2}.error()));
  EXPECT_FALSE(RoutedConnection::can_take_over(proxied_));
  EXPECT_EQ(before_session(reconnect()), resp::encode_request({"SELECT", "1"}));
  EXPECT_FALSE(RoutedConnection::can_take_over(proxied_));
  settle();
  EXPECT_TRUE(RoutedConnection::can_take_over(proxied_));
  EXPECT_EQ(cluster_.counters["x"], 0);
  // The request is sent again if the proxy's node reports no shards.
  proxied_.set_time(1000);
  proxied_.send_requests();
  EXPECT_TRUE(proxied_.to_leader().ends_with(resp::encode_request({"INCR", "x"})));
}

// Two writes are in flight in the session (1, 1), which has begun after request 1.
class SessionTest : public ConnectionFixture {
 protected:
  void SetUp() override {
    connect(cluster_.leader);
    settle();
    ask({"INCR", "x"});
    ask({"INCR", "y"});
  }
};

TEST_F(SessionTest, TheNextLeaderHasTheReplyOfAWriteThatHasRunAndGetsTheOthersAgain) {
  run_requests();
  ask({"INCR", "x"});
  kill_leader();
  settle();
  EXPECT_EQ(output(), ":1\r\n:1\r\n:2\r\n");
  EXPECT_EQ(cluster_.counters["y"], 1);
}

TEST_F(SessionTest, DeferredRequestsAreSentAgainInANewSession) {
  proxied_.to_leader().clear();
  proxied_.from_leader(refusal(text_of(protocol::Refusal::kDeferred)));
  EXPECT_EQ(before_session(std::exchange(proxied_.to_leader(), {})), protocol::encode(protocol::Retry{}));
  proxied_.from_leader("+OK\r\n" + session_reply(1, 1, 1));
  settle();
  EXPECT_EQ(output(), ":1\r\n:1\r\n");
}

TEST_F(SessionTest, AnErrorWithoutTheRefusalPrefixIsTheCommandsOwnReply) {
  const std::string errors = "-MOVED 0 b:1\r\n-CLUSTERDOWN by a script\r\n";
  proxied_.from_leader(errors);
  EXPECT_EQ(output(), errors);
  EXPECT_FALSE(proxied_.attachment().wants_another());
}

TEST_F(SessionTest, ARedirectMovesThePipelineWithoutWaitingForItsOtherReplies) {
  cluster_.change_leader();
  proxied_.from_leader(refusal("MOVED 0 b:1"));
  EXPECT_EQ(proxied_.attachment().leader(), "b:1");
  EXPECT_EQ(reconnect(), resp::encode_request({"CLIENT", "PROXIED", "SESSION", "2", "1", "1", "0", "0", "0"}));
  EXPECT_EQ(output(), "");
  settle();
  EXPECT_EQ(output(), ":1\r\n:1\r\n");
}

TEST_F(SessionTest, ARedirectedPipelineIsNotInDoubtWithoutALeader) {
  proxied_.from_leader(refusal("CLUSTERDOWN The cluster is down"));
  proxied_.refuse_waiting("nobody");
  EXPECT_EQ(output(), "-CLUSTERDOWN nobody\r\n-CLUSTERDOWN nobody\r\n");
}

TEST_F(SessionTest, AfterAnyOtherRefusalTheNextLeaderTellsWhatHasRun) {
  for (const std::string_view error : {"INDOUBT outcome unknown", "MISROUTED 5 2"}) {
    restart();
    SetUp();
    proxied_.from_leader(refusal(error));
    EXPECT_EQ(reconnect(), protocol::encode(protocol::AskOutcome{.term = 1, .connection = 1, .answered = 1}));
    proxied_.from_leader(resp::encode_request({"-ERR a\r\n", ":2\r\n"}));
    EXPECT_EQ(output(), "-ERR a\r\n:2\r\n");
  }
}

TEST_F(SessionTest, TheProxyStaysForAReplyThatOnlyThisLeaderHas) {
  for (const std::string_view name : {"GET", "PING", "SELECT", "INFO", "SUNSUBSCRIBE", "FT.INFO"}) {
    restart();
    SetUp();
    ask({"MULTI"});
    ask({"INCR", "x"});
    ask({name, "0"});
    EXPECT_TRUE(proxied_.can_move()) << name;
    ask({"EXEC"});
    EXPECT_EQ(proxied_.can_move(), name == "GET" || name == "PING" || name == "SELECT") << name;
  }
}

TEST_F(SessionTest, ASecondInDoubtInOneTermIsFinal) {
  proxied_.from_leader(refusal("INDOUBT outcome unknown"));
  reconnect();
  proxied_.from_leader("*0\r\n");
  proxied_.from_leader(session_reply(1, 2, 1));
  proxied_.from_leader(refusal("INDOUBT outcome unknown") + ":1\r\n");
  EXPECT_EQ(output(), "-INDOUBT outcome unknown\r\n:1\r\n");
}

// Leaders refuse requests, fail and come back at arbitrary moments.
TEST_P(ProxiedConnectionTest, NoCommandIsLostDuplicatedOrReordered) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    restart();
    for (int i = 0; i < 400; ++i) {
      const std::uint64_t dice = random.below(40u);
      if (dice == 0) kill_leader();
      if (dice == 1) cluster_.change_leader();
      if (dice < 8) ask({"INCR", "x"});
      if (dice >= 8 && dice < 10) ask({"GET", "x"});
      if (dice == 10) {
        for (const std::string_view word : {"MULTI", "INCR", "EXEC"}) {
          word == "INCR" ? ask({word, "x"}) : ask({word});
        }
      }
      if (dice == 11 || dice == 12) {
        ask({"CLIENT", "ONCE", std::to_string(i)});
        ask({"INCR", "x"});
      }
      // With half of the seeds, the client mostly reads and usually gets its replies before it continues.
      const bool reader = seed % 2 == 0;
      if (reader && dice > 12) ask({"GET", "x"});
      for (std::uint64_t steps = reader ? random.below(24) : 1; steps > 0; --steps) step(random);
    }
    for (int i = 0; i < 20000; ++i) step(random);
    const std::vector<Reply> all = replies();
    ASSERT_EQ(all.size(), asked_.size());
    std::int64_t least = 0;
    std::int64_t doubtful = 0;
    for (std::size_t i = 0; i < all.size(); ++i) {
      const Reply& reply = all[i].type == Reply::Type::kArray ? all[i].elements.at(0) : all[i];
      if (reply.text.starts_with("INDOUBT")) ++doubtful;
      ASSERT_TRUE(!has_session_ || reply.type != Reply::Type::kError) << "request " << i << ": " << reply.text;
      if (reply.type != Reply::Type::kInteger) continue;
      const std::int64_t value = std::stoll(reply.text);
      const std::int64_t changed = asked_[i] == "GET" ? 0 : 1;
      ASSERT_GE(value, least + changed) << "request " << i;
      ASSERT_LE(value, least + changed + doubtful) << "request " << i;
      doubtful -= value - least - changed;
      least = value;
    }
    ASSERT_GE(cluster_.counters["x"], least);
    ASSERT_LE(cluster_.counters["x"], least + doubtful);
  }
}

}  // namespace
}  // namespace redraft::proxy
