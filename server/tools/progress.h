#pragma once

#include <cstdint>
#include <functional>

namespace redraft::tools {

// Reports that `done` of `total` units of work are finished. `total` is 0 if it is unknown.
using Progress = std::function<void(std::uint64_t done, std::uint64_t total)>;

// Returns the progress of one of `parts` equal parts of the work, counted from 0. Its `total` must not be 0.
[[nodiscard]] inline Progress part_of(const Progress& whole, std::uint64_t part, std::uint64_t parts) {
  if (!whole) return {};
  return [=](std::uint64_t done, std::uint64_t total) { whole(part * total + done, parts * total); };
}

}  // namespace redraft::tools
