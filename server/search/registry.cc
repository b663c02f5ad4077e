#include "server/search/registry.h"

#include <algorithm>
#include <map>
#include <utility>

#include "resp/number.h"
#include "server/search/definition.h"
#include "server/search/options.h"
#include "server/search/syntax.h"
#include "server/store/codec.h"
#include "server/store/store.h"

// docs/internals/search.md describes the records.

namespace redraft::search {
namespace {

constexpr std::string_view kIndexRecord = "index:";
constexpr std::string_view kAliasRecord = "alias:";
// The first word of a stored definition, which no release parses. The second form marks an index that has graphs.
constexpr std::string_view kCreateWord = "FT.CREATE";
constexpr std::string_view kCreateWithGraphsWord = "FT.GRAPHS";
static_assert(kCreateWord.size() == kCreateWithGraphsWord.size(), "the mark does not count toward any limit");

// The records that a change writes. A record without a value is deleted.
using RegistryEdits = std::vector<std::pair<std::string, std::optional<std::string>>>;

bool is_registry_word(std::string_view word, std::string_view capitals) {
  return std::ranges::equal(word, capitals, [](char a, char b) { return (a >= 'a' && a <= 'z' ? a - 32 : a) == b; });
}

std::string index_record(std::string_view name) {
  return std::string(kIndexRecord).append(name);
}

std::string alias_record(std::string_view name) {
  return std::string(kAliasRecord).append(name);
}

std::optional<std::vector<std::string_view>> stored_words(std::string_view stored) {
  store::Decoder from(stored);
  std::vector<std::string_view> words;
  while (from.more()) words.push_back(from.bytes());
  if (!from.done() || words.size() < 2) return std::nullopt;
  return words;
}

bool declares_hnsw(const Definition& definition) {
  return std::ranges::any_of(definition.fields, [](const Field& field) { return field.vector.algorithm == "HNSW"; });
}

Result<RegistryEdits> plan_definition(const Result<Definition>& definition, Hnsw hnsw) {
  if (!definition) return definition.error();
  std::vector<std::string> words = create_arguments(*definition);
  if (hnsw == Hnsw::kGraph && declares_hnsw(*definition)) words[0] = kCreateWithGraphsWord;
  store::Encoder to;
  for (const std::string& word : words) to.bytes(word);
  return RegistryEdits{{index_record(definition->name), to.take()}};
}

Result<RegistryEdits> plan_create(const store::Store& store, Arguments command, Hnsw hnsw) {
  if (resolve_index(store, command[1])) return invalid_input("Index already exists");
  return plan_definition(parse_create(command), hnsw);
}

Result<RegistryEdits> plan_alter(const store::Store& store, Arguments command, Hnsw hnsw) {
  const std::optional<std::string> name = resolve_index(store, command[1]);
  if (!name) return invalid_input(kUnknownIndexError);
  const Result<Definition> definition = load_definition(store, *name);
  if (!definition) return definition.error();
  if (declares_hnsw(*definition) && !definition->has_graphs) hnsw = Hnsw::kExact;
  return plan_definition(apply_alter(*definition, command), hnsw);
}

// redis-py up to 5.2 sends an empty word when it does not want the option.
Result<RegistryEdits> plan_drop(const store::Store& store, Arguments command, std::string_view option) {
  const std::optional<std::string> name = resolve_index(store, command[1]);
  if (!name) return invalid_input("Unknown Index name");
  if (command.size() > 3 || (command.size() == 3 && !command[2].empty() && !is_registry_word(command[2], option))) {
    return invalid_input("ERR syntax error");
  }
  RegistryEdits edits{{index_record(*name), std::nullopt}};
  store.for_each_search_record(kAliasRecord, [&](std::string_view record, std::string_view target) {
    if (target == *name) edits.emplace_back(record, std::nullopt);
  });
  return edits;
}

Result<RegistryEdits> plan_alias(const store::Store& store, Arguments command, bool replaces) {
  if (!store.search_record(index_record(command[2]))) {
    return invalid_input("Unknown index name (or name is an alias itself)");
  }
  if (store.search_record(index_record(command[1])))
    return invalid_input("Alias conflicts with an existing index name");
  if (!replaces && store.search_record(alias_record(command[1]))) return invalid_input("Alias already exists");
  return RegistryEdits{{alias_record(command[1]), std::string(command[2])}};
}

Result<RegistryEdits> plan_alias_deletion(const store::Store& store, std::string_view alias) {
  if (!store.search_record(alias_record(alias))) return invalid_input("Alias does not exist");
  return RegistryEdits{{alias_record(alias), std::nullopt}};
}

Result<RegistryEdits> plan_option(std::string_view name, std::string_view text) {
  const auto* const option =
      std::ranges::find_if(kOptions, [name](const Option& one) { return is_registry_word(name, one.name); });
  if (option == kOptions.end()) return invalid_input("Invalid option");
  if (!option->only_word.empty()) {
    if (is_word(text, option->only_word)) return RegistryEdits{{option_record(*option), std::nullopt}};
    return Error{ErrorCode::kUnsupported,
                 std::string("ERR ").append(option->name).append(" can only be ").append(option->only_word)};
  }
  const std::optional<std::int64_t> value = resp::parse_int64(text);
  if (!value || *value < option->min || *value > option->max) {
    return invalid_input("ERR " + std::string(option->name) + " must be an integer from " +
                         std::to_string(option->min) + " to " + std::to_string(option->max));
  }
  if (*value == option->initial) return RegistryEdits{{option_record(*option), std::nullopt}};
  return RegistryEdits{{option_record(*option), std::to_string(*value)}};
}

Result<RegistryEdits> plan_unbounded(const store::Store& store, Arguments command, Hnsw hnsw) {
  const auto is = [command](std::string_view name, std::size_t words) {
    return command.size() >= words && is_registry_word(command[0], name);
  };
  if (is("FT.CREATE", 2)) return plan_create(store, command, hnsw);
  if (is("FT.ALTER", 2)) return plan_alter(store, command, hnsw);
  if (is("FT.DROPINDEX", 2)) return plan_drop(store, command, "DD");
  if (is("FT.DROP", 2)) return plan_drop(store, command, "KEEPDOCS");
  if (is("FT.ALIASADD", 3)) return plan_alias(store, command, false);
  if (is("FT.ALIASUPDATE", 3)) return plan_alias(store, command, true);
  if (is("FT.ALIASDEL", 2)) return plan_alias_deletion(store, command[1]);
  if (is("FT.CONFIG", 4) && is_registry_word(command[1], "SET")) return plan_option(command[2], command[3]);
  return invalid_input("ERR The command does not change search indexes");
}

Result<RegistryEdits> plan_change(const store::Store& store, Arguments command, Hnsw hnsw) {
  Result<RegistryEdits> edits = plan_unbounded(store, command, hnsw);
  if (!edits || !edits->front().second) return edits;
  // A change that writes a record writes only that one.
  const std::string& written = edits->front().first;
  std::size_t bytes = written.size() + edits->front().second->size();
  std::size_t indexes = written.starts_with(kIndexRecord) ? 1 : 0;
  store.for_each_search_record("", [&](std::string_view record, std::string_view value) {
    if (record == written) return;
    bytes += record.size() + value.size();
    if (record.starts_with(kIndexRecord)) ++indexes;
  });
  if (indexes > kIndexesMax) return Error{ErrorCode::kUnsupported, "ERR There can be at most 10000 indexes"};
  if (bytes > kRegistryBytesMax) {
    return Error{ErrorCode::kUnsupported, "ERR Index definitions and aliases are limited to 4 MB in all"};
  }
  return edits;
}

void delete_records(store::Store& store, std::string_view prefix) {
  std::vector<std::string> records;
  store.for_each_search_record(prefix,
                               [&](std::string_view record, std::string_view) { records.emplace_back(record); });
  for (const std::string& record : records) store.set_search_record(record, std::nullopt);
}

using RegistryRecords = std::map<std::string_view, std::string_view>;

bool is_valid_record(const RegistryRecords& records, bool language_options, std::string_view record,
                     std::string_view value) {
  if (record.starts_with(kAliasRecord)) return records.contains(index_record(value));
  if (record.starts_with(kOptionRecord)) return plan_option(record.substr(kOptionRecord.size()), value).ok();
  const Result<Definition> definition = decode_definition(value);
  return definition && index_record(definition->name) == record &&
         (language_options || !definition->has_language_options());
}

}  // namespace

std::optional<std::string> resolve_index(const store::Store& store, std::string_view name_or_alias) {
  if (store.search_record(index_record(name_or_alias))) return std::string(name_or_alias);
  const std::optional<std::string_view> target = store.search_record(alias_record(name_or_alias));
  if (!target) return std::nullopt;
  return std::string(*target);
}

void for_each_index(const store::Store& store, const std::function<void(std::string_view, std::string_view)>& visit) {
  store.for_each_search_record(kIndexRecord, [&](std::string_view record, std::string_view stored) {
    visit(record.substr(kIndexRecord.size()), stored);
  });
}

std::vector<std::string> index_names(const store::Store& store) {
  std::vector<std::string> names;
  for_each_index(store, [&](std::string_view name, std::string_view) { names.emplace_back(name); });
  return names;
}

std::optional<std::string_view> stored_definition(const store::Store& store, std::string_view name) {
  return store.search_record(index_record(name));
}

Result<Definition> decode_definition(std::string_view stored) {
  const std::optional<std::vector<std::string_view>> words = stored_words(stored);
  if (!words) return Error{ErrorCode::kCorrupt, "ERR The stored definition of the index is malformed"};
  Result<Definition> definition = parse_create(*words);
  if (definition) definition->has_graphs = words->front() == kCreateWithGraphsWord;
  return definition;
}

std::string without_graph_mark(std::string_view stored) {
  std::string bytes(stored);
  if (!stored.empty() && stored.substr(1).starts_with(kCreateWithGraphsWord))
    bytes.replace(1, kCreateWord.size(), kCreateWord);
  return bytes;
}

Result<Definition> load_definition(const store::Store& store, std::string_view name) {
  const std::optional<std::string_view> stored = stored_definition(store, name);
  if (!stored) return invalid_input(kUnknownIndexError);
  return decode_definition(*stored);
}

bool drops_documents(Arguments command) {
  const std::string_view option = command.size() > 2 ? command[2] : std::string_view();
  if (is_registry_word(command[0], "FT.DROP")) return !is_registry_word(option, "KEEPDOCS");
  return is_registry_word(command[0], "FT.DROPINDEX") && is_registry_word(option, "DD");
}

Status check_documents_known(const store::Store& store, Arguments command) {
  const std::optional<std::string> name = drops_documents(command) ? resolve_index(store, command[1]) : std::nullopt;
  if (!name) return Done{};
  const Result<Definition> definition = load_definition(store, *name);
  if (!definition || !definition->skip_initial_scan) return Done{};
  return Error{ErrorCode::kUnsupported,
               "ERR The documents of an index with SKIPINITIALSCAN cannot be told from older keys. Drop the index "
               "without its documents, and delete the keys separately"};
}

Status check_change(const store::Store& store, Arguments command) {
  const Result<RegistryEdits> edits = plan_change(store, command, Hnsw::kExact);
  if (!edits) return edits.error();
  return Done{};
}

Status change_registry(store::Store& store, Arguments command, Hnsw hnsw) {
  const Result<RegistryEdits> edits = plan_change(store, command, hnsw);
  if (!edits) return edits.error();
  for (const auto& [record, value] : *edits) store.set_search_record(record, value);
  return Done{};
}

Status check_language_options(const store::Store& store, Arguments command, bool allowed) {
  if (allowed || command.size() < 2) return Done{};
  const std::optional<std::string> name = resolve_index(store, command[1]);
  if (!is_registry_word(command[0], name ? "FT.ALTER" : "FT.CREATE")) return Done{};
  Result<Definition> definition =
      name ? load_definition(store, *name) : parse_create(command, LanguageOptions::kUnsupported);
  if (name && definition) definition = apply_alter(*definition, command, LanguageOptions::kUnsupported);
  if (!definition) return definition.error();
  return Done{};
}

void drop_indexes(store::Store& store) {
  delete_records(store, kAliasRecord);
  delete_records(store, kIndexRecord);
}

std::vector<std::vector<std::string>> registry_commands(const store::Store& store) {
  std::vector<std::vector<std::string>> commands;
  for_each_index(store, [&](std::string_view, std::string_view stored) {
    if (const auto words = stored_words(stored)) commands.emplace_back(words->begin(), words->end())[0] = kCreateWord;
  });
  store.for_each_search_record(kAliasRecord, [&](std::string_view record, std::string_view target) {
    commands.push_back({"FT.ALIASADD", std::string(record.substr(kAliasRecord.size())), std::string(target)});
  });
  return commands;
}

std::string encode_registry(const store::Store& store) {
  store::Encoder to;
  store.for_each_search_record("",
                               [&](std::string_view record, std::string_view value) { to.bytes(record).bytes(value); });
  return to.take();
}

Status replace_registry(store::Store& store, std::string_view bytes, bool language_options) {
  store::Decoder from(bytes);
  RegistryRecords records;
  while (from.more()) {
    const std::string_view record = from.bytes();
    records[record] = from.bytes();
  }
  const auto is_valid = [&](const auto& record) {
    return is_valid_record(records, language_options, record.first, record.second);
  };
  if (!from.done() || !std::ranges::all_of(records, is_valid)) {
    return Error{ErrorCode::kCorrupt, "ERR The registry of search indexes is malformed"};
  }
  delete_records(store, "");
  for (const auto& [record, value] : records) store.set_search_record(record, value);
  return Done{};
}

std::int64_t option_value(const store::Store& store, const Option& option) {
  const std::optional<std::string_view> text = store.search_record(option_record(option));
  return text ? resp::parse_int64(*text).value_or(option.initial) : option.initial;
}

}  // namespace redraft::search
