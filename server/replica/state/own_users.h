#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/replica/settings/settings.h"

namespace redraft::replica {

// The users defined by a node's own files: by requirepass and `user` lines, or by the ACL file. The bootstrapping
// node's users become a new cluster's users. Every node authenticates clients against its own users until it knows the
// cluster's users.

// The rules of the default user where no line defines it.
inline constexpr std::string_view kBuiltInDefaultRules = "on nopass ~* &* +@all";

// Reads the ACL file into `values.users` and validates all rules. An error is a message for the server log, and the
// node must not start, because it would admit clients that the file excludes.
[[nodiscard]] Status read_own_users(Values& values);

// Returns the ACL change that resets the user to exactly `rules`. If the rules would admit the user without a password
// and `password`, a value of requirepass, is not empty, the change also sets that password.
[[nodiscard]] std::vector<std::string> user_definition(const std::string& name, std::string_view rules,
                                                       std::string_view password);
// Whether `rules` include `nopass`, and no later rule takes it back.
[[nodiscard]] bool ends_with_nopass(std::string_view rules);

// Returns the ACL changes that create the users of `values` in a new store, in order, as AclUsers::change takes them.
[[nodiscard]] std::vector<std::vector<std::string>> own_user_changes(const Values& values);

}  // namespace redraft::replica
