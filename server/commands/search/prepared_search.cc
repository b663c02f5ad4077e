#include "server/commands/search/prepared_search.h"

#include <optional>
#include <utility>

#include "server/commands/memory/transient_memory.h"
#include "server/search/options.h"
#include "server/search/registry.h"
#include "server/search/scan/explain.h"
#include "server/search/scan/search_request.h"
#include "server/search/scan/statistics.h"

namespace redraft::commands {
namespace {

bool has_search_query(CommandId id) {
  return id != CommandId::kFtTagvals && id != CommandId::kFtInfo;
}

Result<std::unique_ptr<search::Request>> parse_scan(CommandId id, const search::Definition& definition,
                                                    search::Arguments arguments) {
  if (id == CommandId::kFtSearch) return search::parse_search(definition, arguments);
  if (id == CommandId::kFtAggregate) return search::parse_aggregate(definition, arguments);
  if (id == CommandId::kFtTagvals) return search::parse_tag_values(definition, arguments);
  return search::parse_info(definition, arguments);
}

Error missing_index_error(CommandId id, std::string_view name) {
  constexpr std::size_t kNameShown = 1024;
  return {ErrorCode::kNotFound, has_search_query(id) ? std::string(name.substr(0, kNameShown)) + ": no such index"
                                                     : std::string(search::kUnknownIndexError)};
}

}  // namespace

std::vector<std::string_view> resolved_search(const store::Store& store, CommandId id, const std::string& index,
                                              search::Arguments arguments, std::vector<std::string>& storage) {
  std::vector<std::string_view> words(arguments.begin(), arguments.end());
  words[1] = index;
  if (!has_search_query(id)) return words;
  storage.clear();
  const auto add_default = [&](const search::Option& option, std::string_view word) {
    const std::int64_t value = search::option_value(store, option);
    if (value != option.initial) storage.insert(storage.end(), {std::string(word), std::to_string(value)});
  };
  add_default(search::kDefaultDialect, "DIALECT");
  add_default(search::kDefaultTimeout, "TIMEOUT");
  // The defaults come directly after the query, so that the client's own options override them.
  words.insert(words.begin() + 3, storage.begin(), storage.end());
  return words;
}

Result<PreparedSearch> prepare_search(const store::Store& store, search::Indexes& indexes, CommandId id,
                                      search::Arguments arguments, std::uint64_t bytes_max,
                                      std::string_view statistics) {
  std::optional<std::string> name = search::resolve_index(store, arguments[1]);
  if (!name) return missing_index_error(id, arguments[1]);
  indexes.catch_up();
  const Result<search::Indexes::View> view = indexes.find(*name);
  if (!view) return view.error();
  std::vector<std::string> storage;
  Result<std::unique_ptr<search::Request>> request =
      parse_scan(id, view->index->definition(), resolved_search(store, id, *name, arguments, storage));
  if (!request) return request.error();
  (*request)->limit_memory({bytes_max, kOverTransientMax});
  std::unique_ptr<search::Request> parsed = *std::move(request);
  search::Query* const query = parsed->scored_query();
  if (statistics == kGatherStatistics) {
    return PreparedSearch{*std::move(name), view->definition_id, search::request_statistics(std::move(parsed))};
  }
  if (query != nullptr && !statistics.empty()) {
    auto decoded = std::make_shared<search::Statistics>();
    if (!decoded->add(statistics)) return search::malformed_partial_result();
    query->statistics = std::move(decoded);
  }
  return PreparedSearch{*std::move(name), view->definition_id, std::move(parsed),
                        query != nullptr && query->uses_statistics()};
}

std::string refusal_of_queued_search(const store::Store& store, CommandId id, search::Arguments arguments) {
  const std::string name = search::resolve_index(store, arguments[1]).value_or(std::string(arguments[1]));
  Result<search::Definition> definition = search::load_definition(store, name);
  if (!definition) definition = search::Definition{};
  std::vector<std::string> storage;
  const auto request = parse_scan(id, *definition, resolved_search(store, id, name, arguments, storage));
  if (request) return std::string((*request)->cursor().rows != 0 ? kNestedCursorError : "");
  return request.error().code == ErrorCode::kUnsupported ? request.error().message : std::string();
}

Result<std::string> explain_query(const store::Store& store, search::Arguments arguments) {
  const std::optional<std::string> name = search::resolve_index(store, arguments[1]);
  if (!name) return missing_index_error(CommandId::kFtExplain, arguments[1]);
  const Result<search::Definition> definition = search::load_definition(store, *name);
  if (!definition) return definition.error();
  std::vector<std::string> storage;
  return search::explain_search(*definition, resolved_search(store, CommandId::kFtExplain, *name, arguments, storage));
}

}  // namespace redraft::commands
