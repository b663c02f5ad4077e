#include "server/proxy/relay/relay.h"

#include <gtest/gtest.h>

#include <utility>

namespace redraft::proxy {
namespace {

class RelayTest : public ::testing::Test, protected Host {
 protected:
  // Accepts every write, and receives what the test gives it.
  class Wire final : public multiplex::Socket {
   public:
    void receive(std::string_view bytes) { owner().on_data(bytes); }

   private:
    void read(bool) override {}
    void write(std::string& bytes) override { bytes.clear(); }
    [[nodiscard]] std::size_t unsent() const override { return 0; }
    void finish() override {}
    void start_heartbeats() override {}
  };

  [[nodiscard]] Settings settings() const override { return {}; }
  [[nodiscard]] std::uint64_t now_ms() const override { return time_ms_; }
  [[nodiscard]] std::uint64_t now_us() const override { return time_ms_ * 1000; }
  [[nodiscard]] std::uint64_t random_number() override { return 0; }
  [[nodiscard]] std::uint64_t free_memory() override { return UINT64_MAX; }
  void log(LogLevel, const std::string&) override {}
  [[nodiscard]] std::unique_ptr<multiplex::Socket> connect_to_own_node() override { return nullptr; }
  [[nodiscard]] Result<std::unique_ptr<Attempt>> connect(const std::string&, Connected connected) override {
    connected_ = std::move(connected);
    return std::make_unique<Attempt>();
  }

  static std::unique_ptr<Wire> make_wire(Wire*& wire) {
    auto made = std::make_unique<Wire>();
    wire = made.get();
    return made;
  }

  // Returns true if the relay blames the leader within that time.
  bool blames_leader_within(std::uint64_t duration_ms) {
    for (const std::uint64_t end_ms = time_ms_ + duration_ms; time_ms_ <= end_ms; time_ms_ += 100) {
      const bool continues = relay_.step();
      if (relay_.is_leader_unreachable()) return true;
      EXPECT_TRUE(continues);
    }
    return false;
  }

  std::uint64_t time_ms_ = 1;
  Connected connected_;
  Wire* proxy_ = nullptr;
  Wire* leader_ = nullptr;
  Relay relay_{*this, make_wire(proxy_), "leader:7001", "preface"};
};

TEST_F(RelayTest, BlamesALeaderThatAcceptsNoConnection) {
  EXPECT_TRUE(blames_leader_within(1000));
}

TEST_F(RelayTest, BlamesALeaderThatDoesNotAnswer) {
  connected_(make_wire(leader_));
  EXPECT_FALSE(blames_leader_within(0));
  proxy_->receive("question");
  EXPECT_TRUE(blames_leader_within(1000));
}

TEST_F(RelayTest, DoesNotBlameTheLeaderForAPauseOfTheProxy) {
  connected_(make_wire(leader_));
  EXPECT_FALSE(blames_leader_within(5000));
  proxy_->receive("question");
  EXPECT_FALSE(blames_leader_within(500));
  leader_->receive("answer");
  EXPECT_FALSE(blames_leader_within(5000));
}

}  // namespace
}  // namespace redraft::proxy
