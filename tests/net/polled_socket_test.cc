#include "server/net/polled_socket.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <memory>
#include <string>
#include <string_view>

namespace redraft::net {
namespace {

class PolledSocketTest : public testing::Test, private multiplex::ByteStream::Owner {
 protected:
  static constexpr std::string_view kRequests = "INCR a\r\nINCR b\r\n";

  void SetUp() override {
    std::array<int, 2> ends{};
    ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()), 0);
    peer_ = UniqueFd(ends[0]);
    socket_ = std::make_unique<PolledSocket>(group_, loop_.get(), UniqueFd(ends[1]), nullptr);
    socket_->set_owner(*this);
    socket_->read(true);
    ASSERT_EQ(::write(peer_.get(), kRequests.data(), kRequests.size()), std::ssize(kRequests));
  }

  void write(std::string bytes) { socket_->write(bytes); }

  // Returns the input that has arrived before the end.
  std::string read_to_end() {
    for (int i = 0; i < 100 && !has_ended_; ++i) uv_run(loop_.get(), UV_RUN_NOWAIT);
    EXPECT_TRUE(has_ended_);
    return input_;
  }

  Loop loop_;
  SocketGroup group_;
  UniqueFd peer_;
  std::unique_ptr<PolledSocket> socket_;

 private:
  void on_data(std::string_view bytes) override {
    if (!has_ended_) input_ += bytes;
  }
  void on_end(multiplex::End) override { has_ended_ = true; }
  void on_written() override {}

  std::string input_;
  bool has_ended_ = false;
};

TEST_F(PolledSocketTest, DeliversTheInputOfAClosedPeerAfterAFailedWrite) {
  peer_ = UniqueFd();
  write(":1\r\n");
  EXPECT_EQ(socket_->unsent(), 0U);
  EXPECT_EQ(read_to_end(), kRequests);
}

TEST_F(PolledSocketTest, DeliversTheInputOfAPeerThatClosesDuringALongWrite) {
  write(std::string(std::size_t{16} << 20, 'x'));
  ASSERT_GT(socket_->unsent(), 0U);
  peer_ = UniqueFd();
  EXPECT_EQ(read_to_end(), kRequests);
  EXPECT_EQ(socket_->unsent(), 0U);
}

TEST_F(PolledSocketTest, EndsTheInputAfterAFailedWriteEvenIfThePeerStays) {
  ASSERT_EQ(shutdown(peer_.get(), SHUT_RD), 0);
  write(":1\r\n");
  EXPECT_EQ(read_to_end(), kRequests);
}

}  // namespace
}  // namespace redraft::net
