#pragma once

#include <memory>

#include "server/replica/shards/moves/value_copy.h"
#include "server/store/stream.h"

namespace redraft::replica {

// Returns the ValueCopy for a stream. With `groups_in_parts`, which needs kAllValuesInParts at the target, pending
// entries are copied while clients change them. Otherwise all groups are sent in one edit at the end.
[[nodiscard]] std::unique_ptr<ValueCopy> make_stream_copy(const store::Store& store, const store::Stream& stream,
                                                          bool groups_in_parts);

}  // namespace redraft::replica
