#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/little_endian.h"
#include "server/replica/state/skipped_commands.h"

namespace redraft::replica {

// A node's report to its peers on commands that crash it. Each report replaces the sender's previous one.
struct HaltReport {
  std::uint64_t term = 0;  // the sender's current term
  CommandPlace halted_at;  // the command that crashes the sender; index 0 if the sender is not halted
  bool may_have_completed = false;
  bool operator_confirmed = false;  // an operator has asked the sender to skip the command at `halted_at`
  std::uint64_t recipients = 0;     // bit mask of the nodes to which the sender may have sent the command's entry
  // The committed decisions to skip commands. With them, a node that is catching up skips a crashing command even
  // though it has not yet received the decision's entry.
  std::vector<SkipDecision> decisions;

  // Encodes the report as 64-bit little-endian numbers: five for the fixed fields, then three for each decision.
  [[nodiscard]] std::string encode() const {
    std::string bytes;
    const std::uint64_t flags = (may_have_completed ? 1U : 0U) | (operator_confirmed ? 2U : 0U);
    for (const std::uint64_t number : {term, halted_at.index, halted_at.position, flags, recipients}) {
      append_little(bytes, number);
    }
    for (const auto& [place, by_operator] : decisions) {
      for (const std::uint64_t number : {place.index, place.position, std::uint64_t{by_operator}}) {
        append_little(bytes, number);
      }
    }
    return bytes;
  }

  [[nodiscard]] static std::optional<HaltReport> decode(std::string_view bytes) {
    const std::size_t count = bytes.size() / sizeof(std::uint64_t);
    if (count < 5) return std::nullopt;
    const auto at = [bytes](std::size_t i) {
      return load_little<std::uint64_t>(bytes.data() + i * sizeof(std::uint64_t));
    };
    HaltReport report{at(0), {at(1), at(2)}, (at(3) & 1U) != 0, (at(3) & 2U) != 0, at(4), {}};
    for (std::size_t i = 5; i + 3 <= count; i += 3) report.decisions.push_back({{at(i), at(i + 1)}, at(i + 2) != 0});
    return report;
  }
};

}  // namespace redraft::replica
