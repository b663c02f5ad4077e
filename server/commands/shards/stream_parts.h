#pragma once

#include <cstdint>

#include "server/commands/shards/value_parts.h"

namespace redraft::commands {

// The edits of a stream that moves to another shard in parts (value_parts.h).

// Appends a time of the logical clock as edits have it.
store::Encoder& put_wall_time(store::Encoder& to, const store::Store& store, std::uint64_t logical_ms);
// Appends the edit kStreamState with no groups. Only the entries of feature level 3 have groups in that edit.
void put_stream_state(const store::Stream& stream, store::Encoder& to);

// Reads the fields of one edit, and applies it. Groups and consumers are created when an edit first sets something of
// theirs. Returns false if the edit is malformed or does not fit the stream.
[[nodiscard]] bool apply_stream_edit(const store::Store& store, store::Stream& stream, ValueEdit edit,
                                     store::Decoder& from, store::Breather& breather);

}  // namespace redraft::commands
