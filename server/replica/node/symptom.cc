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
    case Kind::kSlowPort:
      return "client_port";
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
      return "no proxy reaches its client port and neither does another node";
    case Kind::kSlowPort:
      return fmt::format("a proxy waits {:.1f} ms for its client port on the best route", own / 1e3);
    case Kind::kNone:
      break;
  }
  return {};
}

bool Evidence::add(const Symptom& symptom) {
  constexpr std::uint32_t kScoreMax = 5;
  constexpr std::uint64_t kMildLoss_ppm = 30'000;
  using enum Symptom::Kind;
  const bool had_verdict = static_cast<bool>(verdict_);
  score_ = symptom ? std::min(score_ + 1, kScoreMax) : score_ - std::min(score_, 1U);
  // A proxy has already tried the client port for seconds.
  if (symptom.kind == kUnreachable || symptom.kind == kSlowPort) score_ = kScoreMax;
  // Mild loss is only a few segments a second, which equal paths can also differ by.
  const std::uint32_t needed = symptom.kind == kLoss && symptom.figure < kMildLoss_ppm ? kScoreMax : 3;
  if (score_ == 0 || (symptom && score_ >= needed)) verdict_ = symptom;
  return had_verdict != static_cast<bool>(verdict_);
}

}  // namespace redraft::replica
