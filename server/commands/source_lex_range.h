#pragma once

#include <cstdint>
#include <optional>

#include "server/commands/context.h"
#include "server/commands/scores.h"
#include "server/store/sorted_set.h"

// A lexicographical range is unspecified in a sorted set whose scores differ. A source Redis replicates ZREMRANGEBYLEX
// and ZRANGESTORE BYLEX as commands all the same, so we must pick the members that it picked, or say that we cannot.

namespace redraft::commands {

// Whether the command comes from a source and the scores of `set`, which is not empty, differ.
[[nodiscard]] bool needs_source_lex_range(const Context& context, const store::SortedSet& set);

struct LexQuery {
  TextRange range;
  bool backwards = false;
  std::int64_t offset = 0;
  std::int64_t limit = -1;  // negative: none
};

// Returns the ranks that Redis picks. Answers an error and returns nothing if they depend on the random levels of
// Redis's skip list.
[[nodiscard]] std::optional<Ranks> source_lex_range(Context& context, const store::SortedSet& set,
                                                    const LexQuery& query);

}  // namespace redraft::commands
