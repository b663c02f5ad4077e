#pragma once

#include <cstddef>
#include <span>

#include "server/replica/listeners/sessions.h"

namespace redraft::replica {

inline constexpr std::size_t kSessionsPrefetched = 32;

// Prefetches what it takes to answer the first kSessionsPrefetched of these. While clients waited for the disk or the
// other nodes, their sessions have left the cache.
void prefetch_for_replies(Sessions& sessions, std::span<const SessionId> ids);

}  // namespace redraft::replica
