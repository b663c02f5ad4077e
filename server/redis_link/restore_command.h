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
// Whether a command of the source can be skipped. XIDMPRECORD restores the ids that XADD IDMP has seen recently, which
// are not taken from a dump either.
[[nodiscard]] bool is_skippable(std::span<const std::string_view> words);

}  // namespace redraft::redis_link
