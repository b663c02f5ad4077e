#pragma once

#include <cstdint>
#include <deque>

#include "server/commands/memory/memory_demand.h"

namespace redraft::replica {

// Tracks the memory that the leader expects its proposed but unapplied writes to use. Without reservations, all writes
// in flight would pass the maxmemory check against the same old measurement. Reservations are not replicated: they
// decide only when a write is proposed.
class Reservations {
 public:
  // Forgets all reservations. A write of unknown size is expected to add `first_guess` bytes until some are measured.
  void reset(std::uint64_t first_guess);

  [[nodiscard]] std::uint64_t expected_bytes(const commands::MemoryDemand& demand) const;
  // Reserves memory for a write in `batch`. Batch numbers must not decrease from one call to the next.
  void add(std::uint64_t batch, const commands::MemoryDemand& demand);
  // Releases the reservations of the applied `batch` and of older batches. `charged` is the total number of bytes that
  // the batch's open-ended writes were charged.
  void applied(std::uint64_t batch, std::int64_t charged);
  void release_all();

  [[nodiscard]] std::uint64_t expected_bytes() const { return expected_bytes_; }
  // Returns the bytes reserved for ordinary writes, which are not charged to the memory budget when they are applied.
  [[nodiscard]] std::uint64_t uncharged_bytes() const { return uncharged_bytes_; }
  [[nodiscard]] bool has_open_ended() const;

 private:
  struct Reserved {
    std::uint64_t batch = 0;
    commands::MemoryDemand demand;
    std::uint64_t expected_bytes = 0;
  };

  std::deque<Reserved> batches_;  // the oldest first
  std::uint64_t expected_bytes_ = 0;
  std::uint64_t uncharged_bytes_ = 0;
  std::uint64_t open_ended_bytes_ = 0;  // estimated bytes that one open-ended write adds, from recent batches
};

}  // namespace redraft::replica
