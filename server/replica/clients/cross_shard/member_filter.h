#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/shards/commit/attempts.h"
#include "server/replica/state/state_machine.h"

namespace redraft::replica {

// Lets an intersection or difference run although its inputs are too large to fetch, if one of them is small. That
// input is the *guide*, and the owners of the others send only the members that the guide had in the previous attempt.
class MemberFilter {
 public:
  enum class Verdict : std::uint8_t { kComplete, kStale, kTooLarge };

  // Call it when the values have been too large. Returns false if no input is left to try as the guide.
  [[nodiscard]] bool choose_next_guide(const commands::Command& command, std::span<const std::string_view> arguments);
  // Replaces whole values by excerpts in the requests of the next attempt.
  void narrow(Attempts::Requests& requests, ShardId self) const;
  // Checks that the attempt has asked for all members that the guide has now. With kStale, the next attempt does.
  [[nodiscard]] Verdict check(const Attempts::Attempt& attempt, std::uint32_t db, StateMachine& state);

 private:
  std::size_t guides_tried_ = 0;
  std::optional<std::string> guide_;
  std::set<std::string, std::less<>> members_;
};

}  // namespace redraft::replica
