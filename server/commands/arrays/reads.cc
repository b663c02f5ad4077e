// The commands that read an array by position.
#include <algorithm>
#include <limits>
#include <optional>
#include <vector>

#include "server/commands/arguments.h"
#include "server/commands/arrays/access.h"
#include "server/commands/keyspace.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/table/arrays.h"

namespace redraft::commands {
namespace {

void answer_array_element(Context& context, const store::Array* array, std::uint64_t index) {
  const std::optional<std::string_view> value = array != nullptr ? array->get(index) : std::nullopt;
  value ? context.reply.bulk(*value) : context.reply.null();
}

// Writes one reply for each position of the range: the element, or null.
void answer_array_positions(Context& context, const store::Array* array, ArrayRange range) {
  std::optional<store::Array::Cursor> cursor;
  if (array != nullptr) cursor.emplace(*array, range.from, range.to);
  bool has_element = cursor && cursor->next();
  Breaths breaths(context);
  for (std::uint64_t index = range.from;; index = range.from < range.to ? index + 1 : index - 1) {
    if (cursor && has_element && cursor->index() == index) {
      context.reply.bulk(cursor->value());
      breaths.step(cursor->value().size());
      has_element = cursor->next();
    } else {
      context.reply.null();
      breaths.step();
    }
    if (index == range.to) return;
  }
}

}  // namespace

void arget(Context& context) {
  const store::Array* array = nullptr;
  if (!find_array(context, array)) return;
  const std::optional<std::uint64_t> index = array_index_argument(context, 2);
  if (index) answer_array_element(context, array, *index);
}

void armget(Context& context) {
  const store::Array* array = nullptr;
  if (!find_array(context, array)) return;
  std::vector<std::uint64_t> indexes;
  Breaths breaths(context);
  for (std::size_t i = 2; i < context.argument_count(); ++i) {
    const std::optional<std::uint64_t> index = array_index_argument(context, i);
    if (!index) return;
    indexes.push_back(*index);
    breaths.step();
  }
  ReplyBound bound(context);
  context.reply.array(indexes.size());
  for (const std::uint64_t index : indexes) {
    if (!bound.check()) return bound.refuse();
    const std::size_t before = context.reply.size();
    answer_array_element(context, array, index);
    breaths.step(context.reply.size() - before);
  }
}

void argetrange(Context& context) {
  constexpr std::uint64_t kPositionsMax = 1'000'000;
  const std::optional<ArrayRange> range = array_range_arguments(context, 2);
  const store::Array* array = nullptr;
  if (!range || !find_array(context, array)) return;
  const std::uint64_t count = std::max(range->from, range->to) - std::min(range->from, range->to) + 1;
  if (count > kPositionsMax) return context.reply.error("ERR range exceeds maximum of 1000000 items");
  context.reply.array(count);
  answer_array_positions(context, array, *range);
}

void arscan(Context& context) {
  const std::optional<ArrayRange> range = array_range_arguments(context, 2);
  if (!range) return;
  std::optional<std::uint64_t> limit = std::numeric_limits<std::uint64_t>::max();
  if (context.argument_count() != 4) {
    if (context.argument_count() != 6) return answer_wrong_arity(context);
    if (!option_is(context, 4, "limit")) return answer_syntax_error(context);
    limit = array_limit_argument(context, 5);
  }
  const store::Array* array = nullptr;
  if (!limit || !find_array(context, array)) return;
  if (array == nullptr) return context.reply.array(0);
  const resp::Writer::Deferred start = context.reply.defer();
  std::uint64_t count = 0;
  Breaths breaths(context);
  for (store::Array::Cursor at(*array, range->from, range->to); count < *limit && at.next(); ++count) {
    context.reply.array(2);
    answer_unsigned(context, at.index());
    context.reply.bulk(at.value());
    breaths.step(at.value().size());
  }
  context.reply.end_array(start, count);
}

// Replies with the positions before the cursor, wrapping around from index 0 to the end of the array. They may be
// empty, but there are never more of them than the array has elements.
void arlastitems(Context& context) {
  const std::optional<std::int64_t> wanted = integer_argument(context, 2, "ERR invalid COUNT");
  if (!wanted) return;
  if (*wanted <= 0) return context.reply.array(0);
  if (context.argument_count() > 4) return answer_wrong_arity(context);
  const bool newest_first = context.argument_count() == 4;
  if (newest_first && !option_is(context, 3, "rev")) return answer_syntax_error(context);
  const store::Array* array = nullptr;
  if (!find_array(context, array)) return;
  if (array == nullptr) return context.reply.array(0);

  const std::uint64_t count = std::min<std::uint64_t>(static_cast<std::uint64_t>(*wanted), array->size());
  const std::uint64_t end = array->next_index() == 0 ? array->length() : array->next_index();
  std::vector<ArrayRange> runs;  // oldest first
  if (count > end) runs.push_back({array->length() - (count - end), array->length() - 1});
  runs.push_back({end - std::min(count, end), end - 1});
  if (newest_first) std::reverse(runs.begin(), runs.end());
  context.reply.array(count);
  for (const ArrayRange& run : runs) {
    answer_array_positions(context, array, newest_first ? ArrayRange{run.to, run.from} : run);
  }
}

void arlen(Context& context) {
  const store::Array* array = nullptr;
  if (find_array(context, array)) answer_unsigned(context, array != nullptr ? array->length() : 0);
}

void arcount(Context& context) {
  const store::Array* array = nullptr;
  if (find_array(context, array)) answer_unsigned(context, array != nullptr ? array->size() : 0);
}

void arnext(Context& context) {
  const store::Array* array = nullptr;
  if (!find_array(context, array)) return;
  const std::uint64_t next = array != nullptr ? array->next_index() : 0;
  next > store::Array::kIndexMax ? context.reply.null() : answer_unsigned(context, next);
}

}  // namespace redraft::commands
