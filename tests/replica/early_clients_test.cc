// Tests clients that connect while a node is loading and does not know its users yet.

#include <gtest/gtest.h>

#include <string>

#include "tests/replica/lone_host.h"

namespace redraft::replica {
namespace {

const std::string kLoading = "-LOADING Redis is loading the dataset in memory\r\n";

std::string hear_after_the_wait(LoneHost& host, Session& session) {
  host.begin_turn(Values().leaderless_wait_ms);
  host.replica().end_turn();
  return host.hear(session);
}

TEST(EarlyClients, ConnectionSetupWaitsUntilTheUsersAreLoaded) {
  Settings settings;
  ASSERT_TRUE(settings.set("requirepass", "secret").ok());
  LoneHost host(std::move(settings), LoneHost::Start::kLater);
  Session& member = host.connect();
  Session& stranger = host.connect();
  EXPECT_EQ(host.ask(member, "AUTH secret\r\nSELECT 3\r\n"), "");
  EXPECT_EQ(host.ask(stranger, "INFO\r\n"), "");
  host.start();
  host.settle();
  EXPECT_EQ(host.hear(member), "+OK\r\n+OK\r\n");
  EXPECT_EQ(member.db, 3U);
  EXPECT_EQ(host.hear(stranger), "-NOAUTH Authentication required.\r\n");
}

TEST(EarlyClients, OtherCommandsGetLoadingAtOnce) {
  LoneHost host({}, LoneHost::Start::kLater);
  EXPECT_EQ(host.ask(host.connect(), "PING\r\nGET k\r\nQUIT\r\n"), kLoading + kLoading + "+OK\r\n");
}

TEST(EarlyClients, AConnectionWaitsOnceAndInfoShowsOnlyLoading) {
  LoneHost host({}, LoneHost::Start::kLater);
  Session& session = host.connect();
  const std::string info = "$26\r\n# Persistence\r\nloading:1\r\n\r\n";
  EXPECT_EQ(host.ask(session, "AUTH secret\r\nINFO\r\n"), "");
  EXPECT_EQ(hear_after_the_wait(host, session), kLoading + info);
  EXPECT_EQ(host.ask(session, "INFO Persistence\r\nINFO raft\r\nCONFIG GET *\r\n"), info + kLoading + kLoading);
  EXPECT_EQ(host.ask(session, "MULTI\r\nINFO\r\nDISCARD\r\n"), "+OK\r\n" + kLoading + "+OK\r\n");
  EXPECT_FALSE(session.closing);
}

TEST(EarlyClients, AFailedSelectClosesTheConnection) {
  LoneHost host({}, LoneHost::Start::kLater);
  Session& session = host.connect();
  EXPECT_EQ(host.ask(session, "SELECT 3\r\nINFO\r\n"), "");
  EXPECT_EQ(hear_after_the_wait(host, session), kLoading);
  EXPECT_TRUE(session.closing);
}

}  // namespace
}  // namespace redraft::replica
