#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace redraft::replica {

// A measurement in which a node or a path is clearly worse than another one.
struct Symptom {
  // Nodes send these numbers in their status.
  enum class Kind : std::uint8_t { kNone, kPaused, kStarved, kDelay, kLoss, kUnreachable, kSlowPort };

  Kind kind = Kind::kNone;
  std::uint64_t figure = 0;  // in percent, microseconds or parts per million
  std::uint64_t peer_figure = 0;

  explicit operator bool() const { return kind != Kind::kNone; }
  // Returns the word for INFO and the metrics.
  [[nodiscard]] std::string_view name() const;
  // Returns what was measured, as a clause without commas.
  [[nodiscard]] std::string describe() const;
};

// Keeps a symptom from being reported, or from being taken back, because of one or two odd seconds.
class Evidence {
 public:
  // Call it once a second. Returns true if the verdict has appeared or disappeared.
  bool add(const Symptom& symptom);
  [[nodiscard]] const Symptom& verdict() const { return verdict_; }

 private:
  std::uint32_t score_ = 0;
  Symptom verdict_;
};

}  // namespace redraft::replica
