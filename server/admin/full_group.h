#pragma once

#include <cstddef>

#include "server/admin/endpoint.h"
#include "server/tools/cluster/node_group.h"

namespace redraft::admin {

using tools::NodeGroup, tools::RestoreRecord, tools::WaitingNode;

// A copy of a shard has the users of its backup until it is reattached, and then those of the cluster.
enum class Logins : std::uint8_t { kFinal, kMayChange };

// Waits until a bootstrapped, restored or recovered group has a leader and all of its voters, and as a shard is
// reattached. Invites the missing members. The timeout limits the time without progress.
[[nodiscard]] Status wait_until_full(NodeGroup& group, Console& console, Logins logins = Logins::kFinal);

// Waits until the whole cluster of `group` is healthy and has at least `shards` shards, and prints its status. With
// 0 shards the other groups were running before, and the wait is short.
[[nodiscard]] Status wait_until_healthy(NodeGroup& group, std::size_t shards, Console& console);

}  // namespace redraft::admin
