#pragma once

#include <string>

#include "server/redis_link/rdb_file.h"

namespace redraft::redis_link {

// Returns the client command that imports an item of an RDB file: RESTORE or FUNCTION LOAD. It is idempotent.
[[nodiscard]] std::string restore_command(const RdbItem& item, bool replaces_key = true);
// Returns a key's value in the format of DUMP.
[[nodiscard]] std::string dump_payload(const RdbItem& item);

}  // namespace redraft::redis_link
