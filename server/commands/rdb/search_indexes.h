#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "server/commands/rdb/reader.h"

// Definitions of search indexes in RDB files (docs/internals/rdb-payloads.md).
namespace redraft::rdb {

// The auxiliary fields that redraft writes, which other readers skip. Each kSearchField holds one command in RESP that
// restores an index or an alias. Each kModuleField names a Redis module without which the file cannot be loaded.
inline constexpr std::string_view kSearchField = "redraft-search";
inline constexpr std::string_view kModuleField = "redraft-needs-module";

// A command that restores an index or an alias, or a warning about something that cannot be restored.
struct IndexRecord {
  std::string index;                      // the name
  std::vector<std::string> command = {};  // empty for a warning
  std::string warning = {};
};

// Reads a module's auxiliary data, from its id to its end mark. Returns nothing for modules that have no indexes.
// Definitions in an unknown layout give a warning. Only a malformed frame makes `from` fail.
[[nodiscard]] std::vector<IndexRecord> read_module_indexes(Reader& from);

// Returns the record for the value of a kSearchField. Anything but FT.CREATE, FT.ALTER, FT.ALIASADD and FT.ALIASUPDATE
// gives a warning. FT.ALIASADD becomes FT.ALIASUPDATE, which can be repeated.
[[nodiscard]] IndexRecord read_search_field(std::string_view request);

[[nodiscard]] std::string encode_command(const std::vector<std::string>& words);

}  // namespace redraft::rdb
