#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "base/result.h"
#include "server/commands/command.h"

namespace redraft::store {
class Store;
}

namespace redraft::commands {

// Returns true for the FT.* commands that change the registry of indexes.
[[nodiscard]] inline bool changes_indexes(const Command& command) {
  return (command.categories & kSearchCategory) != 0 && command.is(kWrite);
}

// Returns the error that such a command would get now at this feature level in database `db`, and changes nothing.
[[nodiscard]] Status check_index_change(const store::Store& store, std::uint8_t level, std::uint32_t db,
                                        const Command& command, std::span<const std::string_view> arguments);

// As in Redis, a flush of database 0 drops all indexes. One shard of several keeps them, because all shards must have
// the same ones.
void drop_search_indexes(Context& context);

}  // namespace redraft::commands
