#include "server/replica/state/own_users.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "server/commands/acl.h"
#include "server/replica/settings/settings_file.h"
#include "server/replica/state/acl_file.h"
#include "server/replica/state/password_hash.h"

namespace redraft::replica {
namespace {

// Splits a stored `user` line, "name rules...", into name and rules.
std::pair<std::string, std::string> parts_of(const std::string& line) {
  const std::size_t space = std::min(line.find(' '), line.size());
  return {line.substr(0, space), line.substr(std::min(space + 1, line.size()))};
}

std::vector<std::string> rule_words(std::string_view rules) {
  const std::string hashed = local::hashed_rules(rules);
  std::vector<std::string> words;
  for (std::size_t begin = 0; begin < hashed.size();) {
    const std::size_t end = std::min(hashed.find(' ', begin), hashed.size());
    words.push_back(hashed.substr(begin, end - begin));
    begin = end + 1;
  }
  return words;
}

Status check_lines(std::vector<std::string>& lines) {
  for (std::string& line : lines) {
    const auto [name, rules] = parts_of(line);
    const std::string kept = local::hashed_rules(rules);
    for (const local::AclProblem& problem : local::check_acl_rules(kept)) {
      return Error{ErrorCode::kInvalid, "Error loading ACL rule '" + problem.rule + "' for the user named '" + name +
                                            "': " + problem.why + ". Critical error while loading ACLs. Exiting."};
    }
    line = name + " " + kept;
  }
  return Done{};
}

}  // namespace

Status read_own_users(Values& values) {
  if (Status fits = check_lines(values.users); !fits) return fits;
  if (values.acl_file.empty()) return Done{};
  const auto refuse = [](const std::string& why) {
    return Error{ErrorCode::kInvalid, "Aborting Redis startup because of ACL errors: " + why};
  };
  const Result<std::string> text = read_text_file(values.acl_file);
  if (!text) return refuse("Error loading ACLs, opening file '" + values.acl_file + "': " + text.error().message);
  const Result<std::vector<local::AclLine>> lines = local::parse_acl_file(*text, values.acl_file);
  if (!lines) return refuse(lines.error().message);
  values.users.clear();
  for (const local::AclLine& line : *lines) values.users.push_back(line.name + " " + line.rules);
  return Done{};
}

bool ends_with_nopass(std::string_view rules) {
  commands::AclUser user;
  // Ignore errors: the words of a selector fail when applied one by one, but they never affect passwords.
  for (const std::string& rule : rule_words(rules)) static_cast<void>(user.apply(rule, false));
  return user.no_password;
}

std::vector<std::string> user_definition(const std::string& name, std::string_view rules, std::string_view password) {
  std::vector<std::string> change = rule_words(rules);
  change.insert(change.begin(), {"setuser", name, "reset"});
  if (!password.empty() && ends_with_nopass(rules)) change.push_back("#" + local::requirepass_hash(password));
  return change;
}

std::vector<std::vector<std::string>> own_user_changes(const Values& values) {
  std::vector<std::vector<std::string>> changes;
  for (const std::string& line : values.users) {
    const auto [name, rules] = parts_of(line);
    changes.push_back(user_definition(name, rules, name == "default" ? values.require_pass : ""));
  }
  // Put "default" first. It controls unauthenticated access, so it must not spill into a later entry when one is full.
  std::stable_partition(changes.begin(), changes.end(),
                        [](const std::vector<std::string>& change) { return change[1] == "default"; });
  return changes;
}

}  // namespace redraft::replica
