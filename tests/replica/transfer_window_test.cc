#include "server/replica/group/transfer_window.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <random>
#include <vector>

namespace redraft::replica {
namespace {

constexpr std::uint64_t kPieces = 1000;

struct Link {
  std::uint64_t loss_percent = 0;
  std::uint32_t window_max = TransferWindow::kPiecesMax;
  std::uint64_t received_before = 0;
};

// Sends a file in pieces of one byte over a link with a round trip of 20 ms. Returns the number of round trips.
int round_trips(const Link& link, std::uint64_t seed) {
  std::mt19937_64 random(seed);
  TransferWindow window;
  std::uint64_t received = link.received_before;
  std::uint64_t now_us = 0;
  int trips = 0;
  for (; received < kPieces && trips < 100'000; ++trips) {
    window.check_timeout(now_us);
    std::vector<std::uint64_t> in_flight;
    while (window.has_room(link.window_max)) {
      in_flight.push_back(window.next_offset());
      window.sent(1, kPieces, now_us);
    }
    EXPECT_LE(in_flight.size(), link.window_max);
    now_us += 20'000;
    for (const std::uint64_t offset : in_flight) {
      EXPECT_LT(offset, kPieces);
      if (random() % 100 < link.loss_percent) continue;
      if (offset == received) ++received;
      if (random() % 100 >= link.loss_percent) window.answered(received, now_us);
    }
  }
  EXPECT_EQ(received, kPieces) << "seed " << seed;
  return trips;
}

TEST(TransferWindow, GrowsToItsLimit) {
  EXPECT_LE(round_trips({}, 1), kPieces / TransferWindow::kPiecesMax + 6);
}

TEST(TransferWindow, SendsOnePieceAtATimeToEarlierReleases) {
  EXPECT_EQ(round_trips({.window_max = 1}, 1), kPieces);
}

TEST(TransferWindow, ResumesAtTheReceiversPosition) {
  EXPECT_EQ(round_trips({.received_before = kPieces - 2}, 1), 2);
}

TEST(TransferWindow, FinishesWhenPiecesAndAnswersAreLost) {
  for (std::uint64_t seed = 0; seed < 200; ++seed) EXPECT_GT(round_trips({.loss_percent = seed % 30}, seed), 0);
}

}  // namespace
}  // namespace redraft::replica
