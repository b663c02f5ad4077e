#pragma once

#include <span>
#include <string>
#include <string_view>

#include "server/net/import/rdb_file.h"

namespace redraft::net {

// The command that brings an item of a dump, as clients send it: RESTORE or FUNCTION LOAD. Sent again it does no harm.
[[nodiscard]] std::string request_for(const RdbItem& item);
// A key's value as DUMP would give it.
[[nodiscard]] std::string payload_of(const RdbItem& item);
// Whether a command of the source can be skipped. XIDMPRECORD restores the ids that XADD IDMP has seen recently, which
// are not taken from a dump either.
[[nodiscard]] bool holds_no_data(std::span<const std::string_view> words);

}  // namespace redraft::net
