#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/operation.h"

// A sequential model of a few keys, for the commands that the clients of a sharded cluster send.
namespace redraft::sim::shards {

inline constexpr std::size_t kGroupKeys = 4;
using GroupKeys = std::array<std::string, kGroupKeys>;

struct ModelValue {
  // The one element of a string, the elements of a list, or the sorted members of a set. Empty if the key is absent.
  std::vector<std::string> items;
  std::uint64_t may_expire_us = 0;  // the true time from which the key may be absent; 0 if it has no TTL

  friend bool operator==(const ModelValue&, const ModelValue&) = default;
};
using ModelValues = std::array<ModelValue, kGroupKeys>;

[[nodiscard]] bool only_reads(const Command& command);
// Returns the TTL that the command sets, or 0.
[[nodiscard]] std::uint64_t ttl_ms_of(const Command& command);
// Runs the command, and returns its reply in the form of `comparable_reply`. A TTL that the command sets may end at
// `may_expire_us`.
[[nodiscard]] std::string run_in_model(const Command& command, const GroupKeys& keys, std::uint64_t may_expire_us,
                                       ModelValues& values);
// Returns a server's reply without what the model cannot know: the order of a set, the length of a TTL, and the text of
// an error.
[[nodiscard]] std::string comparable_reply(const Command& command, const resp::Reply& reply);

}  // namespace redraft::sim::shards
