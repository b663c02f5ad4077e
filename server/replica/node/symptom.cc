#include "server/replica/node/symptom.h"

#include <fmt/core.h>

#include <algorithm>

namespace redraft::replica {

std::string_view Symptom::name() const {
  switch (kind) {
    case Kind::kNone:
      return "";
    case Kind::kPaused:
      return "paused";
    case Kind::kStarved:
      return "cpu";
    case Kind::kDelay:
      return "delay";
    case Kind::kLoss:
      return "loss";
    case Kind::kUnreachable:
      return "unreachable";
  }
  return "unknown";  // from a newer release
}

std::string Symptom::describe() const {
  const auto own = static_cast<double>(figure);
  const auto other = static_cast<double>(peer_figure);
  switch (kind) {
    case Kind::kPaused:
      return fmt::format("its process is kept from running {} % of the time (elsewhere {} %)", figure, peer_figure);
    case Kind::kStarved:
      return fmt::format("its event loop waits for a CPU {} % of the time (elsewhere {} %)", figure, peer_figure);
    case Kind::kDelay:
      return fmt::format("its round trips take {:.1f} ms longer than usual (elsewhere {:.1f} ms)", own / 1e3,
                         other / 1e3);
    case Kind::kLoss:
      return fmt::format("{:.1f} % of its packets are lost (elsewhere {:.1f} %)", own / 1e4, other / 1e4);
    case Kind::kUnreachable:
      return fmt::format("no proxy reaches its client port and neither does node {}", figure);
    case Kind::kNone:
      break;
  }
  return {};
}

// An unreachable port has been tried for seconds already, and clients are about to get errors.
bool Evidence::add(const Symptom& symptom) {
  constexpr std::uint32_t kScoreOfVerdict = 3;
  constexpr std::uint32_t kScoreMax = 5;
  const bool had_verdict = static_cast<bool>(verdict_);
  score_ = symptom ? std::min(score_ + 1, kScoreMax) : score_ - std::min(score_, 1U);
  if (symptom.kind == Symptom::Kind::kUnreachable) score_ = kScoreMax;
  if (score_ == 0 || (symptom && score_ >= kScoreOfVerdict)) verdict_ = symptom;
  return had_verdict != static_cast<bool>(verdict_);
}

}  // namespace redraft::replica
