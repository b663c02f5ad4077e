#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/little_endian.h"

namespace redraft::replica {

// The status that a node sends to its peers once a second. Add new fields at the end, both here and in kStatusFields. A
// field that an older peer does not send is 0.
struct PeerStatus {
  std::uint64_t wall_ms = 0;
  std::uint64_t applied_index = 0;
  std::uint64_t clock_ms = 0;  // the logical clock: the leader's own, or another node's estimate of it; 0 if unknown
  std::uint64_t unapplied_bytes = 0;  // size of the entries that are committed but not applied yet
  // `sent_us` and `echo_us` measure the round trip. `sent_us` is the sender's monotonic clock. `echo_us` is the
  // `sent_us` of the receiver's last status, plus the time since that status arrived.
  std::uint64_t sent_us = 0;
  std::uint64_t echo_us = 0;
  // The resource and traffic figures are for monitoring, so that operators can get them from any node.
  std::uint64_t memory_bytes = 0;
  std::uint64_t disk_bytes = 0;       // size of the data directory
  std::uint64_t disk_free_bytes = 0;  // free space in its file system
  std::uint64_t commands = 0;         // commands from the node's clients since startup
  std::uint64_t commits = 0;          // number of the node's own entries committed; commits_us is their total latency
  std::uint64_t commits_us = 0;
  std::uint64_t tls_port = 0;         // the TLS port for clients; 0 if there is none
  std::uint64_t blank = 0;            // 1 if the node belongs to the cluster and has never had a log entry
  std::uint64_t leader_priority = 0;  // the directive, or 0 while the node is not fit to lead
  std::uint64_t version = 0;          // the release and the commit, as `pack_text` encodes them
  std::uint64_t commit = 0;
  std::uint64_t http_port = 0;      // 0 if the node has no HTTP port that others can reach
  std::uint64_t snapshot_s = 0;     // when the newest snapshot was written, as Unix time
  std::uint64_t commit_p50_us = 0;  // percentiles of the commit latency in the last few seconds
  std::uint64_t commit_p99_us = 0;
  std::uint64_t drained = 0;              // 1 after CLUSTER DRAIN
  std::uint64_t impaired = 0;             // 1 while the node is stopping, halted or being repaired, or its disk is full
  std::uint64_t script_memory_bytes = 0;  // what one script may take on this node
  std::uint64_t data_bytes_max = 0;       // the data that this node can hold; 0 if there is no limit
  std::uint64_t capacity_bytes = 0;       // the same for the data and one request together

  // The sender's health in its last second (node/health_check.h).
  std::uint64_t paused_percent = 0;   // of the time, in which the process could not run
  std::uint64_t waiting_percent = 0;  // of the time, in which the event loop waited for a CPU
  std::uint64_t quorum_delay_us = 0;  // PathQuality of the best paths that make a quorum
  std::uint64_t quorum_loss_ppm = 0;
  std::uint64_t overloaded = 0;          // 1 if the sender's load or pauses could explain delay and loss
  std::uint64_t cpu_needed_percent = 0;  // a leader asks for a CPU trial, and a successor must reach this result
  std::uint64_t cpu_trial_percent = 0;   // the result of a trial that has just ended
  std::uint64_t unreachable_leader = 0;  // the id of a leader whose client port a relay has just failed to reach
  std::uint64_t degraded = 0;            // a Symptom::Kind, with its two figures
  std::uint64_t degraded_figure = 0;
  std::uint64_t degraded_peer_figure = 0;
  // The sender's measurements of its path to the receiver.
  std::uint64_t path_baseline_us = 0;
  std::uint64_t path_loss_ppm = 0;
};

// Encodes up to eight characters as one field.
[[nodiscard]] inline std::uint64_t pack_text(std::string_view text) {
  std::array<char, sizeof(std::uint64_t)> bytes{};
  text.copy(bytes.data(), bytes.size());
  return load_little<std::uint64_t>(bytes.data());
}

// Returns only digits, lowercase letters and dots, which are safe in a line of INFO.
[[nodiscard]] inline std::string unpack_text(std::uint64_t field) {
  std::string text;
  append_little(text, field);
  std::erase_if(text, [](char c) { return (c < '0' || c > '9') && (c < 'a' || c > 'z') && c != '.'; });
  return text;
}

// The order of the fields in a frame. Each takes eight bytes.
inline constexpr auto kStatusFields = std::to_array({&PeerStatus::wall_ms,
                                                     &PeerStatus::applied_index,
                                                     &PeerStatus::clock_ms,
                                                     &PeerStatus::unapplied_bytes,
                                                     &PeerStatus::sent_us,
                                                     &PeerStatus::echo_us,
                                                     &PeerStatus::memory_bytes,
                                                     &PeerStatus::disk_bytes,
                                                     &PeerStatus::disk_free_bytes,
                                                     &PeerStatus::commands,
                                                     &PeerStatus::commits,
                                                     &PeerStatus::commits_us,
                                                     &PeerStatus::tls_port,
                                                     &PeerStatus::blank,
                                                     &PeerStatus::leader_priority,
                                                     &PeerStatus::version,
                                                     &PeerStatus::commit,
                                                     &PeerStatus::http_port,
                                                     &PeerStatus::snapshot_s,
                                                     &PeerStatus::commit_p50_us,
                                                     &PeerStatus::commit_p99_us,
                                                     &PeerStatus::drained,
                                                     &PeerStatus::impaired,
                                                     &PeerStatus::script_memory_bytes,
                                                     &PeerStatus::data_bytes_max,
                                                     &PeerStatus::capacity_bytes,
                                                     &PeerStatus::paused_percent,
                                                     &PeerStatus::waiting_percent,
                                                     &PeerStatus::quorum_delay_us,
                                                     &PeerStatus::quorum_loss_ppm,
                                                     &PeerStatus::overloaded,
                                                     &PeerStatus::cpu_needed_percent,
                                                     &PeerStatus::cpu_trial_percent,
                                                     &PeerStatus::unreachable_leader,
                                                     &PeerStatus::degraded,
                                                     &PeerStatus::degraded_figure,
                                                     &PeerStatus::degraded_peer_figure,
                                                     &PeerStatus::path_baseline_us,
                                                     &PeerStatus::path_loss_ppm});
// A status has at least this many fields. The later ones are left out while they are 0.
inline constexpr std::size_t kFirstStatusFields = 3;

inline void append_status(std::string& to, const PeerStatus& status) {
  std::size_t count = kStatusFields.size();
  while (count > kFirstStatusFields && status.*kStatusFields[count - 1] == 0) --count;
  for (std::size_t i = 0; i < count; ++i) append_little<std::uint64_t>(to, status.*kStatusFields[i]);
}

[[nodiscard]] inline std::optional<PeerStatus> read_status(std::string_view bytes) {
  if (bytes.size() < kFirstStatusFields * sizeof(std::uint64_t)) return std::nullopt;
  PeerStatus status;
  const std::size_t count = std::min(bytes.size() / sizeof(std::uint64_t), kStatusFields.size());
  for (std::size_t i = 0; i < count; ++i) {
    status.*kStatusFields[i] = load_little<std::uint64_t>(bytes.data() + i * sizeof(std::uint64_t));
  }
  return status;
}

}  // namespace redraft::replica
