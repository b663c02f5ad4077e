// Tests the connections of the tools and of the replication link against a fake server.

#include <gtest/gtest.h>
#include <sys/eventfd.h>

#include <cstddef>
#include <string>
#include <thread>

#include "base/unique_fd.h"
#include "server/redis_link/blocking_client.h"
#include "tests/tools/fake_server.h"

namespace redraft::net {
namespace {

const BlockingClient::BackgroundTask kNoTask{.fd = [] { return -1; }, .run = [] {}};

// The server echoes each request before it reads the next, and both directions exceed the socket's buffers.
TEST(BlockingClient, ALargePipelineDoesNotDeadlock) {
  constexpr std::size_t kCount = 64;
  const std::string value(100'000, 'v');
  const std::string bulk = "$100000\r\n" + value + "\r\n";
  FakeServer server(AF_UNIX);
  BlockingClient client;
  ASSERT_TRUE(client.connect_internal(server.socket_name()).ok());
  server.accept();
  std::string pipeline;
  for (std::size_t i = 0; i < kCount; ++i) pipeline += bulk;
  std::thread echo([&] {
    for (std::size_t i = 0; i < kCount; ++i) server.send(server.receive(bulk.size()));
  });
  const auto replies = client.exchange(pipeline, kCount, kNoTask);
  echo.join();
  ASSERT_TRUE(replies.ok());
  ASSERT_EQ(replies->size(), kCount);
  EXPECT_EQ(replies->back().text, value);
}

TEST(BlockingClient, RunsTheBackgroundTaskUntilItIsInterrupted) {
  const UniqueFd readable(eventfd(1, EFD_CLOEXEC));
  const UniqueFd interrupt(eventfd(0, EFD_CLOEXEC));
  FakeServer server(AF_UNIX);
  BlockingClient client(nullptr, interrupt.get());
  ASSERT_TRUE(client.connect_internal(server.socket_name()).ok());
  int runs = 0;
  const auto run = [&] {
    if (++runs == 3) eventfd_write(interrupt.get(), 1);
  };
  EXPECT_FALSE(client.exchange("PING\r\n", 1, {.fd = [&] { return readable.get(); }, .run = run}).ok());
  EXPECT_EQ(runs, 3);
  EXPECT_FALSE(client.connected());
}

TEST(BlockingClient, AnErrorNamesTheServer) {
  FakeServer server(AF_INET);
  BlockingClient client;
  ASSERT_TRUE(client.connect(server.address()).ok());
  server.accept();
  server.close();
  const Result<resp::Reply> reply = client.receive();
  ASSERT_FALSE(reply.ok());
  EXPECT_EQ(reply.error().message, "127.0.0.1:" + server.address().port + " closed the connection");
}

}  // namespace
}  // namespace redraft::net
