#pragma once

#include "server/commands/context.h"
#include "server/commands/streams_kit.h"

namespace redraft::commands {

// XADD with IDMP or IDMPAUTO adds an entry only once, even if its producer sends it again. Added entries are recorded
// in the table of CLIENT ONCE (store::IdempotencyTable).

// If the producer has already added this entry, writes the reply for a duplicate XADD and returns true.
[[nodiscard]] bool reply_if_duplicate(Context& context, const store::Stream& stream, const EntryOptions& options);
void remember_added(Context& context, store::Stream& stream, const EntryOptions& options, store::StreamId id);

}  // namespace redraft::commands
