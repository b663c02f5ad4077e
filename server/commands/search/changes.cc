// The FT.* commands that change the registry. They run on every node, and do not use the derived indexes.

#include "server/commands/search/changes.h"
#include "server/commands/refusal.h"
#include "server/commands/regex.h"

#include <optional>
#include <string>
#include <vector>

#include "server/commands/keyspace.h"
#include "server/commands/search/prepared_search.h"
#include "server/commands/table/search.h"
#include "server/search/definition.h"
#include "server/search/index/key_rules.h"
#include "server/search/registry.h"
#include "server/search/schema_check.h"

namespace redraft::commands {
namespace {

Status check_search_database(std::uint32_t db, const Command& command) {
  if (db == 0 || command.id == CommandId::kFtConfigSet) return Done{};
  const bool creates = command.id == CommandId::kFtCreate;
  if (creates) return invalid_input("Cannot create index on db != 0");
  return Error{ErrorCode::kUnsupported, std::string(kSearchDatabaseError)};
}

constexpr std::size_t kScannedKeysPerBreath = 256;

// Deletes the keys that the index holds, in the same order on every node. Without kDropOnlyIndexedKeys, those are all
// keys of its type and prefixes that pass its filter.
void delete_covered_keys(Context& context, const search::Definition& definition, const search::KeyRules& rules) {
  const bool as_in_redis = context.has(Feature::kDropOnlyIndexedKeys);
  const auto by = as_in_redis ? search::KeyRules::Rules::kRedis : search::KeyRules::Rules::kLegacy;
  const search::SchemaCheck schema(definition);
  store::Steps steps(context.breather);
  std::vector<std::string> names;
  std::uint64_t cursor = 0;
  do {
    names.clear();
    cursor = context.store.scan_sorted(0, cursor, kScannedKeysPerBreath, context.breather, [&](const store::Key& key) {
      if (definition.covers(key.name(), key.type())) names.emplace_back(key.name());
    });
    for (const std::string& name : names) {
      const store::Key* const key = context.store.peek(0, name);
      if (key == nullptr) continue;
      steps.step(256 * definition.fields.size() + (definition.is_json() ? key->size() : 0));
      if (rules.test(*key, context.breather, by) == search::KeyRules::Verdict::kPasses &&
          (!as_in_redis || schema.fits(*key, context.breather))) {
        delete_key(context, name);
      }
      if (definition.filter) context.breather.breathe();
    }
    context.breather.breathe();
  } while (cursor != 0);
}

// Returns true if the index would cover none of the present keys. A client that skips the initial scan must not wait
// for one, so the answer for a large database is false.
bool covers_no_key(Context& context, const search::Definition& definition) {
  constexpr std::size_t kCheckedKeysMax = 100'000;
  std::size_t checked = 0;
  bool covers = false;
  std::uint64_t cursor = 0;
  do {
    cursor = context.store.scan_sorted(0, cursor, kScannedKeysPerBreath, context.breather, [&](const store::Key& key) {
      ++checked;
      covers = covers || definition.covers(key.name(), key.type());
    });
    if (covers || checked > kCheckedKeysMax) return false;
    context.breather.breathe();
  } while (cursor != 0);
  return true;
}

// Returns the FT.CREATE that is being applied without its SKIPINITIALSCAN, if there is nothing to skip. The index can
// then be dropped with its documents. Shards keep the option, because all of them must store the same definition.
std::optional<std::vector<std::string>> create_without_skip(Context& context) {
  if (context.command->id != CommandId::kFtCreate || !context.has(Feature::kSkipInitialScanCheck) ||
      context.store.shards().active()) {
    return std::nullopt;
  }
  Result<search::Definition> definition = search::parse_create(context.arguments);
  if (!definition || !definition->skip_initial_scan || !covers_no_key(context, *definition)) return std::nullopt;
  definition->skip_initial_scan = false;
  return search::create_arguments(*definition);
}

// Changes the registry and replies. Returns false if the reply is an error.
bool apply_index_change(Context& context, search::Arguments command) {
  Status status = check_search_database(context.db, *context.command);
  if (status) status = search::check_language_options(context.store, command, context.has(Feature::kLanguageOptions));
  const search::Hnsw hnsw = context.has(Feature::kHnswGraphs) ? search::Hnsw::kGraph : search::Hnsw::kExact;
  if (status) status = search::change_registry(context.store, command, hnsw);
  if (!status) {
    answer_error(context, status.error());
    return false;
  }
  context.store.count_change();
  context.reply.ok();
  return true;
}

}  // namespace

Status check_index_change(const store::Store& store, std::uint8_t level, std::uint32_t db, const Command& command,
                          std::span<const std::string_view> arguments) {
  Status status = check_search_database(db, command);
  if (status) status = search::check_change(store, arguments);
  if (status) status = search::check_language_options(store, arguments, has(Feature::kLanguageOptions, level));
  return status ? search::check_documents_known(store, arguments) : status;
}

void drop_search_indexes(Context& context) {
  if (!context.store.shards().several) search::drop_indexes(context.store);
}

void ft_change(Context& context) {
  const std::optional<std::vector<std::string>> words = create_without_skip(context);
  if (words) {
    apply_index_change(context, std::vector<std::string_view>(words->begin(), words->end()));
  } else {
    apply_index_change(context, context.arguments);
  }
}

void ft_dropindex(Context& context) {
  const std::optional<std::string> name = search::resolve_index(context.store, context.argument(1));
  if (!name || !search::drops_documents(context.arguments)) return ft_change(context);
  if (context.has(Feature::kSkipInitialScanCheck)) {
    const Status known = search::check_documents_known(context.store, context.arguments);
    // The source of REPLICAOF also sends a deletion for each key that it has deleted.
    if (!known) return context.from_source ? ft_change(context) : answer_error(context, known.error());
  }
  const Result<search::Definition> definition = search::load_definition(context.store, *name);
  if (!definition) return context.reply.error(definition.error().message);
  const Result<search::KeyRules> rules = search::KeyRules::make(*definition, regex_engine(context));
  if (!rules) return context.reply.error(rules.error().message);
  if (apply_index_change(context, context.arguments)) delete_covered_keys(context, *definition, *rules);
}

}  // namespace redraft::commands
