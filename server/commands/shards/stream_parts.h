#pragma once

#include <cstdint>

#include "server/commands/shards/value_parts.h"

namespace redraft::commands {

// The edits of a stream that moves to another shard in parts (value_parts.h).

// Appends a time of the logical clock as edits have it.
store::Encoder& put_wall_time(store::Encoder& to, const store::Store& store, std::uint64_t logical_ms);
// Appends the edit kStreamState. `with_groups` requires that the stream has no state of Redis 8.6.
void put_stream_state(const store::Store& store, const store::Stream& stream, bool with_groups, store::Encoder& to,
                      store::Breather& breather);

// Reads the fields of one edit, and applies it. Groups and consumers are created when an edit first sets something of
// theirs. Returns false if the edit is malformed or does not fit the stream.
[[nodiscard]] bool apply_stream_edit(const store::Store& store, store::Stream& stream, ValueEdit edit,
                                     store::Decoder& from, store::Breather& breather);

}  // namespace redraft::commands
