#pragma once

#include <cstdint>
#include <optional>

#include "server/commands/context.h"
#include "server/commands/scores.h"
#include "server/store/sorted_set.h"

// A lexicographical range is unspecified in a sorted set whose scores differ. The source of REPLICAOF still replicates
// ZREMRANGEBYLEX and ZRANGESTORE BYLEX as commands, so we must pick the same members as the source, or report an error.

namespace redraft::commands {

// Returns whether the command comes from the source of REPLICAOF and the members of `set` have different scores. `set`
// must not be empty.
[[nodiscard]] bool needs_source_lex_range(const Context& context, const store::SortedSet& set);

struct LexQuery {
  TextRange range;
  bool backwards = false;
  std::int64_t offset = 0;
  std::int64_t limit = -1;  // a negative value means no limit
};

// Returns the ranks of the members that Redis picks for the query. If Redis's choice depends on the random levels of
// its skip list, replies with an error and returns nullopt.
[[nodiscard]] std::optional<Ranks> source_lex_range(Context& context, const store::SortedSet& set,
                                                    const LexQuery& query);

}  // namespace redraft::commands
