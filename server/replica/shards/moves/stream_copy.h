#pragma once

#include <memory>

#include "server/replica/shards/moves/value_copy.h"
#include "server/store/stream.h"

namespace redraft::replica {

// Returns the ValueCopy for a stream, which copies the pending entries while clients change them.
[[nodiscard]] std::unique_ptr<ValueCopy> make_stream_copy(const store::Store& store, const store::Stream& stream);

}  // namespace redraft::replica
