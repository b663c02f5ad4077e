#include "server/replica/group/transfer_window.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <random>
#include <vector>

namespace redraft::replica {
namespace {

constexpr std::uint64_t kPieces = 1000;
constexpr std::uint64_t kPiece = TransferWindow::kPieceBytes;

struct Link {
  std::uint64_t loss_percent = 0;
  std::uint64_t received_before = 0;
};

// Returns the offsets of all reads that the window allows now.
std::vector<std::uint64_t> begin_reads(TransferWindow& window, std::uint64_t unsent_bytes = 0) {
  std::vector<std::uint64_t> offsets;
  while (const auto offset = window.begin_read(unsent_bytes)) offsets.push_back(*offset);
  return offsets;
}

// Sends a file over a link with a round trip of 20 ms. Returns the number of round trips.
int round_trips(const Link& link, std::uint64_t seed) {
  std::mt19937_64 random(seed);
  TransferWindow window;
  std::uint64_t received = link.received_before;
  std::uint64_t now_us = 0;
  int trips = 0;
  for (; received < kPieces && trips < 100'000; ++trips) {
    window.check_timeout(now_us);
    std::vector<std::uint64_t> in_flight;
    for (const std::uint64_t offset : begin_reads(window)) {
      EXPECT_TRUE(window.end_read(offset, kPieces * kPiece, now_us));
      in_flight.push_back(offset / kPiece);
    }
    EXPECT_LE(in_flight.size(), TransferWindow::kPiecesMax);
    now_us += 20'000;
    for (const std::uint64_t offset : in_flight) {
      EXPECT_LT(offset, kPieces);
      if (random() % 100 < link.loss_percent) continue;
      if (offset == received) ++received;
      if (random() % 100 >= link.loss_percent) window.answered(received * kPiece, now_us);
    }
  }
  EXPECT_EQ(received, kPieces) << "seed " << seed;
  return trips;
}

TEST(TransferWindow, GrowsToItsLimit) {
  EXPECT_LE(round_trips({}, 1), kPieces / TransferWindow::kPiecesMax + 6);
}

// Returns a window after 64 pieces, each of which the link took `piece_us` to deliver.
TransferWindow after_deliveries(std::uint64_t piece_us) {
  TransferWindow window;
  for (std::uint64_t i = 0; i < 64; ++i) {
    EXPECT_TRUE(window.end_read(window.begin_read(0).value(), kPieces * kPiece, i * piece_us));
    window.answered((i + 1) * kPiece, (i + 1) * piece_us);
  }
  return window;
}

TEST(TransferWindow, ReadsTheWholeWindowAheadForAFastLink) {
  TransferWindow window = after_deliveries(1000);
  EXPECT_EQ(begin_reads(window).size(), TransferWindow::kPiecesMax);
}

TEST(TransferWindow, QueuesTwoPiecesForASlowLink) {
  TransferWindow window = after_deliveries(200'000);
  EXPECT_EQ(begin_reads(window, 2 * kPiece).size(), 0U);
  EXPECT_EQ(begin_reads(window).size(), 2U);
}

TEST(TransferWindow, DropsTheReadsThatARewindHasOvertaken) {
  TransferWindow window = after_deliveries(1000);
  const std::vector<std::uint64_t> offsets = begin_reads(window);
  ASSERT_TRUE(window.end_read(offsets[0], kPieces * kPiece, 70'000));
  window.answered(offsets[0], 71'000);  // the piece was corrupt
  EXPECT_EQ(begin_reads(window), std::vector{offsets[0]});
  for (std::size_t i = 1; i < offsets.size(); ++i) EXPECT_FALSE(window.end_read(offsets[i], kPieces * kPiece, 72'000));
  EXPECT_TRUE(window.end_read(offsets[0], kPieces * kPiece, 73'000));
}

TEST(TransferWindow, ResumesAtTheReceiversPosition) {
  EXPECT_EQ(round_trips({.received_before = kPieces - 2}, 1), 2);
}

TEST(TransferWindow, FinishesWhenPiecesAndAnswersAreLost) {
  for (std::uint64_t seed = 0; seed < 200; ++seed) EXPECT_GT(round_trips({.loss_percent = seed % 30}, seed), 0);
}

}  // namespace
}  // namespace redraft::replica
