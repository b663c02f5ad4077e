#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "server/http/history.h"

namespace redraft::http {

// A description of a problem, and advice for the operator.
struct Problem {
  enum class Severity : std::uint8_t {
    kNote,     // resolves by itself
    kWarning,  // clients are served, but the operator should act soon
    kSevere,   // clients are not served, or soon will not be
  };
  Severity severity = Severity::kWarning;
  std::string what;
  std::string advice;
};

// Returns the current problems, the most severe first.
[[nodiscard]] std::vector<Problem> diagnose(const History& history, History::Clock::time_point now);

}  // namespace redraft::http
