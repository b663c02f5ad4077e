#pragma once

#include <span>
#include <string_view>

namespace redraft::http {

// An INFO field and the Prometheus metric that it maps to.
struct RedisName {
  std::string_view field;
  std::string_view metric;
  std::string_view type;
  std::string_view help;
};

// Returns the metric names of oliver006/redis_exporter. `promtool check metrics` requires the suffix `_total` on
// counters and only on them, so metrics whose names break that rule have no type. It also rejects abbreviated units, so
// the metrics whose names end in `_sec` or contain `_ms` are left out; none of them is meaningful here.
[[nodiscard]] std::span<const RedisName> redis_names();

}  // namespace redraft::http
