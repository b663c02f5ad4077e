#pragma once

#include "server/commands/record.h"

namespace redraft::commands {

void pfadd(Context& context);
void pfcount(Context& context);
void pfdebug(Context& context);
void pfmerge(Context& context);
void pfselftest(Context& context);

inline constexpr Record kHyperLogLogCommands[] = {
    {.id = CommandId{319},
     .name = "pfadd",
     .arity = -2,
     .flags = kWrite | kDenyOom | kFast,
     .categories = kHyperLogLog,
     .keys = "RW insert @1 0:1:0",
     .handler = pfadd,
     .effect = Effect::kHyperLogLog,
     .growth = Growth::kByArguments,
     .since = "2.8.9",
     .summary = "Adds elements to a HyperLogLog, creating it if needed.",
     .complexity = "O(1) for each element",
     .arguments = "key:key@0 element?*:string"},
    {.id = CommandId::kPfcount,
     .name = "pfcount",
     .arity = -2,
     .flags = kReadonly,
     .categories = kHyperLogLog,
     .keys = "RW access @1 -1:1:0 !the count is remembered in the key",
     .handler = pfcount,
     .effect = Effect::kHyperLogLog,
     .since = "2.8.9",
     .summary = "Estimates the number of distinct elements in the union of the given HyperLogLogs.",
     .complexity = "O(1) while the count of a single key is fresh, else O(N), N: keys",
     .arguments = "key*:key@0",
     .differs = "Runs as a write if the cached cardinality is out of date, because it updates that cache. Otherwise "
                "it is a read."},
    {.id = CommandId::kPfdebug,
     .name = "pfdebug",
     .arity = 3,
     .flags = kWrite | kDenyOom | kAdmin,
     .categories = kHyperLogLog,
     .keys = "RW access @2 0:1:0",
     .handler = pfdebug,
     .effect = Effect::kAlways,
     .growth = Growth::kByArguments,
     .since = "2.8.9",
     .summary = "Inspects or converts the internal representation of a HyperLogLog, for debugging.",
     .complexity = "O(1)",
     .arguments = "subcommand:string key:key@0",
     .system = true},
    {.id = CommandId::kPfmerge,
     .name = "pfmerge",
     .arity = -2,
     .flags = kWrite | kDenyOom,
     .categories = kHyperLogLog,
     .keys = "RW access insert @1 0:1:0; RO access @2 -1:1:0",
     .handler = pfmerge,
     .effect = Effect::kValues,
     .growth = Growth::kOpenEnded,
     .since = "2.8.9",
     .summary = "Stores the union of HyperLogLogs in a destination key.",
     .complexity = "O(N), N: HyperLogLogs",
     .arguments = "destkey:key@0 sourcekey?*:key@1"},
    {.id = CommandId{323},
     .name = "pfselftest",
     .arity = 1,
     .flags = kAdmin,
     .categories = kHyperLogLog,
     .handler = pfselftest,
     .since = "2.8.9",
     .summary = "Tests the HyperLogLog representations against each other.",
     .complexity = "O(1)",
     .system = true},
};

}  // namespace redraft::commands
