#include "server/replica/state/acl_file.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/text.h"
#include "server/commands/acl.h"
#include "server/replica/state/password_hash.h"

namespace redraft::replica::local {

using commands::AclUser;

namespace {

constexpr std::string_view kUnknownCommand = "Unknown command or category name in ACL";
constexpr std::size_t kErrorsMax = std::size_t{16}
                                   << 10;  // bytes of messages after which the rest of a file is not read

}  // namespace

std::string hashed_rules(std::string_view rules) {
  std::string result;
  while (!rules.empty()) {
    const std::string_view rule = trim(take_until(rules, " "));
    if (!rule.empty()) result += (result.empty() ? "" : " ") + hashed_rule(rule);
  }
  return result;
}

std::vector<AclProblem> check_acl_rules(std::string_view rules) {
  std::vector<std::string_view> words;
  while (!rules.empty()) words.push_back(take_until(rules, " "));
  const Result<std::vector<std::string>> joined = commands::join_selectors(words);
  if (!joined) return {{{}, "Unmatched parenthesis in selector definition"}};
  std::vector<AclProblem> problems;
  AclUser user;
  for (const std::string& rule : *joined) {
    if (Status applied = user.apply(rule, false); !applied) problems.push_back({rule, applied.error().message});
  }
  return problems;
}

// Formats the problems of one ACL line. A rule that names an unknown command is quoted in full, since it holds no
// secret. Only the first of the other problems is reported, because it may have caused the rest.
std::string describe_problems(const std::vector<AclProblem>& problems, const std::string& place) {
  std::string text;
  bool told = false;
  for (const AclProblem& problem : problems) {
    if (problem.why == kUnknownCommand) {
      text += place + ": Error in applying operation '" + problem.rule + "': " + problem.why + ". ";
    } else if (!std::exchange(told, true)) {
      text += place + ": " + problem.why + ". ";
    }
  }
  return text;
}

Result<std::vector<AclLine>> parse_acl_file(std::string_view text, const std::string& path) {
  std::vector<AclLine> lines;
  std::set<std::string_view> names;
  std::string errors;
  for (std::size_t number = 1; !text.empty() && errors.size() < kErrorsMax; ++number) {
    const std::string_view whole = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), whole.size() + 1));
    std::string_view line = trim(whole);
    if (line.empty() || line.front() == '#') continue;
    const std::string place = path + ":" + std::to_string(number);
    const bool is_user = take_until(line, " ") == "user";
    const std::string_view name = trim(take_until(line, " "));
    if (!is_user || name.empty()) {
      errors += place + " should start with user keyword followed by the username. ";
    } else if (!names.insert(name).second) {
      errors += "WARNING: Duplicate user '" + std::string(name) + "' found on line " + std::to_string(number) + ". ";
    } else {
      lines.push_back({std::string(name), hashed_rules(line)});
      errors += describe_problems(check_acl_rules(lines.back().rules), place);
    }
  }
  if (errors.empty()) return lines;
  return Error{ErrorCode::kInvalid,
               errors + "WARNING: ACL errors detected, no change to the previously active ACL rules was performed"};
}

std::string hashed_rule(std::string_view rule) {
  if (rule.starts_with('>')) return "#" + password_hash(rule.substr(1));
  if (rule.starts_with('<')) return "!" + password_hash(rule.substr(1));
  return std::string(rule);
}

}  // namespace redraft::replica::local
