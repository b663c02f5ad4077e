// Tests the error codes and the wait loop of the tools' client.

#include <gtest/gtest.h>

#include <chrono>
#include <csignal>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>

#include "server/client/client.h"
#include "server/client/errors.h"
#include "server/client/wait.h"
#include "server/replica/cluster_errors.h"
#include "server/replica/local/handlers.h"
#include "server/replica/state/shards/move_jobs.h"
#include "tests/tools/fake_server.h"

namespace redraft::client {
namespace {

constexpr Wait::Duration kNoTime{0};

ErrorCode code_of(std::string_view reply) {
  return error_of_reply(std::string(reply)).code;
}

TEST(ErrorOfReply, AMissingOrChangingLeaderMayBeRetried) {
  for (const char* reply : {"LOADING Redis is loading", "CLUSTERDOWN The leader has changed", "INDOUBT outcome unknown",
                            "MASTERDOWN Link", "TRYAGAIN", "MOVED 1 host:1", "READONLY You can't write"}) {
    EXPECT_TRUE(may_retry(error_of_reply(reply))) << reply;
    EXPECT_EQ(error_of_reply(reply).message, reply);
  }
}

TEST(ErrorOfReply, ARefusalIsFinal) {
  for (const auto& [reply, code] : {std::pair("WRONGPASS invalid username-password pair", ErrorCode::kDenied),
                                    {"NOAUTH Authentication required.", ErrorCode::kDenied},
                                    {"NOPERM User u has no permissions", ErrorCode::kDenied},
                                    {"ERR unknown subcommand 'RECOVER'", ErrorCode::kUnknownCommand},
                                    {"OOM command not allowed", ErrorCode::kNoSpace},
                                    {"ERR syntax error", ErrorCode::kInvalid},
                                    {"", ErrorCode::kInvalid}}) {
    EXPECT_EQ(code_of(reply), code) << reply;
    EXPECT_FALSE(may_retry(error_of_reply(reply))) << reply;
  }
}

TEST(ErrorOfReply, OnlyWholeWordsAtTheBeginningDecide) {
  EXPECT_EQ(code_of("ERR no such key 'LOADING '"), ErrorCode::kInvalid);
  EXPECT_EQ(code_of("MOVEDAWAY from a script"), ErrorCode::kInvalid);
}

// The tools of earlier releases recognize these sentences too, so the node must keep them.
TEST(ErrorOfReply, RecognizesTheRepliesOfANodeThatHaveNoCode) {
  EXPECT_EQ(code_of(replica::kSeveralShards), ErrorCode::kSeveralShards);
  EXPECT_EQ(code_of(replica::kSlotsMovingError), ErrorCode::kInUse);
  EXPECT_EQ(code_of(replica::local::kNoClusterSupport), ErrorCode::kUnknownCommand);
}

TEST(Client, TellsARefusalFromATimeoutAndFromALostConnection) {
  FakeServer server(AF_INET);
  Result<Client> client = Client::open({.address = server.address(), .login = {}});
  ASSERT_TRUE(client.ok());
  server.accept();
  server.send("-LOADING the data\r\n");
  EXPECT_TRUE(failed_with(client->call({"PING"}), ErrorCode::kLoading));
  client->set_timeout(std::chrono::milliseconds(0));
  EXPECT_TRUE(failed_with(client->call({"PING"}), ErrorCode::kTimedOut));
  EXPECT_TRUE(failed_with(client->call({"PING"}), ErrorCode::kUnreachable));
}

TEST(Wait, RetriesUntilAnAttemptSucceeds) {
  int attempts = 0;
  EXPECT_TRUE(Wait(Wait::kForever, kNoTime).until([&] { return ++attempts == 3 ? Status(Done{}) : not_yet(""); }).ok());
  EXPECT_EQ(attempts, 3);
}

TEST(Wait, EndsAtAnErrorThatCannotPass) {
  const Status outcome = Wait(Wait::kForever).until([] { return error_of_reply("WRONGPASS"); });
  EXPECT_TRUE(failed_with(outcome, ErrorCode::kDenied));
}

TEST(Wait, ReturnsTheLastErrorAfterTheTimeWithoutProgress) {
  Wait wait(kNoTime, kNoTime);
  int attempts = 0;
  const Status outcome = wait.until([&] {
    if (++attempts < 4) wait.progressed();
    return not_yet(std::to_string(attempts));
  });
  ASSERT_TRUE(failed_with(outcome, ErrorCode::kUnavailable));
  EXPECT_EQ(outcome.error().message, "4");
}

TEST(WaitDeathTest, EndsAfterADeferredSignal) {
  const auto wait_and_exit = [] {
    defer_interruptions();
    const Status outcome = Wait(Wait::kForever, kNoTime).until([] {
      std::raise(SIGINT);
      return not_yet("");
    });
    std::_Exit(failed_with(outcome, ErrorCode::kInvalid) ? 0 : 1);
  };
  EXPECT_EXIT(wait_and_exit(), testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace redraft::client
