#pragma once

#include <span>
#include <string>
#include <string_view>

#include "server/redis_link/rdb_file.h"

namespace redraft::redis_link {

// Returns the client command that imports an item of an RDB file: RESTORE or FUNCTION LOAD. It is idempotent.
[[nodiscard]] std::string restore_command(const RdbItem& item);
// Returns a key's value in the format of DUMP.
[[nodiscard]] std::string dump_payload(const RdbItem& item);
// Returns true for a command from the source Redis that can be skipped. The only one is XIDMPRECORD, which restores the
// ids that XADD IDMP has seen recently; those ids are not imported from RDB files either.
[[nodiscard]] bool is_skippable(std::span<const std::string_view> words);

}  // namespace redraft::redis_link
