#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace redraft::replica::local {

// One `user` line of an ACL file. Its rules are separated by spaces and have hashes in place of passwords.
struct AclLine {
  std::string name;
  std::string rules;
};

// Parses a whole ACL file; `path` is used in messages. An error lists all problems in the file, in Redis's wording.
// Comment lines are skipped, whereas Redis refuses them.
[[nodiscard]] Result<std::vector<AclLine>> parse_acl_file(std::string_view text, const std::string& path);

// `hashed_rule` and `hashed_rules` convert ACL rules to the form that may be stored and logged. No password may enter
// the Raft log, so the node that receives the command replaces the passwords in ">" and "<" rules with their hashes.
[[nodiscard]] std::string hashed_rule(std::string_view rule);
[[nodiscard]] std::string hashed_rules(std::string_view rules);

struct AclProblem {
  std::string rule;  // empty if the problem concerns the rules as a whole
  std::string why;
};
// Checks the output of `hashed_rules` by applying it to a new user.
[[nodiscard]] std::vector<AclProblem> check_acl_rules(std::string_view rules);

}  // namespace redraft::replica::local
