#pragma once

#include <cstdint>

#include "server/replica/settings/settings.h"

namespace redraft::replica {

class Group;

// Waits until this node has applied every write that the cluster had acknowledged when the wait began. A snapshot that
// begins afterwards is a linearizable read in every read-mode. The wait lasts as long as this node is catching up, and
// fails when the node stops making progress.
class SnapshotBarrier {
 public:
  enum class Outcome : std::uint8_t { kWaiting, kCaughtUp, kFailed };

  explicit SnapshotBarrier(std::uint64_t now_us = 0) : progress_us_(now_us) {}

  // Call it in each event loop iteration, until the outcome is not kWaiting.
  [[nodiscard]] Outcome advance(Group& group, const Settings& settings, std::uint64_t now_us);

 private:
  std::uint64_t round_ = 0;          // the first ReadIndex round since the wait began
  std::uint64_t joined_us_ = 0;      // when a round was last joined
  std::uint64_t applied_index_ = 0;  // this node's applied index at the last call
  std::uint64_t progress_us_;        // when this node last made progress
};

}  // namespace redraft::replica
