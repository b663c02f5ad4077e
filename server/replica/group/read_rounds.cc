#include "server/replica/group/read_rounds.h"

#include <utility>

namespace redraft::replica {
namespace {

// Bounds the messages that a node sends to a quorum that no longer answers.
constexpr std::size_t kUnconfirmedMax = 128;

}  // namespace

std::uint64_t ReadRounds::begin_at_us() const {
  constexpr std::uint64_t kNever = ~std::uint64_t{0};
  if (gathering_.empty()) return kNever;
  if (unconfirmed_ == 0) return 0;
  return overlap_interval_us_ != 0 && unconfirmed_ < kUnconfirmedMax ? last_begin_us_ + overlap_interval_us_ : kNever;
}

std::uint64_t ReadRounds::begin(std::uint64_t now_us) {
  if (now_us < begin_at_us()) return 0;
  last_begin_us_ = now_us;
  ++unconfirmed_;
  Round& round = in_flight_.emplace_back();
  round.number = next_++;
  round.sessions = std::exchange(gathering_, {});
  if (!spare_.empty()) {
    gathering_ = std::move(spare_.back());
    spare_.pop_back();
  }
  return round.number;
}

void ReadRounds::confirmed(std::uint64_t number, raft::LogIndex index, bool by_lease) {
  for (Round& round : in_flight_) {
    if (round.number == number && !round.confirmed) {
      --unconfirmed_;
      round.confirmed = true;
      round.by_lease = by_lease;
      round.index = index;
    }
  }
}

std::span<const SessionId> ReadRounds::ready(raft::LogIndex applied) {
  while (served_ == passing_.size() && take_passed(applied)) continue;
  return std::span(passing_).subspan(served_);
}

bool ReadRounds::take_passed(raft::LogIndex applied) {
  if (in_flight_.empty() || !in_flight_.front().confirmed || applied < in_flight_.front().index) return false;
  Round round = std::move(in_flight_.front());
  in_flight_.pop_front();
  passed_ = round.number;
  if (!round.by_lease) passed_by_quorum_ = round.number;
  passing_.clear();
  served_ = 0;
  passing_.swap(round.sessions);
  if (spare_.size() < 2) spare_.push_back(std::move(round.sessions));
  return true;
}

std::vector<ReadRounds::Round> ReadRounds::take_all() {
  unconfirmed_ = 0;
  std::vector<Round> all;
  while (!in_flight_.empty()) {
    all.push_back(std::move(in_flight_.front()));
    in_flight_.pop_front();
  }
  if (!gathering_.empty()) {
    Round& last = all.emplace_back();
    last.number = next_++;
    last.sessions = std::exchange(gathering_, {});
  }
  return all;
}

}  // namespace redraft::replica
