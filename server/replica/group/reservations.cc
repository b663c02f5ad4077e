#include "server/replica/group/reservations.h"

#include <algorithm>

namespace redraft::replica {

void Reservations::reset(std::uint64_t first_guess) {
  release_all();
  open_ended_bytes_ = first_guess;
}

std::uint64_t Reservations::expected_bytes(const commands::MemoryDemand& demand) const {
  constexpr std::uint64_t kGuessMax = std::uint64_t{1} << 56;  // exceeds any maxmemory, yet sums of it do not overflow
  std::uint64_t recent = 0;
  if (__builtin_mul_overflow(demand.open_ended, open_ended_bytes_, &recent)) recent = kGuessMax;
  return demand.bytes + std::max(demand.open_ended_bytes, std::min(recent, kGuessMax));
}

void Reservations::add(std::uint64_t batch, const commands::MemoryDemand& demand) {
  if (batches_.empty() || batches_.back().batch != batch) batches_.emplace_back().batch = batch;
  const std::uint64_t expected = expected_bytes(demand);
  batches_.back().demand.add(demand);
  batches_.back().expected_bytes += expected;
  expected_bytes_ += expected;
  uncharged_bytes_ += demand.bytes;
}

void Reservations::applied(std::uint64_t batch, std::int64_t charged) {
  for (; !batches_.empty() && batches_.front().batch <= batch; batches_.pop_front()) {
    const Reserved& oldest = batches_.front();
    expected_bytes_ -= oldest.expected_bytes;
    uncharged_bytes_ -= oldest.demand.bytes;
    if (oldest.batch != batch || oldest.demand.open_ended == 0) continue;
    // The estimated size of an open-ended write rises at once, but falls by at most half with each batch.
    const auto added = static_cast<std::uint64_t>(std::max<std::int64_t>(charged, 0));
    open_ended_bytes_ = std::max(added / oldest.demand.open_ended, open_ended_bytes_ / 2);
  }
}

bool Reservations::has_open_ended() const {
  return std::ranges::any_of(batches_, [](const Reserved& one) { return one.demand.open_ended != 0; });
}

void Reservations::release_all() {
  batches_.clear();
  expected_bytes_ = uncharged_bytes_ = 0;
}

}  // namespace redraft::replica
