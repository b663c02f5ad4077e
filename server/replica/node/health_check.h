#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "server/replica/host.h"
#include "server/replica/node/symptom.h"
#include "server/replica/peers/path_monitor.h"

namespace redraft::replica {

class Node;

// Finds out whether this node's machine or network is degraded, by comparing its figures with those of the other voters
// (docs/internals/decisions/0041-degraded-nodes.md). A busy node is not degraded, because its load would follow a
// transfer of the leadership.
class HealthCheck {
 public:
  explicit HealthCheck(Node& node) : node_(node) {}

  // Call it once a second, in any role, while Raft runs.
  void tick();
  // Starts a CPU trial if the leader asks for one.
  void receive_status(const PeerStatus& status);
  void add_to(PeerStatus& status) const;

  // Returns how this node is clearly worse off than that peer at present.
  [[nodiscard]] Symptom compare_with(std::uint64_t node) const;
  [[nodiscard]] const Symptom& verdict() const { return evidence_.verdict(); }
  // Returns what is wrong with the path to that peer, if nothing is wrong with either end.
  [[nodiscard]] Symptom verdict_on_path(std::uint64_t node) const;

 private:
  struct Figures {
    std::uint64_t paused_percent = 0;
    std::uint64_t waiting_percent = 0;
    std::uint64_t running_percent = 0;
    std::uint64_t process_percent = 0;
    PathQuality quorum;
    bool overloaded = false;
  };
  // A lack of CPU time, and the share of a CPU with which another node would do better.
  struct Shortage {
    Symptom symptom;
    std::uint64_t needed_percent = 0;
  };

  void measure();
  [[nodiscard]] PathQuality measure_quorum() const;
  // Returns nothing unless the node is another voter with a recent report.
  [[nodiscard]] std::optional<PeerStatus> report_of(std::uint64_t node) const;
  [[nodiscard]] bool shares_machine_with(std::uint64_t node) const;
  [[nodiscard]] Shortage find_shortage(std::uint64_t node, const PeerStatus& peer) const;
  [[nodiscard]] bool asks_for_trials() const;
  [[nodiscard]] Symptom judge_client_port(const PeerStatus& peer) const;
  void judge_paths();

  Node& node_;
  Figures own_;
  std::uint64_t measured_us_ = 0;
  CpuCounters cpu_;  // at that time
  std::uint64_t client_bytes_ = 0;
  std::uint64_t turns_us_ = 0;
  std::uint64_t peak_bytes_per_s_ = 0;
  std::uint64_t idle_since_us_ = 0;    // since then, the node has had time for every ping
  std::uint64_t prompt_since_us_ = 0;  // since then, it has not been overloaded either
  std::uint64_t unreachable_leader_ = 0;
  std::uint64_t cpu_needed_percent_ = 0;

  std::uint64_t trial_percent_ = 0;
  std::uint64_t trial_ended_us_ = 0;
  std::uint32_t failed_trials_ = 0;  // each one doubles the time until the next

  Evidence evidence_;
  std::map<std::uint64_t, Evidence> paths_;  // by node id
};

}  // namespace redraft::replica
