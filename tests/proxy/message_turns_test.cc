#include "server/proxy/memory/message_turns.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>

#include "base/random.h"

namespace redraft::proxy {
namespace {

constexpr std::size_t kPiece = std::size_t{64} << 10;
constexpr std::size_t kTestBudget = std::size_t{4} << 20;

// Receives a number of messages, and acts only when it has the turn or has been woken.
struct Receiver {
  explicit Receiver(MessageTurns& turns) : share(turns, [this] { is_awake = true; }) {}

  void report() {
    share.set(received, received, complete);
    is_awake = share.may_grow();
  }

  MessageTurns::Share share;
  std::size_t size = 0;
  std::size_t received = 0;
  std::size_t complete = 0;
  int messages_left = 3;
  bool is_awake = true;
};

TEST(MessageTurnsTest, EveryMessageCompletesAndOnlyOneExceedsTheBudget) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    MessageTurns turns;
    turns.set_budget(kTestBudget);
    std::deque<Receiver> receivers;
    std::size_t size_max = 0;
    for (std::uint64_t count = 1 + random.below(60); count > 0; --count) {
      size_max = std::max(size_max, receivers.emplace_back(turns).size = kPiece << random.below(9));
    }
    const auto is_done = [](const Receiver& one) { return one.messages_left == 0; };
    for (int step = 0; step < 2'000'000 && !std::ranges::all_of(receivers, is_done); ++step) {
      Receiver& one = receivers[random.below(receivers.size())];
      if (one.complete != 0) {
        one.complete -= kPiece;
        one.report();
      } else if (one.is_awake && one.messages_left > 0) {
        if (one.share.may_grow()) one.received += kPiece;
        if (one.received == one.size) {
          one.complete = std::exchange(one.received, 0);
          --one.messages_left;
        }
        one.report();
      }
      turns.advance();
      std::size_t held = 0;
      for (const Receiver& other : receivers) held += other.received + other.complete;
      ASSERT_LE(held, 2 * kTestBudget + size_max + receivers.size() * kPiece);
    }
    EXPECT_TRUE(std::ranges::all_of(receivers, is_done));
  }
}

TEST(MessageTurnsTest, AMessageKeepsItsTurnUpToItsAnnouncedSize) {
  MessageTurns turns;
  turns.set_budget(kTestBudget);
  Receiver first(turns);
  Receiver second(turns);
  first.share.set(kPiece, kTestBudget / 2, 0);
  second.share.set(kPiece, kTestBudget / 2, 0);
  first.share.set(2 * kPiece, kTestBudget, kTestBudget);
  second.share.set(2 * kPiece, kTestBudget / 2, 0);
  EXPECT_TRUE(second.share.is_turn());
  second.share.set(kTestBudget / 2, kTestBudget, 0);
  EXPECT_FALSE(second.share.is_turn());
}

TEST(MessageTurnsTest, AClogEndsEvenIfTheNextOneBeginsBeforeTheTick) {
  MessageTurns turns;
  turns.set_budget(kTestBudget);
  Receiver one(turns);
  one.share.set(0, 0, kTestBudget);
  turns.tick();
  turns.tick();
  EXPECT_EQ(turns.clogged_ticks(), 2U);
  one.share.set(0, 0, 0);
  turns.advance();
  one.share.set(0, 0, kTestBudget);
  turns.tick();
  EXPECT_EQ(turns.clogged_ticks(), 1U);
}

}  // namespace
}  // namespace redraft::proxy
