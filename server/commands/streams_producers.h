#pragma once

#include "server/commands/context.h"
#include "server/commands/streams_kit.h"

namespace redraft::commands {

// XADD with IDMP or IDMPAUTO: an entry that its producer sends again is added once. What was added is known by the
// table of CLIENT ONCE (store::Answers).

// True when it was added before, and is answered so.
[[nodiscard]] bool answer_if_added(Context& context, const store::Stream& stream, const EntryOptions& options);
void remember_added(Context& context, store::Stream& stream, const EntryOptions& options, store::StreamId id);

}  // namespace redraft::commands
