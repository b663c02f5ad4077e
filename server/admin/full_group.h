#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "server/admin/cluster.h"

namespace redraft::admin {

// Returns `login` with the client address of `member`, which is host:port or host:port@peer-port, and without the check
// of the cluster's identity.
[[nodiscard]] Endpoint endpoint_of_member(const Endpoint& login, const std::string& member);

// Waits until the recovered or restored group of `node` is reattached and healthy, and has `voters` voters. Nodes at
// the addresses `members` that wait to join are invited. The timeout limits the time without progress.
[[nodiscard]] Status wait_for_full_group(const Endpoint& node, std::size_t voters,
                                         const std::vector<std::string>& members, Console& console);

// Prints the status of the whole cluster, and fails unless it becomes healthy within a few seconds.
[[nodiscard]] Status finish_healthy(const Endpoint& node, Console& console);

}  // namespace redraft::admin
