#pragma once

#include <cstddef>
#include <span>

#include "server/replica/subscribers/sessions.h"

namespace redraft::replica {

inline constexpr std::size_t kSessionsPrefetched = 32;

// Prefetches the memory needed to answer the first kSessionsPrefetched sessions in `ids`. Sessions drop out of the CPU
// cache while their clients wait for the disk or for other nodes.
void prefetch_for_replies(Sessions& sessions, std::span<const SessionId> ids);

}  // namespace redraft::replica
