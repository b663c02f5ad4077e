#include "server/multiplex/multiplexer.h"

#include <gtest/gtest.h>

#include <deque>
#include <optional>
#include <string>

#include "base/random.h"
#include "server/multiplex/accepted_links.h"
#include "tests/multiplex/memory_socket.h"

namespace redraft::multiplex {
namespace {

// One end of a stream.
struct User final : ByteStream::Owner {
  explicit User(std::unique_ptr<ByteStream> opened) : stream(std::move(opened)) {
    stream->set_owner(*this);
    stream->read(true);
  }
  void on_data(std::string_view bytes) override {
    EXPECT_FALSE(end);
    received += bytes;
  }
  void on_end(End how) override { end = how; }
  void on_written() override {}
  void on_mark(std::uint64_t mark) override { received += '<' + std::to_string(mark) + '>'; }
  void send(const std::string& bytes) {
    sent += bytes;
    waiting += bytes;
    stream->write(waiting);
  }

  std::unique_ptr<ByteStream> stream;
  std::string sent;
  std::string waiting;
  std::string received;
  std::optional<End> end;
};

class MultiplexerTest : public ::testing::Test {
 protected:
  MultiplexerTest() { connect(); }

  void connect() {
    auto at_proxy = std::make_unique<MemorySocket>();
    auto at_node = std::make_unique<MemorySocket>();
    proxy_socket_ = at_proxy.get();
    node_socket_ = at_node.get();
    proxy_.emplace(std::move(at_proxy), "");
    node_.add({.link_name = "link", .address = "proxy"}, std::move(at_node), "",
              [this](auto stream) { served_.emplace_back(std::move(stream)); });
  }
  User& open() { return clients_.emplace_back(proxy_->open()); }
  // Moves at most `size` bytes in each direction.
  void transfer(std::size_t size = std::string::npos) {
    for (std::deque<User>* users : {&clients_, &served_}) {
      for (User& user : *users) {
        if (user.stream != nullptr) user.stream->write(user.waiting);
      }
    }
    proxy_->deliver();
    node_.deliver();
    proxy_->flush();
    node_.flush();
    if (const std::string bytes = proxy_socket_->take(size); !bytes.empty()) node_socket_->receive(bytes);
    if (const std::string bytes = node_socket_->take(size); !bytes.empty()) proxy_socket_->receive(bytes);
  }
  void settle() {
    for (int i = 0; i < 300; ++i) transfer();
  }

  MemorySocket* proxy_socket_ = nullptr;
  MemorySocket* node_socket_ = nullptr;
  std::optional<Multiplexer> proxy_;
  AcceptedLinks node_;
  std::deque<User> clients_;
  std::deque<User> served_;
};

TEST_F(MultiplexerTest, AMarkFollowsTheDataOfTheStreamsThatWantItHoweverTheInputIsCut) {
  User& reader = open();
  User& writer = open();
  reader.stream->want_marks(true);
  std::string expected;
  for (std::size_t cut = 1; cut <= 2 * kMarkFrameSize; ++cut) {
    const std::uint64_t mark = ~std::uint64_t{0} - cut;
    proxy_->set_mark(mark);
    writer.send("w");
    EXPECT_FALSE(proxy_->take_marked());
    reader.send("r");
    EXPECT_TRUE(proxy_->take_marked());
    for (int i = 0; i < 100; ++i) transfer(cut);
    expected += "r<" + std::to_string(mark) + '>';
  }
  EXPECT_EQ(served_[0].received, expected);
  EXPECT_EQ(served_[1].received, writer.sent);
}

TEST_F(MultiplexerTest, DataThatWaitsForCreditGetsTheMarkOfTheTimeWhenItIsSent) {
  proxy_->set_mark(1);
  User& reader = open();
  reader.stream->want_marks(true);
  reader.send(std::string(Multiplexer::kFirstCredit, '.') + "late");
  proxy_->flush();
  proxy_->set_mark(2);
  settle();
  EXPECT_TRUE(served_[0].received.ends_with(".<1>late<2>"));
}

TEST_F(MultiplexerTest, AMarkFromTheNodeEndsTheLink) {
  open();
  std::string frame;
  append_mark(frame, 1, 7);
  proxy_socket_->receive(frame);
  EXPECT_EQ(proxy_->ended(), End::kLinkBroken);
}

TEST_F(MultiplexerTest, EachStreamGetsItsOwnBytesInOrderAndThenItsEnd) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    for (int i = 0; i < 6; ++i) open();
    settle();
    for (int step = 0; step < 400; ++step) {
      User& user = (random.below(2) == 0 ? clients_ : served_)[random.below(clients_.size())];
      const std::size_t size = random.below(40) == 0 ? 300'000 : 100;
      if (random.below(2) == 0) user.send(std::to_string(step) + std::string(random.below(size), '.'));
      if (random.below(8) == 0) user.stream->read(random.below(3) != 0);
      transfer(1 + random.below(random.below(2) == 0 ? 20 : 100'000));
    }
    for (User& user : clients_) user.stream->read(true);
    for (User& user : served_) user.stream->read(true);
    settle();
    for (User& client : clients_) client.stream->finish();
    transfer();
    for (User& served : served_) served.stream.reset();
    settle();
    for (std::size_t i = 0; i < clients_.size(); ++i) {
      ASSERT_TRUE(served_[i].received == clients_[i].sent && clients_[i].received == served_[i].sent) << i;
      EXPECT_EQ(served_[i].end, End::kFinished);
      EXPECT_EQ(clients_[i].end, End::kClosed);
    }
    EXPECT_EQ(proxy_->stream_count(), 0U);
    clients_.clear();
    served_.clear();
  }
}

TEST_F(MultiplexerTest, AStreamThatIsNotReadHoldsOnlyItsCreditAndDelaysNoOther) {
  User& greedy = open();
  User& modest = open();
  transfer();
  served_[0].stream->read(false);
  greedy.send(std::string(1'000'000, 'x'));
  greedy.stream->finish();
  settle();
  EXPECT_EQ(greedy.stream->unsent(), 1'000'000 - Multiplexer::kFirstCredit);
  modest.send("PING");
  transfer();
  EXPECT_EQ(served_[1].received, "PING");
  EXPECT_FALSE(served_[0].end);
  served_[0].stream->read(true);
  settle();
  EXPECT_EQ(served_[0].received.size(), 1'000'000U);
  EXPECT_EQ(served_[0].end, End::kFinished);
}

TEST_F(MultiplexerTest, TheCreditOfABulkTransferGrowsHoweverTheNetworkCutsIt) {
  constexpr std::size_t kPacket = 1400;
  constexpr std::size_t kSize = 1'000'000;
  User& bulk = open();
  User& chatty = open();
  for (std::size_t sent = 0; sent < kSize; sent += 1000) {
    chatty.send(std::string(1000, 'x'));
    transfer(kPacket);
  }
  bulk.send(std::string(kSize, 'x'));
  for (int i = 0; i < 1000; ++i) transfer(kPacket);
  for (User& served : served_) served.stream->read(false);
  for (User& client : clients_) client.send(std::string(kSize, 'x'));
  settle();
  EXPECT_EQ(bulk.stream->unsent(), 0U);
  EXPECT_GE(chatty.stream->unsent(), kSize - Multiplexer::kFirstCredit);
}

TEST_F(MultiplexerTest, OnlyAStreamThatIsReadWaitsForABusyLink) {
  for (int i = 0; i < 50; ++i) open().send(std::string(1'000'000, 'x'));
  transfer();
  served_[0].stream->read(false);
  for (int i = 0; i < 30; ++i) transfer();
  ASSERT_GT(clients_[0].stream->unsent(), 0U);
  EXPECT_FALSE(clients_[0].stream->waits_for_link());
  EXPECT_TRUE(clients_[25].stream->waits_for_link());
  settle();
  EXPECT_FALSE(clients_[25].stream->waits_for_link());
}

TEST_F(MultiplexerTest, TheNodeLearnsOnceThatAStreamIsQueued) {
  open();
  transfer();
  EXPECT_FALSE(served_[0].stream->take_queued());
  clients_[0].stream->report_queued();
  transfer();
  EXPECT_TRUE(served_[0].stream->take_queued());
  EXPECT_FALSE(served_[0].stream->take_queued());
  EXPECT_FALSE(served_[0].end);
}

TEST_F(MultiplexerTest, AShortWriteOvertakesTheLongOnesOfOtherStreams) {
  for (int i = 0; i < 50; ++i) open().send(std::string(200'000, 'x'));
  open().send("PING");
  transfer(100'000);
  EXPECT_EQ(served_.back().received, "PING");
}

TEST_F(MultiplexerTest, NothingIsDeliveredAfterTheProxyHasBeenSilentForTheTimeout) {
  User& client = open();
  transfer();
  served_[0].stream->read(false);
  client.send("late");
  transfer();
  std::uint64_t now_ms = 1;
  for (; now_ms <= 1001; now_ms += 10) EXPECT_TRUE(node_.sweep(now_ms, 1000).empty());
  EXPECT_EQ(node_.sweep(now_ms, 1000).size(), 1U);
  served_[0].stream->read(true);
  node_.deliver();
  EXPECT_EQ(served_[0].end, End::kLinkSilent);
  EXPECT_EQ(served_[0].received, "");
}

TEST_F(MultiplexerTest, NeitherHeartbeatsNorAPauseOfThisProcessCountAsSilence) {
  for (std::uint64_t now_ms = 1; now_ms < 5000; now_ms += 100) {
    proxy_socket_->receive(kHeartbeat);
    proxy_->check_silence(now_ms, 1000);
  }
  proxy_->check_silence(60'000, 1000);
  EXPECT_FALSE(proxy_->ended());
}

TEST_F(MultiplexerTest, SilenceDoesNotCountOnAPausedLinkUntilTheProxySendsData) {
  User& client = open();
  for (int tick = 0; tick < 10; ++tick) proxy_->note_need(false);
  transfer();
  std::uint64_t now_ms = 1;
  const auto stay_silent = [&] {
    for (int tick = 0; tick < 50; ++tick, now_ms += 100) {
      proxy_->check_silence(now_ms, 1000);
      static_cast<void>(node_.sweep(now_ms, 1000));
    }
  };
  stay_silent();
  EXPECT_FALSE(client.end || served_[0].end);
  client.send("BLPOP");
  transfer();
  stay_silent();
  EXPECT_EQ(client.end, End::kLinkSilent);
  EXPECT_EQ(served_[0].end, End::kLinkSilent);
}

TEST_F(MultiplexerTest, ANewLinkEndsTheStreamsOfTheOneThatItReplaces) {
  open();
  transfer();
  connect();
  EXPECT_EQ(served_[0].end, End::kLinkBroken);
}

TEST_F(MultiplexerTest, TheProxyGetsTheRepliesThatArrivedBeforeAReset) {
  User& client = open();
  client.stream->read(false);
  transfer();
  served_[0].send("+OK");
  transfer();
  proxy_socket_->reset();
  EXPECT_EQ(client.received, "+OK");
  EXPECT_EQ(client.end, End::kLinkBroken);
}

TEST_F(MultiplexerTest, DataBeyondTheCreditEndsTheLink) {
  open();
  transfer();
  served_[0].stream->read(false);
  std::string frames;
  for (const std::size_t size : {Multiplexer::kFirstCredit, std::size_t{1}}) {
    EXPECT_FALSE(served_[0].end);
    append_header(frames, FrameKind::kData, 1, size);
    node_socket_->receive(std::exchange(frames, {}) + std::string(size, 'x'));
  }
  EXPECT_EQ(served_[0].end, End::kLinkBroken);
}

}  // namespace
}  // namespace redraft::multiplex
