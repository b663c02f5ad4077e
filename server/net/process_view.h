#pragma once

#include "server/replica/local/node_view.h"

namespace redraft::net {

// What the operating system and the allocator say about this process, now. A few system calls and one small file.
[[nodiscard]] replica::local::ProcessView read_process_view();

// Makes the process behave as if its machine had no more memory than that. Call it before any other thread exists.
void limit_usable_memory(std::uint64_t bytes);

}  // namespace redraft::net
