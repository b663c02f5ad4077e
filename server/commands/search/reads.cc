// The FT.* commands that read. A client's own search does not come here, because the node runs it in slices
// (server/replica/clients/search/searches.h). These handlers serve transactions and scripts.

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/commands/context.h"
#include "server/commands/glob.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/refusal.h"
#include "server/commands/search/prepared_search.h"
#include "server/commands/table/search.h"
#include "server/search/options.h"
#include "server/search/registry.h"
#include "server/store/store.h"

namespace redraft::commands {
namespace {

constexpr std::size_t kSearchStepsPerBreath = 20'000;

// Calls `advance` until it is done, or replies with its error and returns false.
template <class Advance>
bool run_search_phase(Context& context, Advance advance) {
  while (true) {
    const Result<search::Progress> progress = advance();
    if (!progress) context.reply.error(progress.error().message);
    if (!progress || *progress == search::Progress::kDone) return progress.ok();
    context.breather.breathe();
  }
}

// Returns the reason why a search cannot run inside this transaction or script, or an empty string.
std::string_view nested_search_error(Context& context) {
  if (context.db != 0) return kSearchDatabaseError;
  if (context.store.shards().several && scans_index(context.command->id)) {
    return "ERR A search cannot run inside a transaction or a script in a cluster with several shards";
  }
  // Results depend on each node's libraries and memory, so they must not decide what a script writes.
  if (context.from_script && context.applying) {
    return "ERR A search cannot run in a script that is replicated. Use EVAL_RO or FCALL_RO, outside of a transaction "
           "that writes";
  }
  return {};
}

// Returns false after an error reply. Only the client's node runs the search of a logged transaction, so no later error
// may be a refusal. A client sees the last error here if it repeats the transaction with CLIENT ONCE at another node.
bool may_search(Context& context) {
  if (const std::string_view error = nested_search_error(context); !error.empty()) {
    refuse_command(context, error);
    return false;
  }
  if (context.surroundings.indexes() == nullptr) context.reply.error("ERR The reply of this search is not kept");
  return context.surroundings.indexes() != nullptr;
}

}  // namespace

void ft_scan(Context& context) {
  if (!may_search(context)) return;
  search::Indexes& indexes = *context.surroundings.indexes();
  const Result<PreparedSearch> prepared = prepare_search(context.store, indexes, context.command->id, context.arguments,
                                                         std::min(transient_max(context), context.memory_left));
  if (!prepared) return context.reply.error(prepared.error().message);
  if (prepared->request->cursor().rows != 0) return context.reply.error(kNestedCursorError);
  indexes.complete(prepared->index);
  const Result<search::Indexes::View> view = indexes.find(prepared->index);
  if (!view) return context.reply.error(view.error().message);
  search::Index& index = *view->index;
  // The reply of a logged transaction is stored for retries, and can reach other nodes in a snapshot.
  std::optional<search::ExactQueries> exact;
  if (context.applying) exact.emplace(index);
  const std::unique_ptr<search::Scan> scan = prepared->request->begin_sole_scan();
  if (!run_search_phase(context, [&] { return scan->advance(index, context.store, kSearchStepsPerBreath); })) return;
  std::vector<std::string> results;
  results.push_back(scan->take_result());
  if (!WorkingMemory(context).add(results.front().size())) return;
  const std::unique_ptr<search::Merge> merge = prepared->request->begin_merge(std::move(results));
  if (!run_search_phase(context, [&] { return merge->advance(kSearchStepsPerBreath); })) return;
  merge->write(context.reply, ~std::size_t{0});
}

void ft_explain(Context& context) {
  if (!may_search(context)) return;
  const Result<std::string> text = explain_query(context.store, context.arguments);
  if (!text) return context.reply.error(text.error().message);
  if (context.command->id == CommandId::kFtExplain) return context.reply.bulk(*text);
  // The text ends with a line break, so the last element is empty, as in Redis.
  context.reply.array(static_cast<std::size_t>(std::ranges::count(*text, '\n')) + 1);
  for (std::size_t begin = 0; begin <= text->size();) {
    const std::size_t end = std::min(text->find('\n', begin), text->size());
    context.reply.bulk(std::string_view(*text).substr(begin, end - begin));
    begin = end + 1;
  }
}

void ft_cursor(Context& context) {
  refuse_command(context, "ERR A cursor can be used only by a client, outside of transactions and scripts");
}

void ft_list(Context& context) {
  const std::vector<std::string> names =
      context.db == 0 ? search::index_names(context.store) : std::vector<std::string>();
  context.reply.set(names.size());
  for (const std::string& name : names) context.reply.bulk(name);
}

void ft_config_get(Context& context) {
  store::Steps steps(context.breather);
  const resp::Writer::Deferred start = context.reply.defer();
  std::size_t count = 0;
  for (const search::Option& option : search::kOptions) {
    if (!glob_matches(context.argument(2), option.name, steps, true)) continue;
    if (!context.reply.resp3()) context.reply.array(2);
    context.reply.bulk(option.name);
    const std::int64_t value = search::option_value(context.store, option);
    const std::string_view word =
        value < 0 && context.has(Feature::kUnlimitedSearchOption) ? "unlimited" : option.only_word;
    word.empty() ? context.reply.bulk_integer(value) : context.reply.bulk(word);
    ++count;
  }
  context.reply.resp3() ? context.reply.end_map(start, count) : context.reply.end_array(start, count);
}

}  // namespace redraft::commands
