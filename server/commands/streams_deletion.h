#pragma once

#include <cstdint>
#include <string_view>

#include "server/commands/context.h"
#include "server/commands/streams_kit.h"
#include "server/store/stream.h"

namespace redraft::commands {

// Trims the stream according to the options of XADD or XTRIM, including the option for entries that consumer groups
// still reference. Returns the number of deleted entries.
[[nodiscard]] std::uint64_t trim_stream(Context& context, std::string_view key, store::Stream& stream,
                                        const EntryOptions& options);

}  // namespace redraft::commands
