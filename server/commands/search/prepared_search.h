#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/commands/command.h"
#include "server/search/indexes.h"
#include "server/search/request.h"

namespace redraft::commands {

inline constexpr std::string_view kSearchDatabaseError = "ERR Search indexes exist only in database 0";

// Returns true for the commands that scan an index.
[[nodiscard]] constexpr bool scans_index(CommandId id) {
  return id == CommandId::kFtSearch || id == CommandId::kFtAggregate || id == CommandId::kFtTagvals ||
         id == CommandId::kFtInfo;
}

// A command that scans an index, parsed for one definition of that index.
struct PreparedSearch {
  std::string index;  // never an alias
  std::uint64_t definition_id = 0;
  std::shared_ptr<const search::Request> request;
  bool uses_statistics = false;  // the reply depends on scores, and they depend on other documents
};

// Stands in place of statistics, and is shorter than any.
inline constexpr std::string_view kGatherStatistics = "?";

// Returns the command with its alias replaced by `index`, and with the defaults of FT.CONFIG. The result points into
// `index`, `arguments` and `storage`.
[[nodiscard]] std::vector<std::string_view> resolved_search(const store::Store& store, CommandId id,
                                                            const std::string& index, search::Arguments arguments,
                                                            std::vector<std::string>& storage);

// Brings `indexes` up to date, finds the command's index and parses the command. The error is kNotFound if there is no
// such index. `bytes_max` is the limit of transient_memory.h, at which the search is refused while it builds its reply.
// `statistics` is empty, or the encoded search::Statistics of all shards. With kGatherStatistics, the scan produces
// this shard's statistics and does not search.
[[nodiscard]] Result<PreparedSearch> prepare_search(const store::Store& store, search::Indexes& indexes, CommandId id,
                                                    search::Arguments arguments, std::uint64_t bytes_max,
                                                    std::string_view statistics = {});

inline constexpr std::string_view kNestedCursorError = "ERR WITHCURSOR is not allowed inside a transaction or a script";

// Returns the error if redraft is going to refuse this search in a transaction although Redis runs it, or else an empty
// string. The index need not exist yet.
[[nodiscard]] std::string refusal_of_queued_search(const store::Store& store, CommandId id,
                                                   search::Arguments arguments);

// Returns the text of FT.EXPLAIN, which needs only the definition of the index.
[[nodiscard]] Result<std::string> explain_query(const store::Store& store, search::Arguments arguments);

}  // namespace redraft::commands
