#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <span>
#include <string_view>

#include "server/commands/table/acl.h"
#include "server/commands/table/arrays.h"
#include "server/commands/table/bitmaps.h"
#include "server/commands/table/bloom.h"
#include "server/commands/table/cluster.h"
#include "server/commands/table/connection.h"
#include "server/commands/table/generic.h"
#include "server/commands/table/geo.h"
#include "server/commands/table/hashes.h"
#include "server/commands/table/hyperloglogs.h"
#include "server/commands/table/json.h"
#include "server/commands/table/lists.h"
#include "server/commands/table/monitoring.h"
#include "server/commands/table/pubsub.h"
#include "server/commands/table/scripting.h"
#include "server/commands/table/search.h"
#include "server/commands/table/sentinel.h"
#include "server/commands/table/server.h"
#include "server/commands/table/sets.h"
#include "server/commands/table/sorted_sets.h"
#include "server/commands/table/streams.h"
#include "server/commands/table/strings.h"
#include "server/commands/table/transactions.h"

namespace redraft::commands {

// The records of all commands. Use them only in constant expressions, because a program without server/replica/local
// cannot link the handlers.
struct Family {
  std::string_view group;  // the command group on redis.io
  std::span<const Record> records;
};
inline constexpr auto kFamilies = std::to_array<Family>({
    {"server", kAclCommands},
    {"array", kArrayCommands},
    {"bitmap", kBitmapCommands},
    {"bf", kBloomCommands},
    {"cluster", kClusterCommands},
    {"connection", kConnectionCommands},
    {"generic", kGenericCommands},
    {"geo", kGeoCommands},
    {"hash", kHashCommands},
    {"hyperloglog", kHyperLogLogCommands},
    {"json", kJsonCommands},
    {"list", kListCommands},
    {"server", kMonitoringCommands},
    {"pubsub", kPubsubCommands},
    {"scripting", kScriptingCommands},
    {"search", kSearchCommands},
    {"sentinel", kSentinelCommands},
    {"server", kServerCommands},
    {"set", kSetCommands},
    {"sorted-set", kSortedSetCommands},
    {"stream", kStreamCommands},
    {"string", kStringCommands},
    {"transactions", kTransactionCommands},
});

consteval std::size_t count_records() {
  std::size_t count = 0;
  for (const Family& family : kFamilies) count += family.records.size();
  return count;
}

// The ids of the table's commands start here. Some ids are unused.
inline constexpr std::size_t kFirstNumber = 100;
constexpr std::size_t index_of(CommandId id) {
  return static_cast<std::size_t>(id) - kFirstNumber;
}
consteval std::size_t count_numbers() {
  std::size_t count = 0;
  for (const Family& family : kFamilies) {
    for (const Record& record : family.records) count = std::max(count, index_of(record.id) + 1);
  }
  return count;
}

}  // namespace redraft::commands
