#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "server/proxy/client/close_reason.h"

namespace redraft::proxy {

// Why a request got an error that a single Redis would not have given.
enum class ErrorCause : std::uint8_t {
  kNoLeader,
  kUnreachable,  // the leader or all nodes
  kRefused,      // the proxy and the node do not accept each other's secret, certificate or identity
  kInDoubt,
};
inline constexpr auto kErrorCauseLabels =
    std::to_array<std::string_view>({"no_leader", "unreachable", "refused", "in_doubt"});

// The counters of a proxy since its start.
struct Statistics {
  static constexpr auto kLatencyBounds_us = std::to_array<std::uint64_t>(
      {100, 250, 500, 1000, 2500, 5000, 10'000, 25'000, 50'000, 100'000, 250'000, 500'000, 1'000'000, 5'000'000});

  std::array<std::uint64_t, kCloseReasons.size()> closes{};
  std::array<std::uint64_t, kErrorCauseLabels.size()> errors{};
  std::array<std::uint64_t, kLatencyBounds_us.size() + 1> latencies{};  // not cumulative; the last has no bound
  std::uint64_t latency_sum_us = 0;

  void count(CloseReason reason) { ++closes.at(static_cast<std::size_t>(reason)); }
  void count(ErrorCause cause, std::uint64_t requests) { errors.at(static_cast<std::size_t>(cause)) += requests; }
  void count_latency(std::uint64_t latency_us) {
    const auto bound = std::ranges::lower_bound(kLatencyBounds_us, latency_us);
    ++latencies.at(static_cast<std::size_t>(bound - kLatencyBounds_us.begin()));
    latency_sum_us += latency_us;
  }
};

}  // namespace redraft::proxy
