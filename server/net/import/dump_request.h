#pragma once

#include <string>

#include "server/net/import/rdb_file.h"

namespace redraft::net {

// The command that brings an item of a dump, as clients send it: RESTORE or FUNCTION LOAD. Sent again it does no harm.
[[nodiscard]] std::string request_for(const RdbItem& item);
// A key's value as DUMP would give it.
[[nodiscard]] std::string payload_of(const RdbItem& item);

}  // namespace redraft::net
