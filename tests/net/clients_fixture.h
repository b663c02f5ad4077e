#pragma once

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <functional>
#include <memory>
#include <new>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/net/clients/clients.h"
#include "server/net/listener.h"

// A fixture for client connections over real sockets, with a fake replica whose replies the test controls.

namespace redraft::net {

class FakeReplica final : public ClientSink {
 public:
  void begin_turn() noexcept override {
    if (clients != nullptr) clients->report();
    if (on_turn) on_turn();
  }
  void breathe() override {
    if (on_breath) on_breath();
  }
  replica::Session& client_connected(replica::ClientAddress address) override {
    addresses.push_back(address);
    sessions.push_back(std::make_unique<replica::Session>(sessions.size() + 1, std::move(address)));
    sessions.back()->authenticated = !password;
    return *sessions.back();
  }
  std::span<char> input_space(replica::Session& session, std::size_t suggested) override {
    if (no_memory) throw std::bad_alloc();
    session.input.reserve(suggested);
    return session.input.space().first(suggested);
  }
  void client_input(replica::Session& session, std::size_t size) override {
    EXPECT_TRUE(session.input.received(size));
    if (on_input) on_input(session);
  }
  void output_taken(replica::Session& session) override { relieved.push_back(session.id()); }
  void client_closed(replica::Session& session) override { closed.push_back(session.id()); }
  bool admit_admin(const replica::ClientAddress&) const override { return admit; }
  void count_written(std::size_t bytes) override { written += bytes; }
  void count_rejected() override { ++rejected; }
  void count_output_limit() override { ++over_limit; }
  void count_evicted() override { ++evicted; }
  std::uint64_t clients_memory_max() override { return memory_max; }

  Clients* clients = nullptr;
  std::function<void(replica::Session&)> on_input;
  std::function<void()> on_turn;
  std::function<void()> on_breath;
  std::vector<std::unique_ptr<replica::Session>> sessions;
  std::vector<replica::ClientAddress> addresses;
  std::vector<std::uint64_t> closed;
  std::vector<std::uint64_t> relieved;
  std::vector<replica::Session*> heard;  // the sessions that got a request, for tests that reply later
  std::size_t written = 0;
  int rejected = 0;
  int over_limit = 0;
  int evicted = 0;
  std::uint64_t memory_max = 0;
  bool admit = false;
  bool password = false;
  bool no_memory = false;
};

// The test parameter is the number of I/O threads.
class ClientsTest : public testing::TestWithParam<std::size_t> {
 protected:
  static constexpr int kTurnsMax = 20'000'000;  // far more than any test takes

  explicit ClientsTest(std::uint64_t active_min = 0) {
    replica_.clients = &clients_;
    clients_.start_threads(loop_.get(), GetParam(), active_min);
    const auto address = parse_listen_address("127.0.0.1", 0);
    auto listener = Listener::tcp(loop_.get(), *address, 511,
                                  [this](UniqueStream socket) { clients_.accept(std::move(socket), {}); });
    EXPECT_TRUE(listener.ok());
    listener_ = std::move(listener).value();
    sockaddr_in name{};
    socklen_t size = sizeof(name);
    getsockname(listener_->descriptor(), reinterpret_cast<sockaddr*>(&name), &size);
    port_ = ntohs(name.sin_port);
  }

  int connect_client() const {
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(port_);
    static_cast<void>(connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)));
    return fd;
  }
  template <class Reached>
  void turns_until(Reached reached) {
    for (int turn = 0; !reached(); ++turn) {
      ASSERT_LT(turn, kTurnsMax);
      replica_.begin_turn();
      uv_run(loop_.get(), UV_RUN_NOWAIT);
      clients_.flush(now_us_);
    }
  }
  // Reads until the server closes.
  std::string read_all(int fd) {
    std::string got;
    bool end = false;
    turns_until([&] {
      std::string bytes(65536, '\0');
      const ssize_t size = recv(fd, bytes.data(), bytes.size(), MSG_DONTWAIT);
      end = size == 0 || (size < 0 && errno != EAGAIN && errno != ENOTCONN);
      if (size > 0) got.append(bytes, 0, static_cast<std::size_t>(size));
      return end;
    });
    return got;
  }
  std::string read_bytes(int fd, std::size_t size) {
    std::string got;
    turns_until([&] {
      std::string bytes(size - got.size(), '\0');
      const ssize_t count = recv(fd, bytes.data(), bytes.size(), MSG_DONTWAIT);
      if (count > 0) got.append(bytes, 0, static_cast<std::size_t>(count));
      return got.size() == size;
    });
    return got;
  }
  void send_all(int fd, std::string_view bytes) {
    turns_until([&] {
      const ssize_t sent = send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (sent > 0) bytes.remove_prefix(static_cast<std::size_t>(sent));
      return bytes.empty() || (sent < 0 && errno != EAGAIN);
    });
  }
  void answer(replica::Session& session, std::string_view reply) {
    session.output() += reply;
    clients_.output_ready(session);
  }

  Loop loop_;
  replica::Values settings_;
  FakeReplica replica_;
  Clients clients_{replica_, settings_};
  std::unique_ptr<Listener> listener_;
  std::uint16_t port_ = 0;
  std::uint64_t now_us_ = 1'000'000;
};

}  // namespace redraft::net
