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
  bool settings = false;           // if false, `words` are arguments for AclUsers::change
  std::vector<std::string> words;  // for settings: name, value, ...
  std::uint8_t level = commands::kNewestLevel;

  // A change is sent to the home shard without its level.
  void fields(auto& codec) { codec(settings, words); }
};

// Returns the feature level that decides which ACL rules a logged change may use. `requester` is its first argument.
// The initial users, whose requester is "0", may use all rules: they are logged before the levels of all members are
// known, and refusing a rule could leave the cluster without its password.
[[nodiscard]] inline std::uint8_t level_of_user_change(std::string_view requester, std::uint8_t entry_level) {
  return requester == "0" ? std::uint8_t{commands::kNewestLevel} : entry_level;
}

// Extracts the changes from a log entry, in order. A change that was split into fragments because of its size is
// missed.
[[nodiscard]] std::vector<UserChange> user_changes(const raft::Entry& entry);

// Returns the users of `store` after these changes, with the ids that they will get. Does not modify the store.
[[nodiscard]] commands::AclUsers users_after(const store::Store& store, std::span<const UserChange> changes);

// Returns the change that implements requirepass, which is the password of "default". Below feature level 4, a value in
// the hashed form is a password like any other.
[[nodiscard]] std::vector<std::string> default_password_change(std::string_view value, std::uint8_t level);

}  // namespace redraft::replica
