#pragma once

#include <span>
#include <string_view>

#include "server/commands/acl.h"

namespace redraft::commands {

inline constexpr std::string_view kIndexDeniedError =
    "NOPERM User does not have the required permissions to query the index";

// FT.* commands name no keys, so `check_acl` is not enough for them. Returns false if the command uses or creates an
// index, and no selector that permits the command may read all keys with the index's prefixes. A command that deletes
// the documents must also be allowed to write those keys.
[[nodiscard]] bool may_use_index(const AclUser& user, const store::Store& store, const Command& command,
                                 std::span<const std::string_view> arguments, AclDatabases databases,
                                 store::Breather& breather);

// Describes a refusal by `may_use_index` for ACL LOG, as a denial of the argument that names the index.
[[nodiscard]] AclVerdict index_denial(const Command& command);

}  // namespace redraft::commands
