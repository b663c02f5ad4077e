#pragma once

#include <chrono>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/http/history.h"

namespace redraft::http {

inline constexpr double kCertificateExpiresSoon_s = 7 * 86400;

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
  bool of_cluster = false;  // other nodes see the same problem; otherwise it concerns the node that was asked

  // Returns "note", "warning" or "severe".
  [[nodiscard]] const char* severity_name() const {
    return severity == Severity::kNote ? "note" : severity == Severity::kWarning ? "warning" : "severe";
  }
};

// A directive that INFO lists in `raft_weak_settings` if its value weakens a guarantee.
struct WeakSetting {
  std::string_view name;
  std::string_view effect;
  bool of_cluster = false;
};
[[nodiscard]] std::span<const WeakSetting> weak_settings();

// The status of one node. The members of History with the same names explain the fields.
struct Observation {
  const Info& info;
  std::string read_error = {};
  std::string last_error = {};
  std::chrono::milliseconds time_since_reply = {};
  double settled_index = 0;
  double sync_s = 0;
  bool includes_others = false;  // also diagnose what the node knows of all shards, and of the proxies
};

// These return the current problems, the most severe first.
[[nodiscard]] std::vector<Problem> diagnose(const Observation& observation);
[[nodiscard]] std::vector<Problem> diagnose(const History& history, History::Clock::time_point now);

// `units` names the systemd units that make the start of a node depend on its archive.
[[nodiscard]] Problem archive_unit_problem(std::string_view subject, std::string_view units);

}  // namespace redraft::http
