#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "server/http/info.h"

namespace redraft::http {

// A member of the cluster, as seen by the node that was queried.
struct Member {
  std::string id;
  std::string address;  // the address for clients
  std::string peer_port;
  bool self = false;
  bool leads = false;
  bool votes = true;
  bool up = true;
  bool receives_snapshot = false;
  bool drained = false;   // this and the next are false for a member that is down
  bool impaired = false;  // it is stopping, halted or being repaired, or its disk is full
  double missing = 0;     // entries that a learner lacks before it may vote
  // The figures that the member last reported about itself.
  double applied_index = 0;
  double memory_bytes = 0;
  double disk_bytes = 0;
  double disk_free_bytes = 0;
  double round_trip_s = 0;
  double snapshot_time_s = 0;  // Unix time; 0 if there is no snapshot
  double level = 0;            // the highest feature level that it offers
  double leader_priority = 0;
  std::string version;  // empty if unknown
  std::string commit;
  // The measurement if the member, or the path to it, is degraded. Both are empty for a member that is down.
  std::string degraded_reason;
  std::string degraded_path;
  const Info::Field* report = nullptr;  // the member's field in the Info, with its other figures

  // Returns "leader", "follower", "learner" or "down".
  [[nodiscard]] std::string_view role() const;
  // Returns whether a quorum can rely on this member if another one fails.
  [[nodiscard]] bool is_dependable() const { return votes && up && !drained && !impaired && !receives_snapshot; }
  // Returns a figure of `report`, or 0.
  [[nodiscard]] double figure(std::string_view name) const { return report == nullptr ? 0 : report->part_number(name); }
};

// Returns the cluster members that `info` lists. `info` must outlive the result.
[[nodiscard]] std::vector<Member> members_of(const Info& info);
// Returns how many more voters may fail without a loss of quorum. It is negative if the dependable ones are no quorum.
[[nodiscard]] std::ptrdiff_t spare_voters(const std::vector<Member>& members);

}  // namespace redraft::http
