#pragma once

namespace redraft::replica {

// The statuses with which CLUSTER RECOVER stops the host. The process then changes its data directory and starts again,
// so neither is ever its exit status.
inline constexpr int kRecoverStatus = 110;   // the node becomes the only member of a new group
inline constexpr int kSetAsideStatus = 111;  // its data is moved aside, so that it joins as a new member

[[nodiscard]] constexpr bool is_recovery_status(int status) {
  return status == kRecoverStatus || status == kSetAsideStatus;
}

}  // namespace redraft::replica
