#pragma once

#include "server/proxy/link/link.h"
#include "server/proxy/watch/node_query.h"

// These functions choose the follower that confirms the marks of a link (docs/internals/decisions/0040-read-marks.md).
// They return null unless a follower can do so, and is clearly nearer than the node at the other end of the link.

namespace redraft::proxy {

// For a standalone proxy, which asks all members of the link's shard with `queries`.
[[nodiscard]] NodeQuery* find_near_member(const Link& link, NodeQueries& queries);
// For a proxy port, which asks only its own node.
[[nodiscard]] NodeQuery* find_own_follower(const Link& link, NodeQueries& queries);

}  // namespace redraft::proxy
