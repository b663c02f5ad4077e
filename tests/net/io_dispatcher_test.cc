#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "tests/net/clients_fixture.h"

// Tests clients whose sockets move between the main loop and the I/O threads.

namespace redraft::net {
namespace {

class OffloadingTest : public ClientsTest {
 protected:
  OffloadingTest() : ClientsTest(4) {}

  // Simulates one second in which `active` clients repeatedly send a request and get a reply.
  void run_second_with(std::size_t active) {
    for (int round = 0; round < 20; ++round) {
      for (std::size_t i = 0; i < active; ++i) send_all(fds_[i], "x");
      // Wait until all requests have arrived, to answer them in one event loop iteration.
      turns_until([&] { return replica_.heard.size() == active; });
      for (replica::Session* session : std::exchange(replica_.heard, {})) answer(*session, "+OK\r\n");
      for (std::size_t i = 0; i < active; ++i) EXPECT_EQ(read_bytes(fds_[i], 5), "+OK\r\n");
    }
    clients_.sweep(now_us_ += 1'000'000);
  }
  // Returns whether the client's socket is on an I/O thread. The main loop writes a short reply at once, so a reply
  // that is still unwritten after a flush shows that a thread has the socket.
  bool on_io_thread(std::size_t client) {
    replica::Session& session = *replica_.sessions[client];
    turns_until([&] { return clients_.all_written(); });
    answer(session, "+more\r\n");
    clients_.flush(now_us_);
    const bool in_flight = session.output_at_host > 0;
    EXPECT_EQ(read_bytes(fds_[client], 7), "+more\r\n");
    return in_flight;
  }

  std::vector<int> fds_;
};

TEST_P(OffloadingTest, SocketsMoveToIoThreadsUnderLoadAndBack) {
  replica_.on_input = [&](replica::Session& session) {
    replica_.heard.push_back(&session);
    session.input.reset();
  };
  for (std::size_t i = 0; i < 8; ++i) {
    fds_.push_back(connect_client());
    turns_until([&] { return clients_.count() == i + 1; });
  }
  run_second_with(1);
  EXPECT_FALSE(on_io_thread(0));
  run_second_with(8);
  run_second_with(8);
  EXPECT_TRUE(on_io_thread(0));
  EXPECT_TRUE(on_io_thread(7));
  run_second_with(1);
  run_second_with(1);
  EXPECT_FALSE(on_io_thread(0));
  run_second_with(8);
  run_second_with(8);
  EXPECT_TRUE(on_io_thread(0));
  for (const int fd : fds_) close(fd);
  turns_until([&] { return replica_.closed.size() == 8; });
}

INSTANTIATE_TEST_SUITE_P(Threads, OffloadingTest, testing::Values(2));

class IoThreadTest : public ClientsTest {};

// While a script runs, only idle clients are served. The other clients' requests are delivered afterwards, in order.
TEST_P(IoThreadTest, RequestsOfBusyClientsAreDeliveredAfterTheScript) {
  const int busy = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  const int idle = connect_client();
  turns_until([&] { return clients_.count() == 2; });
  replica::Session& busy_session = *replica_.sessions[0];
  const replica::Session& idle_session = *replica_.sessions[1];
  busy_session.pending.push_back({});
  EXPECT_EQ(send(busy, "one", 3, MSG_NOSIGNAL), 3);
  for (std::size_t sent = 1; sent <= 100; ++sent) {
    EXPECT_EQ(send(idle, "x", 1, MSG_NOSIGNAL), 1);
    for (int polls = 0; idle_session.input.size() < sent; ++polls) {
      ASSERT_LT(polls, kTurnsMax);
      clients_.serve_idle_on_io_threads();
    }
  }
  EXPECT_TRUE(busy_session.input.empty());
  EXPECT_EQ(send(busy, "two", 3, MSG_NOSIGNAL), 3);
  turns_until([&] { return busy_session.input.size() == 6; });
  EXPECT_EQ(busy_session.input.unparsed(), "onetwo");
  busy_session.pending.clear();
  for (const int fd : {busy, idle}) close(fd);
}

INSTANTIATE_TEST_SUITE_P(Threads, IoThreadTest, testing::Values(2));

}  // namespace
}  // namespace redraft::net
