#include "server/commands/search/access.h"

#include <algorithm>
#include <string>
#include <vector>

#include "server/commands/glob.h"
#include "server/search/definition.h"
#include "server/search/registry.h"

namespace redraft::commands {
namespace {

// Returns true only if the pattern's last character is certainly a wildcard, and neither escaped nor inside a class.
bool ends_with_wildcard(std::string_view pattern) {
  if (!pattern.ends_with('*') || pattern.ends_with("\\*")) return false;
  const std::size_t open = pattern.rfind('[');
  if (open == std::string_view::npos) return true;
  // A bracket that is escaped, or that ends a range, does not close the class.
  if (pattern.contains('\\') || pattern.contains("-]")) return false;
  return pattern.find(']', open + 3) != std::string_view::npos;
}

// A pattern that matches the prefix and ends with a wildcard matches every key with that prefix.
bool pattern_covers_prefix(std::string_view pattern, std::string_view prefix, store::Steps& steps) {
  if (!ends_with_wildcard(pattern)) return false;
  return pattern.find_first_not_of('*') == std::string_view::npos || glob_matches(pattern, prefix, steps);
}

// A command whose index does not exist or does not parse has no prefixes, and fails by itself.
std::vector<std::string> prefixes_used_by(const store::Store& store, const Command& command,
                                          search::Arguments arguments) {
  std::vector<std::string> prefixes;
  const auto add = [&](const Result<search::Definition>& definition) {
    if (definition) prefixes.insert(prefixes.end(), definition->prefixes.begin(), definition->prefixes.end());
  };
  const auto add_named = [&](std::string_view name) {
    if (const auto index = search::resolve_index(store, name)) add(search::load_definition(store, *index));
  };
  switch (command.id) {
    case CommandId::kFtList:
    case CommandId::kFtConfigGet:
    case CommandId::kFtConfigSet:
      break;
    case CommandId::kFtCreate:
      add(search::parse_create(arguments));
      break;
    case CommandId::kFtAliasupdate:
      add_named(arguments[1]);
      [[fallthrough]];
    case CommandId::kFtAliasadd:
    case CommandId::kFtCursorDel:
    case CommandId::kFtCursorRead:
      add_named(arguments[2]);
      break;
    default:
      add_named(arguments[1]);
  }
  return prefixes;
}

}  // namespace

bool may_use_index(const AclUser& user, const store::Store& store, const Command& command,
                   std::span<const std::string_view> arguments, AclDatabases databases, store::Breather& breather) {
  if ((command.categories & kSearchCategory) == 0 || command.is_container || !arity_fits(command, arguments.size())) {
    return true;
  }
  const std::vector<std::string> prefixes = prefixes_used_by(store, command, arguments);
  const bool deletes = search::drops_documents(arguments);
  store::Steps steps(breather);
  return std::ranges::any_of(user.selectors, [&](const AclSelector& selector) {
    const auto is_allowed = [&](const std::string& prefix) {
      return std::ranges::any_of(selector.keys, [&](const AclSelector::KeyPattern& key) {
        steps.step();
        return key.read && (key.write || !deletes) && pattern_covers_prefix(key.pattern, prefix, steps);
      });
    };
    if (!selector.all_keys && !std::ranges::all_of(prefixes, is_allowed)) return false;
    AclUser alone;
    alone.selectors.front() = selector;
    return check_acl(alone, command, arguments, databases, &breather).ok();
  });
}

AclVerdict index_denial(const Command& command) {
  const bool index_is_second = command.id == CommandId::kFtAliasadd || command.id == CommandId::kFtAliasupdate ||
                               command.id == CommandId::kFtCursorDel || command.id == CommandId::kFtCursorRead;
  return {AclDenial::kKey, index_is_second ? 2U : 1U};
}

}  // namespace redraft::commands
