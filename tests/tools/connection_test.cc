// Tests the connections of the tools and of the replication link against a fake server.

#include <gtest/gtest.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>

#include <csignal>
#include <cstddef>
#include <optional>
#include <string>
#include <thread>

#include "base/unique_fd.h"
#include "server/client/blocking_client.h"
#include "server/redis_link/source.h"
#include "tests/tools/fake_server.h"

namespace redraft::redis_link {
namespace {

using client::BlockingClient;
using client::FakeServer;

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

// After a failed write, later bytes would be parsed as the rest of an earlier command, and committed under a wrong
// replication offset.
TEST(Source, BuffersNothingAfterAFailedWrite) {
  FakeServer server(AF_INET);
  Source::Options options;
  options.address = server.address();
  options.directory = testing::TempDir();
  Source source(options, -1);
  std::thread handshake([&] {
    server.accept();
    server.send("+PONG\r\n+OK\r\n+OK\r\n+CONTINUE\r\n" + std::string(1000, 'a'));
  });
  std::optional<StreamPosition> position = StreamPosition{std::string(40, '0'), 0, 0};
  const bool attached = source.connect().ok() && source.psync(position).ok();
  handshake.join();
  ASSERT_TRUE(attached);
  server.send("later");
  pollfd readable{source.fd(), POLLIN, 0};
  ASSERT_EQ(poll(&readable, 1, 10'000), 1);

  rlimit usual{};
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &usual), 0);
  const rlimit nearly_full{100, usual.rlim_max};
  const auto handler = std::signal(SIGXFSZ, SIG_IGN);
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &nearly_full), 0);
  source.buffer_stream();
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &usual), 0);
  std::signal(SIGXFSZ, handler);

  EXPECT_NE(source.error(), "");
  std::string buffered;
  ASSERT_TRUE(source.read_buffered(buffered, 4096).ok());
  EXPECT_EQ(buffered, "");
}

}  // namespace
}  // namespace redraft::redis_link
