#include "server/net/peer_network.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <random>
#include <string>
#include <thread>

#include "server/net/clock.h"
#include "tests/net/test_certificates.h"

// Two peer networks in one thread over real loopback sockets. Nothing waits for a duration: `settle` runs the loops
// until what is asked for has happened, and the test runner's own limit ends a run in which it does not.

namespace redraft::net {
namespace {

constexpr std::size_t kFrameMax = std::size_t{1} << 20;

std::string framed(std::string_view bytes) {
  std::string out;
  for (int i = 0; i < 4; ++i) out.push_back(static_cast<char>((bytes.size() >> (8 * i)) & 0xff));
  out += bytes;
  return out;
}

replica::Frame frame_of(std::string_view header, const std::vector<SharedBytes>& payloads = {}) {
  return {.header = std::string(header), .payloads = payloads};
}

std::uint16_t free_port() {
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  EXPECT_EQ(bind(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)), 0);
  socklen_t size = sizeof(address);
  EXPECT_EQ(getsockname(fd, reinterpret_cast<sockaddr*>(&address), &size), 0);
  close(fd);
  return ntohs(address.sin_port);
}

class Side {
 public:
  explicit Side(std::uint64_t seed)
      : random_(seed), network_(loop_.get(), kFrameMax, [this](std::span<char> into) {
          for (char& byte : into) byte = static_cast<char>(random_());
        }) {}

  std::uint16_t listen(std::uint16_t port = free_port()) {
    const auto address = parse_listen_address("127.0.0.1", port);
    const Status status = network_.listen(*address, 16);
    EXPECT_TRUE(status.ok()) << status.error().message;
    return port;
  }
  // Node 2 is there, and no other peer.
  void dial(std::uint16_t port, const std::string& host = "127.0.0.1") {
    const replica::PeerAddress address{.node = 2, .host = host, .peer_port = port};
    network_.set_peers(std::span(&address, 1));
  }
  void turn() {
    network_.advance(read_clocks().monotonic_us);
    network_.run();
    while (network_.has_events()) events.push_back(network_.take_event());
    network_.flush();
    if (network_.take_needs_run()) network_.run();
  }

  template <class Event>
  [[nodiscard]] std::vector<Event> all() const {
    std::vector<Event> found;
    for (const PeerEvent& event : events) {
      if (const auto* match = std::get_if<Event>(&event)) found.push_back(*match);
    }
    return found;
  }
  void encrypt(const tls::Context* context, bool required) {
    network_.encrypt({.context = [context] { return context; }, .required = [required] { return required; }});
  }
  PeerNetwork& network() { return network_; }
  std::vector<PeerEvent> events;

 private:
  Loop loop_;
  std::mt19937_64 random_;
  PeerNetwork network_;
};

template <class Reached>
void settle(std::initializer_list<Side*> sides, Reached reached) {
  while (!reached()) {
    for (Side* side : sides) side->turn();
  }
}

// A peer that speaks bytes, not frames.
class RawPeer {
 public:
  explicit RawPeer(std::uint16_t port) : fd_(socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(port);
    EXPECT_EQ(connect(fd_, reinterpret_cast<sockaddr*>(&address), sizeof(address)), 0);
  }
  ~RawPeer() { close(fd_); }
  void write(std::string_view bytes) const {
    while (!bytes.empty()) {
      const ssize_t sent = ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (sent <= 0) return;
      bytes.remove_prefix(static_cast<std::size_t>(sent));
    }
  }
  // As much as is there and fits.
  std::string read(std::size_t size_max) const {
    std::string bytes(size_max, '\0');
    const ssize_t size = ::recv(fd_, bytes.data(), bytes.size(), MSG_DONTWAIT);
    bytes.resize(size < 0 ? 0 : static_cast<std::size_t>(size));
    return bytes;
  }

 private:
  int fd_;
};

TEST(FrameReader, FindsTheSameFramesHoweverTheStreamIsCut) {
  std::mt19937_64 random(7);
  std::vector<std::string> sent;
  std::string stream;
  for (int i = 0; i < 200; ++i) {
    std::string bytes(1 + random() % (i % 10 == 0 ? 5000 : 40), 'a');
    for (char& byte : bytes) byte = static_cast<char>(random());
    stream += framed(bytes);
    sent.push_back(std::move(bytes));
  }
  for (const std::size_t cut_max : {std::size_t{1}, std::size_t{3}, std::size_t{700}, std::size_t{100000}}) {
    FrameReader reader(5000);
    std::vector<char> scratch(1024);
    std::vector<SharedBytes> frames;
    std::string_view rest = stream;
    while (!rest.empty()) {
      const std::span<char> space = reader.space(scratch);
      const std::size_t size = std::min({space.size(), rest.size(), 1 + random() % cut_max});
      std::ranges::copy(rest.substr(0, size), space.begin());
      ASSERT_TRUE(reader.received(scratch, size, frames));
      rest.remove_prefix(size);
    }
    ASSERT_EQ(frames.size(), sent.size());
    for (std::size_t i = 0; i < sent.size(); ++i) EXPECT_EQ(frames[i].view(), sent[i]);
  }
}

// Pitfall F3: a length out of bounds reserves nothing and ends the stream.
TEST(FrameReader, RefusesLengthsOutOfBounds) {
  for (const std::uint32_t length : {0U, 101U, 0xffffffffU}) {
    FrameReader reader(100);
    std::vector<char> scratch(64);
    for (std::size_t i = 0; i < 4; ++i) scratch[i] = static_cast<char>((length >> (8 * i)) & 0xff);
    std::vector<SharedBytes> frames;
    EXPECT_FALSE(reader.received(scratch, 4, frames));
    EXPECT_EQ(reader.bad_length(), length);
  }
}

TEST(PeerNetwork, DialsBothLanesAndCarriesFramesInOrder) {
  Side a(1);
  Side b(2);
  a.dial(b.listen());
  settle({&a, &b}, [&] { return a.all<LinkUp>().size() == 2 && b.all<LinkUp>().size() == 2; });
  EXPECT_EQ(a.all<LinkUp>()[0].dialled_node, 2U);
  EXPECT_NE(a.all<LinkUp>()[0].lane, a.all<LinkUp>()[1].lane);
  EXPECT_EQ(b.all<LinkUp>()[0].dialled_node, 0U);

  const replica::LinkId link = a.all<LinkUp>()[0].link;
  const SharedBytes shared = SharedBytes::copy_of("shared");
  EXPECT_TRUE(a.network().send(link, frame_of("one")));
  EXPECT_TRUE(a.network().send(link, frame_of("two-", {shared, shared})));
  EXPECT_GT(a.network().unsent_bytes(link), 0U);
  settle({&a, &b}, [&] { return b.all<LinkInput>().size() == 2; });
  EXPECT_EQ(b.all<LinkInput>()[0].frame.view(), "one");
  EXPECT_EQ(b.all<LinkInput>()[1].frame.view(), "two-sharedshared");
  EXPECT_EQ(a.network().unsent_bytes(link), 0U);
  EXPECT_FALSE(a.network().send(replica::LinkId{999}, frame_of("x")));
}

TEST(PeerNetwork, WritesThatTheKernelDoesNotTakeWaitInOrder) {
  Side a(1);
  Side b(2);
  a.dial(b.listen());
  settle({&a, &b}, [&] { return a.all<LinkUp>().size() == 2; });
  const replica::LinkId link = a.all<LinkUp>()[0].link;
  std::mt19937_64 random(3);
  std::vector<std::string> sent;
  for (int i = 0; i < 64; ++i) {  // far more than a socket buffer holds
    std::string payload(random() % 400'000, static_cast<char>('a' + i % 26));
    const std::string header = std::to_string(i) + ":";
    ASSERT_TRUE(a.network().send(link, frame_of(header, {SharedBytes::copy_of(payload)})));
    sent.push_back(header + payload);
    if (i % 8 == 0) a.turn();
  }
  EXPECT_GT(a.network().unsent_bytes(link), 0U);
  settle({&a, &b}, [&] { return b.all<LinkInput>().size() == sent.size(); });
  const auto frames = b.all<LinkInput>();
  for (std::size_t i = 0; i < sent.size(); ++i) ASSERT_EQ(frames[i].frame.view(), sent[i]) << i;
  settle({&a, &b}, [&] { return a.network().unsent_bytes(link) == 0; });
}

TEST(PeerNetwork, AKeepaliveSkipsALinkThatIsInTheMiddleOfAWrite) {
  Side a(1);
  Side b(2);
  a.dial(b.listen());
  settle({&a, &b}, [&] { return a.all<LinkUp>().size() == 2; });
  const replica::LinkId clogged = a.all<LinkUp>()[0].link;
  const SharedBytes payload = SharedBytes::copy_of(std::string(500'000, 'p'));
  for (int i = 0; i < 64; ++i) ASSERT_TRUE(a.network().send(clogged, frame_of("", {payload})));
  a.turn();
  const std::size_t unsent = a.network().unsent_bytes(clogged);
  ASSERT_GT(unsent, 0U);
  const std::vector<replica::Keepalive> keepalives = {
      {clogged, "alive"}, {replica::LinkId{999}, "alive"}, {a.all<LinkUp>()[1].link, "alive"}};
  ASSERT_TRUE(a.network().try_send_keepalives(keepalives));
  EXPECT_EQ(a.network().unsent_bytes(clogged), unsent);
  settle({&b}, [&] {  // the sender's loop does not run
    return std::ranges::any_of(b.all<LinkInput>(), [](const LinkInput& one) { return one.frame.view() == "alive"; });
  });
}

TEST(PeerNetwork, KeepalivesFromAnotherThreadLeaveOtherFramesIntact) {
  tls::TestAuthority authority;
  authority.sign("node", {.common_name = "node"});
  const auto context = tls::Context::read(authority.options("node")).value();
  for (const bool encrypted : {false, true}) {
    Side a(1);
    Side b(2);
    a.encrypt(context.get(), encrypted);
    b.encrypt(context.get(), encrypted);
    a.dial(b.listen());
    settle({&a, &b}, [&] { return a.all<LinkUp>().size() == 2; });
    const std::vector<replica::Keepalive> keepalives = {{a.all<LinkUp>()[0].link, "alive"}};
    std::atomic<int> wanted = 0;
    const std::jthread sender([&](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
        if (wanted > 0 && a.network().try_send_keepalives(keepalives)) --wanted;
        std::this_thread::yield();
      }
    });
    std::size_t keepalives_received = 0;
    for (std::size_t i = 0; i < 50 || keepalives_received == 0; ++i) {
      const std::string text(1 + i % 50 * 4000, static_cast<char>('A' + i % 26));
      ++wanted;
      ASSERT_TRUE(a.network().send(keepalives[0].link, frame_of(text)));
      std::vector<std::string> others;
      settle({&a, &b}, [&] {
        for (const LinkInput& input : b.all<LinkInput>()) {
          if (input.frame.view() == "alive") {
            ++keepalives_received;
          } else {
            others.emplace_back(input.frame.view());
          }
        }
        b.events.clear();
        return !others.empty();
      });
      ASSERT_EQ(others, std::vector{text});
    }
  }
}

TEST(PeerNetwork, OneTurnTakesOnlyAPartOfWhatHasPiledUp) {
  constexpr std::size_t kFrames = 1000;
  const SharedBytes payload = SharedBytes::copy_of(std::string(60'000, 'p'));
  Side a(1);
  Side b(2);
  a.dial(b.listen());
  settle({&a, &b}, [&] { return a.all<LinkUp>().size() == 2 && b.all<LinkUp>().size() == 2; });
  const replica::LinkId link = a.all<LinkUp>()[0].link;
  for (std::size_t i = 0; i < kFrames; ++i) ASSERT_TRUE(a.network().send(link, frame_of("", {payload})));
  for (std::size_t came = 0; came < kFrames;) {
    a.turn();
    b.events.clear();
    b.turn();
    ASSERT_TRUE(b.all<LinkDown>().empty());
    ASSERT_LT(b.events.size() * payload.size(), std::size_t{1} << 20);
    came += b.events.size();
  }
}

TEST(PeerNetwork, GarbageLengthsEndOnlyTheirLink) {
  Side side(1);
  const std::uint16_t port = side.listen();
  const RawPeer good(port);
  const RawPeer bad(port);
  good.write(framed("hello"));
  bad.write(framed("first") + std::string(4, '\xff') + framed("never seen"));
  settle({&side}, [&] { return side.all<LinkDown>().size() == 1 && side.all<LinkInput>().size() == 2; });
  good.write(framed("still here"));
  settle({&side}, [&] { return side.all<LinkInput>().size() == 3; });
  EXPECT_EQ(side.all<LinkInput>()[2].frame.view(), "still here");
  ASSERT_EQ(side.all<LinkDown>().size(), 1U);
  EXPECT_TRUE(side.all<LinkDown>()[0].garbled);
}

TEST(PeerNetwork, ClosedLinksGiveNothingAnyMore) {
  Side side(1);
  const std::uint16_t port = side.listen();
  const RawPeer peer(port);
  settle({&side}, [&] { return side.all<LinkUp>().size() == 1; });
  const replica::LinkId link = side.all<LinkUp>()[0].link;
  peer.write(framed("late"));
  ASSERT_TRUE(side.network().send(link, frame_of("refused")));
  side.network().close_link(link);
  std::string received;
  settle({&side}, [&] { return (received += peer.read(100)).size() == framed("refused").size(); });
  EXPECT_EQ(received, framed("refused"));
  EXPECT_TRUE(side.all<LinkInput>().empty());
  EXPECT_TRUE(side.all<LinkDown>().empty());
}

TEST(PeerNetwork, TellsARefusedDialAndComesBackWhenThePeerDoes) {
  const std::uint16_t port = free_port();
  Side a(1);
  a.dial(port);
  settle({&a}, [&] { return a.all<DialFailed>().size() >= 2; });
  EXPECT_TRUE(a.all<DialFailed>()[0].refused);
  EXPECT_EQ(a.all<DialFailed>()[0].node, 2U);
  Side b(2);
  b.listen(port);
  settle({&a, &b}, [&] { return a.all<LinkUp>().size() == 2; });
  // No longer a peer: its links go, and no new ones come.
  a.network().set_peers({});
  settle({&a, &b}, [&] { return a.all<LinkDown>().size() == 2 && b.all<LinkDown>().size() == 2; });
  EXPECT_EQ(a.network().deadline_us(), std::numeric_limits<std::uint64_t>::max());
}

TEST(PeerNetwork, DialsNames) {
  Side a(1);
  Side b(2);
  a.dial(b.listen(), "localhost");
  settle({&a, &b}, [&] { return !a.all<LinkUp>().empty() || !a.all<DialFailed>().empty(); });
  // On a machine where the name is ::1 first nobody listens there; a name that is not found is never refused.
  EXPECT_TRUE(!a.all<LinkUp>().empty() || a.all<DialFailed>()[0].refused);
}

// tls-cluster, set on one node after the other: whoever has certificates follows those that demand TLS.
TEST(PeerNetwork, SpeaksTlsWhereOneSideDemandsIt) {
  tls::TestAuthority authority;
  authority.sign("node", {.common_name = "node"});
  const auto context = tls::Context::read(authority.options("node")).value();
  enum Way : std::uint8_t { kPlain, kCan, kMust };
  struct Case {
    Way from;
    Way to;
    bool works;
  };
  for (const Case& one : {Case{kCan, kCan, true}, Case{kCan, kMust, true}, Case{kMust, kCan, true},
                          Case{kMust, kMust, true}, Case{kPlain, kMust, false}, Case{kMust, kPlain, false}}) {
    SCOPED_TRACE(std::to_string(one.from) + " to " + std::to_string(one.to));
    Side a(1);
    Side b(2);
    if (one.from != kPlain) a.encrypt(context.get(), one.from == kMust);
    if (one.to != kPlain) b.encrypt(context.get(), one.to == kMust);
    a.dial(b.listen());
    const std::string text(300'000, 'x');
    std::size_t greeted = 0;
    settle({&a, &b}, [&] {
      const auto links = a.all<LinkUp>();
      for (; greeted < links.size(); ++greeted) {
        static_cast<void>(a.network().send(links[greeted].link, frame_of("hello", {SharedBytes::copy_of(text)})));
      }
      return one.works ? !b.all<LinkInput>().empty() : a.all<LinkDown>().size() >= 6;
    });
    EXPECT_EQ(b.all<LinkInput>().empty(), !one.works);
    if (!one.works) continue;
    EXPECT_EQ(b.all<LinkInput>()[0].frame.view(), "hello" + text);
    const replica::LinkId back = b.all<LinkInput>()[0].link;
    ASSERT_TRUE(b.network().send(back, frame_of("answer")));
    settle({&a, &b}, [&] { return !a.all<LinkInput>().empty(); });
    EXPECT_EQ(a.all<LinkInput>()[0].frame.view(), "answer");
  }
}

TEST(PeerNetwork, SurvivesAResetBeforeTheFirstTlsRecord) {
  tls::TestAuthority authority;
  authority.sign("node", {.common_name = "node"});
  const auto context = tls::Context::read(authority.options("node")).value();
  const int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  const std::uint16_t port = free_port();
  const auto address = parse_listen_address("127.0.0.1", port);
  ASSERT_EQ(bind(listener, reinterpret_cast<const sockaddr*>(&address->address), sizeof(sockaddr_in)), 0);
  ASSERT_EQ(listen(listener, 16), 0);
  // The network asks for its certificates between the end of the connect and the first write.
  const auto reset_connections = [&] {
    for (int fd = accept(listener, nullptr, nullptr); fd >= 0; fd = accept(listener, nullptr, nullptr)) {
      const linger reset{.l_onoff = 1, .l_linger = 0};
      EXPECT_EQ(setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)), 0);
      close(fd);
    }
    return context.get();
  };
  Side side(1);
  side.network().encrypt({.context = reset_connections, .required = [] { return true; }});
  side.dial(port);
  settle({&side}, [&] { return !side.all<LinkDown>().empty(); });
  EXPECT_TRUE(std::holds_alternative<LinkUp>(side.events.front()));
  close(listener);
}

TEST(PeerNetwork, ACertificateOfAnotherAuthorityIsSaid) {
  tls::TestAuthority ours;
  tls::TestAuthority theirs;
  ours.sign("node", {.common_name = "node"});
  theirs.sign("node", {.common_name = "node"});
  const auto our_context = tls::Context::read(ours.options("node")).value();
  const auto their_context = tls::Context::read(theirs.options("node")).value();
  Side a(1);
  Side b(2);
  a.encrypt(our_context.get(), true);
  b.encrypt(their_context.get(), true);
  a.dial(b.listen());
  settle({&a, &b}, [&] { return !a.all<DialFailed>().empty(); });
  EXPECT_NE(a.network().dial_trouble(2).find("certificate"), std::string::npos);
  EXPECT_TRUE(b.all<LinkInput>().empty());
}

}  // namespace
}  // namespace redraft::net
