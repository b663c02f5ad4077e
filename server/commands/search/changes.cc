// The FT.* commands that change the catalog. They run on every node, and do not use the derived indexes.

#include "server/commands/search/changes.h"

#include <optional>
#include <string>
#include <vector>

#include "server/commands/keyspace.h"
#include "server/commands/search/prepared_search.h"
#include "server/commands/table/search.h"
#include "server/search/catalog.h"
#include "server/search/definition.h"
#include "server/search/key_rules.h"

namespace redraft::commands {
namespace {

Status check_search_database(std::uint32_t db, const Command& command) {
  if (db == 0 || command.id == CommandId::kFtConfigSet) return Done{};
  const bool creates = command.id == CommandId::kFtCreate;
  return Error{ErrorCode::kInvalid, std::string(creates ? "Cannot create index on db != 0" : kSearchDatabaseError)};
}

// Deletes the keys of the index's type and prefixes that pass its filter, in the same order on every node.
void delete_covered_keys(Context& context, const search::Definition& definition, const search::KeyRules& rules) {
  constexpr std::size_t kKeysPerBreath = 256;
  std::vector<std::string> names;
  std::uint64_t cursor = 0;
  do {
    names.clear();
    cursor = context.store.scan_sorted(0, cursor, kKeysPerBreath, context.breather, [&](const store::Key& key) {
      if (definition.covers(key.name(), key.type())) names.emplace_back(key.name());
    });
    for (const std::string& name : names) {
      const store::Key* const key = context.store.peek(0, name);
      if (key != nullptr && rules.test(*key, context.breather) == search::KeyRules::Verdict::kPasses) {
        delete_key(context, name);
      }
      if (definition.filter) context.breather.breathe();
    }
    context.breather.breathe();
  } while (cursor != 0);
}

// Changes the catalog and replies. Returns false if the reply is an error.
bool apply_index_change(Context& context) {
  Status status = check_search_database(context.db, *context.command);
  if (status) status = search::change_catalog(context.store, context.arguments);
  if (!status) {
    context.reply.error(status.error().message);
    return false;
  }
  context.store.count_change();
  context.reply.ok();
  return true;
}

}  // namespace

Status check_index_change(const store::Store& store, std::uint32_t db, const Command& command,
                          std::span<const std::string_view> arguments) {
  const Status status = check_search_database(db, command);
  return status ? search::check_change(store, arguments) : status;
}

void drop_search_indexes(Context& context) {
  if (!context.store.shards().several) search::drop_indexes(context.store);
}

void ft_change(Context& context) {
  apply_index_change(context);
}

void ft_dropindex(Context& context) {
  const std::optional<std::string> name = search::resolve_index(context.store, context.argument(1));
  if (!name || !search::drops_documents(context.arguments)) return ft_change(context);
  const Result<search::Definition> definition = search::load_definition(context.store, *name);
  if (!definition) return context.reply.error(definition.error().message);
  const Result<search::KeyRules> rules = search::KeyRules::make(*definition);
  if (!rules) return context.reply.error(rules.error().message);
  if (apply_index_change(context)) delete_covered_keys(context, *definition, *rules);
}

}  // namespace redraft::commands
