#pragma once

#include <span>
#include <string>
#include <vector>

#include "raft/types.h"
#include "server/commands/acl.h"
#include "server/store/store.h"

namespace redraft::replica {

// A change that a node must know of before it applies the entry: an ACL command, or a setting that affects logins or
// SELECT.
struct UserChange {
  bool settings = false;           // else `words` are for AclUsers::change
  std::vector<std::string> words;  // of settings: name, value, ...
};

// Out of entries of the log, in order. One that is too large for an entry, so in pieces, is not seen.
[[nodiscard]] std::vector<UserChange> user_changes(std::span<const raft::Entry> entries);

// The users of `store` after these changes, with the numbers that they will have; the store stays as it is.
[[nodiscard]] commands::AclUsers users_after(const store::Store& store, std::span<const UserChange> changes);

// requirepass is the password of "default".
[[nodiscard]] std::vector<std::string> default_password_change(std::string_view password);

}  // namespace redraft::replica
