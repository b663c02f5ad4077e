#include <algorithm>
#include <string>
#include <vector>

#include "resp/number.h"
#include "server/commands/table/cluster.h"
#include "server/replica/local/handlers.h"
#include "server/store/slot.h"

// CLUSTER SLOT-STATS (redis.io/commands/cluster-slot-stats). Like Redis with cluster-slot-stats-enabled no, it reports
// only the number of keys in each slot.

namespace redraft::replica::local {

namespace {

struct SlotKeys {
  std::uint32_t slot;
  std::uint64_t keys;
};

void answer_stats(LocalContext& context, const std::vector<SlotKeys>& stats) {
  context.reply.array(stats.size());
  for (const SlotKeys& one : stats) {
    context.reply.array(2);
    context.reply.integer(one.slot);
    context.reply.map(1);
    context.reply.bulk("key-count");
    context.reply.integer(static_cast<std::int64_t>(one.keys));
  }
}

std::vector<SlotKeys> count_keys(LocalContext& context, std::uint32_t first, std::uint32_t last) {
  std::vector<SlotKeys> stats;
  for (std::uint32_t slot = first; slot <= last; ++slot) {
    stats.push_back({slot, context.actions.count_keys_in_slot(slot)});
  }
  return stats;
}

std::optional<std::uint32_t> slot_number(LocalContext& context, std::size_t i) {
  const std::optional<std::uint64_t> slot = resp::parse_uint64(context.arguments[i]);
  if (slot && *slot < store::kSlotCount) return static_cast<std::uint32_t>(*slot);
  context.reply.error("ERR Invalid or out of range slot");
  return std::nullopt;
}

void answer_range(LocalContext& context) {
  const std::optional<std::uint32_t> first = slot_number(context, 3);
  if (!first) return;
  const std::optional<std::uint32_t> last = slot_number(context, 4);
  if (!last) return;
  if (*first > *last) {
    return context.reply.error("ERR Start slot number " + std::to_string(*first) + " is greater than end slot number " +
                               std::to_string(*last));
  }
  answer_stats(context, count_keys(context, *first, *last));
}

// ORDERBY key-count [LIMIT limit] [ASC | DESC]
void answer_ordered(LocalContext& context) {
  if (!argument_is(context, 3, "key-count")) {
    return context.reply.error("ERR Unrecognized sort metric for ORDERBY.");
  }
  std::uint64_t limit = store::kSlotCount;
  bool ascending = false;
  for (std::size_t i = 4; i < context.arguments.size(); ++i) {
    if (argument_is(context, i, "limit") && i + 1 < context.arguments.size()) {
      limit = resp::parse_uint64(context.arguments[++i]).value_or(0);
      if (limit == 0 || limit > store::kSlotCount) {
        return context.reply.error("ERR Limit has to lie in between 1 and 16384 (maximum number of slots).");
      }
    } else if (argument_is(context, i, "asc") || argument_is(context, i, "desc")) {
      ascending = argument_is(context, i, "asc");
    } else {
      return context.reply.error(kSyntaxError);
    }
  }
  std::vector<SlotKeys> stats = count_keys(context, 0, store::kSlotCount - 1);
  std::ranges::stable_sort(stats, [ascending](const SlotKeys& a, const SlotKeys& b) {
    return ascending ? a.keys < b.keys : a.keys > b.keys;
  });
  stats.resize(limit);
  answer_stats(context, stats);
}

}  // namespace

void cluster_slot_stats(LocalContext& context) {
  if (!view_for(context).cluster_enabled) return context.reply.error(kNoClusterSupport);
  if (context.arguments.size() == 5 && argument_is(context, 2, "slotsrange")) return answer_range(context);
  if (argument_is(context, 2, "orderby")) return answer_ordered(context);
  answer_too_many(context, "CLUSTER");
}

}  // namespace redraft::replica::local
