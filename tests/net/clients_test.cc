#include "server/net/clients/clients.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "server/net/listener.h"
#include "tests/net/clients_fixture.h"

namespace redraft::net {
namespace {

TEST_P(ClientsTest, AnswersOncePerTurnInOrder) {
  replica_.on_input = [&](replica::Session& session) {
    answer(session, "+one\r\n");
    answer(session, "+two\r\n");
    session.input.reset();
  };
  const int fd = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  EXPECT_EQ(replica_.addresses[0].peer.substr(0, 10), "127.0.0.1:");
  EXPECT_EQ(replica_.addresses[0].local, "127.0.0.1:" + std::to_string(port_));
  EXPECT_TRUE(replica_.addresses[0].loopback);
  send_all(fd, "x");
  EXPECT_EQ(read_bytes(fd, 12), "+one\r\n+two\r\n");
  turns_until([&] { return replica_.written == 12; });
  EXPECT_EQ(replica_.sessions[0]->bytes_out, 12U);
  close(fd);
  turns_until([&] { return replica_.closed.size() == 1; });
  EXPECT_EQ(clients_.count(), 0U);
}

// Without a descriptor left nobody gets in, and the loop does not turn for that; those who wait come in afterwards.
TEST_P(ClientsTest, ConnectionsWaitWhileThereIsNoDescriptor) {
  rlimit before{};
  getrlimit(RLIMIT_NOFILE, &before);
  const int first = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  const int waiting = connect_client();
  rlimit none = before;
  none.rlim_cur = 3;
  setrlimit(RLIMIT_NOFILE, &none);
  const auto turns_of_a_while = [&] {
    int turns = 0;
    const std::uint64_t end = uv_now(loop_.get()) + 250;
    for (; uv_now(loop_.get()) < end; ++turns) uv_run(loop_.get(), UV_RUN_ONCE);
    return turns;
  };
  EXPECT_LT(turns_of_a_while(), 20);
  EXPECT_EQ(clients_.count(), 1U);
  setrlimit(RLIMIT_NOFILE, &before);
  turns_until([&] { return clients_.count() == 2; });
  none.rlim_cur = static_cast<rlim_t>(waiting) + 10;  // one is left, but it is for operators
  setrlimit(RLIMIT_NOFILE, &none);
  const int refused = connect_client();
  EXPECT_EQ(read_all(refused), "-ERR max number of clients reached\r\n");
  replica_.admit = true;
  const int admin = connect_client();
  turns_until([&] { return clients_.count() == 3; });
  setrlimit(RLIMIT_NOFILE, &before);
  for (const int fd : {first, waiting, refused, admin}) close(fd);
}

TEST(Listener, RefusesAPathThatIsTooLong) {
  Loop loop;
  const auto listener = Listener::unix_socket(loop.get(), "/tmp/" + std::string(120, 'x'), 0, 1, [](UniqueStream) {});
  ASSERT_FALSE(listener.ok());
  EXPECT_NE(listener.error().message.find("at most 107 bytes"), std::string::npos);
}

TEST_P(ClientsTest, MaxclientsRefusesAllButAdmins) {
  settings_.maxclients = 1;
  const int first = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  const int second = connect_client();
  EXPECT_EQ(read_all(second), "-ERR max number of clients reached\r\n");
  EXPECT_EQ(replica_.rejected, 1);
  replica_.admit = true;
  const int third = connect_client();
  turns_until([&] { return clients_.count() == 2; });
  EXPECT_TRUE(replica_.sessions.back()->admin);
  for (const int fd : {first, second, third}) close(fd);
}

// The client goes away in the middle of a command, or stops reading; others do not notice.
TEST_P(ClientsTest, ASlowReaderGetsEverythingLater) {
  const std::string big(8 << 20, 'x');
  replica_.on_input = [&](replica::Session& session) {
    answer(session, session.input.unparsed() == "big" ? big : "+small\r\n");
    session.input.reset();
  };
  const int slow = connect_client();
  const int other = connect_client();
  turns_until([&] { return clients_.count() == 2; });
  send_all(slow, "big");
  turns_until([&] { return replica_.written > 0; });
  send_all(other, "x");
  EXPECT_EQ(read_bytes(other, 8), "+small\r\n");
  send_all(slow, "x");
  EXPECT_FALSE(clients_.all_written());
  EXPECT_EQ(read_bytes(slow, big.size() + 8), big + "+small\r\n");
  turns_until([&] { return clients_.all_written(); });
  close(slow);
  close(other);
}

TEST_P(ClientsTest, OutputBeyondTheHardLimitEndsTheClient) {
  settings_.output_normal.hard_bytes = 1 << 20;
  replica_.on_input = [&](replica::Session& session) {
    answer(session, std::string(16 << 20, 'x'));
    session.input.reset();
  };
  const int fd = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  send_all(fd, "x");
  turns_until([&] { return replica_.closed.size() == 1; });
  EXPECT_EQ(replica_.over_limit, 1);
  close(fd);
}

TEST_P(ClientsTest, OutputBeyondTheSoftLimitMayStayForItsTime) {
  settings_.output_normal.soft_bytes = 1 << 20;
  settings_.output_normal.soft_seconds = 10;
  replica_.on_input = [&](replica::Session& session) {
    answer(session, std::string(16 << 20, 'x'));
    session.input.reset();
  };
  const int fd = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  send_all(fd, "x");
  turns_until([&] { return replica_.written > 0 || !clients_.all_written(); });
  now_us_ += 9'000'000;
  clients_.sweep(now_us_);
  EXPECT_EQ(replica_.over_limit, 0);
  now_us_ += 2'000'000;
  clients_.sweep(now_us_);
  EXPECT_EQ(replica_.over_limit, 1);
  close(fd);
}

// Two bursts that are read in between are not one that lasts.
TEST_P(ClientsTest, TheSoftLimitsTimeEndsWhenAllIsRead) {
  settings_.output_normal.soft_bytes = 1 << 20;
  settings_.output_normal.soft_seconds = 10;
  constexpr std::size_t kBurst = 16 << 20;
  replica_.on_input = [&](replica::Session& session) {
    answer(session, std::string(kBurst, 'x'));
    session.input.reset();
  };
  const int fd = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  for (int burst = 0; burst < 2; ++burst) {
    send_all(fd, "x");
    turns_until([&] { return !clients_.all_written(); });
    EXPECT_EQ(read_bytes(fd, kBurst).size(), kBurst);
    turns_until([&] { return clients_.all_written(); });
    now_us_ += 11'000'000;
  }
  EXPECT_EQ(replica_.over_limit, 0);
  close(fd);
}

TEST_P(ClientsTest, InputBeyondTheQueryBufferLimitEndsTheClient) {
  settings_.client_query_buffer_limit = 1 << 20;  // nothing is consumed
  const int fd = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  const std::string chunk(65536, 'x');
  turns_until([&] {
    static_cast<void>(send(fd, chunk.data(), chunk.size(), MSG_NOSIGNAL));
    return replica_.closed.size() == 1;
  });
  close(fd);
}

TEST_P(ClientsTest, CloseClientWritesFirst) {
  replica_.on_input = [&](replica::Session& session) {
    answer(session, "+OK\r\n");
    clients_.close_client(session);
  };
  const int fd = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  send_all(fd, "QUIT");
  EXPECT_EQ(read_all(fd), "+OK\r\n");
  turns_until([&] { return replica_.closed.size() == 1; });
  close(fd);
}

// `printf 'SET a b\r\n' | nc` shuts its side at once; the reply comes when the log has it.
TEST_P(ClientsTest, AHalfClosedClientStillGetsWhatIsPending) {
  replica_.on_input = [&](replica::Session& session) {
    session.pending.push_back({});
    session.input.reset();
  };
  const int fd = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  send_all(fd, "SET");
  shutdown(fd, SHUT_WR);
  turns_until([&] { return !replica_.sessions[0]->pending.empty(); });
  for (int i = 0; i < 10; ++i) turns_until([done = false]() mutable { return std::exchange(done, true); });
  EXPECT_TRUE(replica_.closed.empty());
  replica_.sessions[0]->pending.clear();
  answer(*replica_.sessions[0], "+OK\r\n");
  EXPECT_EQ(read_all(fd), "+OK\r\n");
  close(fd);
}

TEST_P(ClientsTest, AHalfClosedClientThatMayWaitForEverIsGone) {
  const commands::Command blpop;
  replica_.on_input = [&](replica::Session& session) {
    session.hold(replica::Hold::kBlocked);
    session.blocked_command = &blpop;
  };
  const int fd = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  send_all(fd, "BLPOP");
  shutdown(fd, SHUT_WR);
  turns_until([&] { return replica_.closed.size() == 1; });
  close(fd);
}

// What came whole is run whether or not its client is still there: it leaves when the last of it is done.
TEST_P(ClientsTest, AClientThatIsGoneStaysUntilItsRequestsAreDone) {
  replica_.on_input = [&](replica::Session& session) {
    session.hold(replica::Hold::kOrder);
    session.input_drained = false;
  };
  const int fd = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  send_all(fd, "SAVE, INCR, INCR");
  turns_until([&] { return replica_.sessions[0]->held(); });
  const linger none{.l_onoff = 1, .l_linger = 0};
  setsockopt(fd, SOL_SOCKET, SO_LINGER, &none, sizeof(none));
  close(fd);
  replica::Session& session = *replica_.sessions[0];
  turns_until([&] { return session.half_closed; });
  answer(session, "+OK\r\n");  // reaches nobody
  for (int turn = 0; turn < 3; ++turn) turns_until([done = false]() mutable { return std::exchange(done, true); });
  clients_.sweep(2'000'000);
  EXPECT_EQ(clients_.count(), 1U);
  EXPECT_TRUE(clients_.all_written());
  session.release(replica::Hold::kOrder);
  session.input_drained = true;
  EXPECT_TRUE(session.notify_host_after_input);
  clients_.output_ready(session);
  turns_until([&] { return replica_.closed.size() == 1; });
}

TEST_P(ClientsTest, PausedClientsAreNotRead) {
  std::size_t inputs = 0;
  std::size_t bytes = 0;
  replica_.on_input = [&](replica::Session& session) {
    ++inputs;
    bytes += session.input.unparsed().size();
    session.input.reset();
    clients_.pause_reading(session);
  };
  const int fd = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  for (std::size_t i = 0; i < 4; ++i) {
    send_all(fd, "PING");
    turns_until([&] { return inputs > 0; });
    // An I/O thread takes its requests in order, so it has heard of the pause when the reply arrives.
    answer(*replica_.sessions[0], "+OK\r\n");
    EXPECT_EQ(read_bytes(fd, 5), "+OK\r\n");
  }
  EXPECT_EQ(inputs, 1U);
  while (bytes < 16) {
    clients_.resume_reading(*replica_.sessions[0]);
    turns_until([&, before = inputs] { return inputs > before; });
  }
  close(fd);
}

// libuv reports the end of a stream that it knows to be over without asking for space first. What came before it stays.
TEST_P(ClientsTest, AnEndThatNobodyAskedSpaceForTakesNothingAway) {
  std::string held;
  replica_.on_input = [&](replica::Session& session) {
    session.hold(replica::Hold::kOrder);
    held = session.input.unparsed();
  };
  for (std::uint64_t i = 0; i < 300; ++i) {
    const int fd = connect_client();
    turns_until([&] { return replica_.sessions.size() == i + 1; });
    answer(*replica_.sessions.back(), "+PONG\r\n");
    turns_until([done = false]() mutable { return std::exchange(done, true); });
    held.clear();
    send_all(fd, "PING\r\nSET a");
    close(fd);  // with a reply unread: the server's side is reset
    turns_until([&] { return held.size() == 11; });
    for (int turn = 0; turn < 3; ++turn) turns_until([done = false]() mutable { return std::exchange(done, true); });
    ASSERT_EQ(replica_.sessions.back()->input.unparsed(), "PING\r\nSET a");
  }
}

TEST_P(ClientsTest, AClientThatNoMemoryIsLeftForIsTheOneThatGoes) {
  const int one = connect_client();
  const int other = connect_client();
  turns_until([&] { return clients_.count() == 2; });
  replica_.no_memory = true;
  send_all(one, "SET");
  turns_until([&] { return replica_.closed.size() == 1; });
  replica_.no_memory = false;
  replica_.on_input = [&](replica::Session&) { throw std::length_error("too long"); };
  send_all(other, "SET");
  turns_until([&] { return replica_.closed.size() == 2; });
  for (const int fd : {one, other}) close(fd);
}

// The turn begins between libuv's two callbacks of a read, and may be what stops the reading.
TEST_P(ClientsTest, AReadMayBeStoppedByTheTurnThatItBegins) {
  const int fd = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  replica_.on_turn = [&] { clients_.pause_reading(*replica_.sessions[0]); };
  send_all(fd, "SET");
  for (int turn = 0; turn < 3; ++turn) turns_until([done = false]() mutable { return std::exchange(done, true); });
  const std::size_t on_the_way = GetParam() > 0 ? 3 : 0;  // another thread may read before it hears of the pause
  EXPECT_LE(replica_.sessions[0]->input.size(), on_the_way);
  replica_.on_turn = nullptr;
  clients_.resume_reading(*replica_.sessions[0]);
  turns_until([&] { return replica_.sessions[0]->input.size() == 3; });
  close(fd);
}

// Back-pressure: what waits behind a held request is bounded, and nothing of it is lost.
TEST_P(ClientsTest, AHeldClientIsNotReadWithoutBound) {
  replica_.on_input = [&](replica::Session& session) { session.hold(replica::Hold::kBackpressure); };
  const int fd = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  const std::string chunk(65536, 'x');
  std::size_t sent = 0;
  int refusals = 0;
  turns_until([&] {  // until neither side's socket buffer takes more
    const ssize_t size = send(fd, chunk.data(), chunk.size(), MSG_NOSIGNAL);
    if (size > 0) sent += static_cast<std::size_t>(size);
    refusals = size > 0 ? 0 : refusals + 1;
    return refusals >= 100 && replica_.sessions[0]->notify_host_after_input;
  });
  replica::Session& session = *replica_.sessions[0];
  EXPECT_LT(session.input.size(), std::size_t{3} << 20);
  EXPECT_LT(session.input.size(), sent);
  replica_.on_input = nullptr;
  session.release(replica::Hold::kBackpressure);
  clients_.output_ready(session);
  turns_until([&] { return session.input.size() == sent; });
  close(fd);
}

// All clients together: one unfinished request after the other, the first whatever its length, short ones always.
TEST_P(ClientsTest, ACrowdLeavesInSeveralTurns) {
  std::vector<int> fds(300);
  for (int& fd : fds) fd = connect_client();
  turns_until([&] { return clients_.count() == fds.size(); });
  for (const int fd : fds) close(fd);
  std::size_t before = fds.size();
  turns_until([&] {
    EXPECT_LE(before - clients_.count(), 128U);
    before = clients_.count();
    return before == 0;
  });
}

TEST_P(ClientsTest, PeersAreServedWhileACrowdIsAnswered) {
  std::vector<int> fds(300);
  for (int& fd : fds) fd = connect_client();
  turns_until([&] { return clients_.count() == fds.size(); });
  int breaths = 0;
  replica_.on_breath = [&] {
    ++breaths;
    answer(*replica_.sessions.front(), "+published elsewhere\r\n");
  };
  const auto answer_all = [&](const std::string& reply) {
    breaths = 0;
    for (const auto& session : replica_.sessions) answer(*session, reply);
    clients_.flush(now_us_);
    EXPECT_TRUE(replica_.sessions.back()->output().empty()) << "in one turn, or a publisher could outrun them";
  };
  answer_all("+OK\r\n");
  EXPECT_EQ(breaths, 1);
  EXPECT_TRUE(clients_.has_news());
  EXPECT_EQ(read_bytes(fds.front(), 27), "+OK\r\n+published elsewhere\r\n");
  answer_all(std::string(128 << 10, 'x'));
  EXPECT_GE(breaths, 8);
  for (const int fd : fds) close(fd);
}

TEST_P(ClientsTest, UnfinishedRequestsOfAllClientsAreBounded) {
  settings_.client_memory_max = 100'000;
  std::vector<int> fds;
  for (std::size_t i = 0; i < 4; ++i) {
    fds.push_back(connect_client());
    turns_until([&] { return clients_.count() == i + 1; });
  }
  const auto input = [&](std::size_t i) -> replica::Input& { return replica_.sessions[i]->input; };
  const auto some_turns = [&] {
    int turns = 0;
    turns_until([&] { return ++turns == 100; });
  };
  send_all(fds[0], std::string(200'000, 'x'));
  turns_until([&] { return input(0).size() == 200'000; });
  send_all(fds[1], std::string(60'000, 'y'));
  send_all(fds[2], std::string(60'000, 'z'));
  send_all(fds[3], "PING\r\n");
  some_turns();
  EXPECT_LT(input(1).size() + input(2).size(), 20'000U);
  turns_until([&] { return input(3).unparsed() == "PING\r\n"; });
  send_all(fds[0], std::string(50'000, 'x'));
  turns_until([&] { return input(0).size() == 250'000; });
  input(0).reset();  // its request is complete: there is room for both, and nothing of them is lost
  turns_until([&] { return input(1).size() == 60'000 && input(2).size() + input(1).size() > 100'000; });
  turns_until([&] { return input(1).size() + input(2).size() == 120'000; });
  // Whoever stops in the middle while others wait makes room.
  send_all(fds[1], std::string(300'000, 'y'));
  send_all(fds[2], std::string(300'000, 'z'));
  turns_until([&] { return std::max(input(1).size(), input(2).size()) == 360'000; });
  some_turns();
  const bool second_leads = input(1).size() == 360'000;
  EXPECT_NE(second_leads, input(2).size() == 360'000);
  std::uint64_t second = 0;  // the kernel may bring the other's bytes late, and only then does anybody wait
  turns_until([&] {
    clients_.sweep(++second * 1'000'000);
    return clients_.count() == 3;
  });
  EXPECT_GE(second, 5U);
  turns_until([&] { return input(second_leads ? 2 : 1).size() == 360'000; });
  for (const int fd : fds) close(fd);
}

// maxmemory-clients: the largest goes first, whether it sent too much or does not read what it asked for.
TEST_P(ClientsTest, TheLargestClientsLeavePastTheirMemoryLimit) {
  std::vector<int> fds;
  for (std::size_t i = 0; i < 4; ++i) {
    fds.push_back(connect_client());
    turns_until([&] { return clients_.count() == i + 1; });
    const std::size_t size = std::size_t{50'000} << (2 * i);
    send_all(fds[i], std::string(size, 'x'));
    turns_until([&] { return replica_.sessions[i]->input.size() == size; });
  }
  replica_.sessions[3]->no_evict = true;
  std::uint64_t all = 0;
  for (const auto& session : replica_.sessions) all += session->memory();
  const auto one_turn = [&] {
    bool over = false;
    turns_until([&] { return std::exchange(over, true); });
  };
  one_turn();
  EXPECT_EQ(replica_.evicted, 0);  // no limit, as Redis starts
  settings_.maxmemory_clients = 1;
  replica_.memory_max = all;
  turns_until([&] { return !replica_.closed.empty(); });
  EXPECT_EQ(replica_.closed, std::vector<std::uint64_t>{3});  // of those that may go, the largest is enough
  replica_.sessions[0]->output().assign(40'000'000, 'y');     // more than any socket takes
  clients_.output_ready(*replica_.sessions[0]);
  turns_until([&] { return replica_.closed.size() == 2; });
  EXPECT_EQ(replica_.closed.back(), 1U);
  replica_.memory_max = 100'000;
  turns_until([&] { return replica_.closed.size() == 3; });
  one_turn();
  EXPECT_EQ(clients_.count(), 1U);  // it said CLIENT NO-EVICT ON
  EXPECT_EQ(replica_.evicted, 3);
  settings_.maxmemory_clients = 0;
  clients_.sweep(2'000'000);
  for (const int fd : fds) close(fd);
}

TEST_P(ClientsTest, IdleClientsLeaveButBlockedOnesStay) {
  settings_.timeout_s = 5;
  replica_.on_input = [&](replica::Session& session) { session.hold(replica::Hold::kBlocked); };
  const int idle = connect_client();
  const int blocked = connect_client();
  turns_until([&] { return clients_.count() == 2; });
  send_all(blocked, "BLPOP");
  turns_until(
      [&] { return std::ranges::any_of(replica_.sessions, [](const auto& session) { return session->held(); }); });
  clients_.sweep(4'000'000);
  EXPECT_EQ(clients_.count(), 2U);
  clients_.sweep(6'000'000);
  EXPECT_EQ(clients_.count(), 1U);
  close(idle);
  close(blocked);
}

// The descriptor of a closed connection is given to the next one; what the replica still says about the old session
// must not reach the new client.
TEST_P(ClientsTest, ASessionOfAReusedDescriptorIsNotTheNewClient) {
  const int first = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  close(first);
  turns_until([&] { return clients_.count() == 0 && fcntl(replica_.addresses[0].fd, F_GETFD) < 0; });
  const int second = connect_client();
  turns_until([&] { return clients_.count() == 1; });
  ASSERT_EQ(replica_.addresses[0].fd, replica_.addresses[1].fd);
  answer(*replica_.sessions[0], "+not for you\r\n");
  clients_.close_client(*replica_.sessions[0]);
  answer(*replica_.sessions[1], "+yours\r\n");
  EXPECT_EQ(read_bytes(second, 8), "+yours\r\n");
  EXPECT_EQ(clients_.count(), 1U);
  close(second);
}

INSTANTIATE_TEST_SUITE_P(Threads, ClientsTest, testing::Values(0, 2));

}  // namespace
}  // namespace redraft::net
