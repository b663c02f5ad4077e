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

class CrowdsTest : public ClientsTest {
 protected:
  CrowdsTest() : ClientsTest(4) {}

  // Simulates one second in which this many clients repeatedly send a request and get a reply.
  void second_with(std::size_t speakers) {
    for (int round = 0; round < 20; ++round) {
      for (std::size_t i = 0; i < speakers; ++i) send_all(fds_[i], "x");
      // Wait until all requests have arrived, to answer them in one event loop iteration.
      turns_until([&] { return replica_.heard.size() == speakers; });
      for (replica::Session* session : std::exchange(replica_.heard, {})) answer(*session, "+OK\r\n");
      for (std::size_t i = 0; i < speakers; ++i) EXPECT_EQ(read_bytes(fds_[i], 5), "+OK\r\n");
    }
    clients_.sweep(now_us_ += 1'000'000);
  }
  // Returns whether the client's socket is on an I/O thread. Only then does a short reply count as unwritten for a
  // while.
  bool away(std::size_t client) {
    replica::Session& session = *replica_.sessions[client];
    turns_until([&] { return clients_.all_written(); });
    answer(session, "+more\r\n");
    clients_.flush(now_us_);
    const bool away = session.output_at_host > 0;
    EXPECT_EQ(read_bytes(fds_[client], 7), "+more\r\n");
    return away;
  }

  std::vector<int> fds_;
};

TEST_P(CrowdsTest, SendSocketsToOtherThreadsAndHomeAgain) {
  replica_.on_input = [&](replica::Session& session) {
    replica_.heard.push_back(&session);
    session.input.reset();
  };
  for (std::size_t i = 0; i < 8; ++i) {
    fds_.push_back(connect_client());
    turns_until([&] { return clients_.count() == i + 1; });
  }
  second_with(1);
  EXPECT_FALSE(away(0));
  second_with(8);
  second_with(8);
  EXPECT_TRUE(away(0));
  EXPECT_TRUE(away(7));
  second_with(1);
  second_with(1);
  EXPECT_FALSE(away(0));
  second_with(8);
  second_with(8);
  EXPECT_TRUE(away(0));
  for (const int fd : fds_) close(fd);
  turns_until([&] { return replica_.closed.size() == 8; });
}

INSTANTIATE_TEST_SUITE_P(Threads, CrowdsTest, testing::Values(2));

class AwayTest : public ClientsTest {};

// While a script runs, only idle clients are served. The other clients' requests are delivered afterwards, in order.
TEST_P(AwayTest, BusyClientsAreHeardAfterTheScript) {
  const int busy = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  const int idle = connect_client();
  turns_until([&] { return clients_.count() == 2; });
  replica::Session& waits = *replica_.sessions[0];
  const replica::Session& speaks = *replica_.sessions[1];
  waits.pending.push_back({});
  EXPECT_EQ(send(busy, "one", 3, MSG_NOSIGNAL), 3);
  for (std::size_t asked = 1; asked <= 100; ++asked) {
    EXPECT_EQ(send(idle, "x", 1, MSG_NOSIGNAL), 1);
    for (int looks = 0; speaks.input.size() < asked; ++looks) {
      ASSERT_LT(looks, kTurnsMax);
      clients_.serve_away();
    }
  }
  EXPECT_TRUE(waits.input.empty());
  EXPECT_EQ(send(busy, "two", 3, MSG_NOSIGNAL), 3);
  turns_until([&] { return waits.input.size() == 6; });
  EXPECT_EQ(waits.input.unparsed(), "onetwo");
  waits.pending.clear();
  for (const int fd : {busy, idle}) close(fd);
}

INSTANTIATE_TEST_SUITE_P(Threads, AwayTest, testing::Values(2));

}  // namespace
}  // namespace redraft::net
