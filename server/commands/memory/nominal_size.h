#pragma once

#include <cstdint>

#include "server/commands/context.h"
#include "server/commands/keyspace.h"
#include "server/commands/memory/memory_demand.h"

namespace redraft::commands {

// A nominal size is the bytes of names, values and live elements plus a fixed amount for each. It is the same on every
// node, whatever that node's allocator holds and whichever expired data it has freed.

inline constexpr std::uint64_t kNominalPendingBytes = 64;  // for each pending entry of a consumer group

// Returns the nominal size of a key with its value, or 0 if the key does not exist.
[[nodiscard]] std::uint64_t nominal_size(Context& context, const Place& place);
[[nodiscard]] std::uint64_t nominal_size(Context& context, const store::Key& key);
[[nodiscard]] std::uint64_t nominal_size(Context& context, const store::Object& value);

// Returns the nominal size of a value without the contents of its elements.
[[nodiscard]] std::uint64_t nominal_outline(Context& context, const store::Object& value);

}  // namespace redraft::commands
