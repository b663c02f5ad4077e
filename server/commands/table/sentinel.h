#pragma once

#include <string_view>

#include "server/commands/record.h"

// The Sentinel commands that clients use. Each node acts as its own Sentinel.

namespace redraft::replica::local {

void sentinel_ckquorum(LocalContext& context);
void sentinel_get_master_addr_by_name(LocalContext& context);
void sentinel_help(LocalContext& context);
void sentinel_master(LocalContext& context);
void sentinel_masters(LocalContext& context);
void sentinel_myid(LocalContext& context);
void sentinel_replicas(LocalContext& context);
void sentinel_sentinels(LocalContext& context);

}  // namespace redraft::replica::local

namespace redraft::commands {

inline constexpr std::string_view kSentinelNote =
    "Every node answers it from the cluster's own state, and accepts any master name.";

inline constexpr Record kSentinelCommands[] = {
    {.id = CommandId{470},
     .name = "sentinel",
     .arity = -2,
     .flags = kAdmin | kOnlySentinel,
     .handler = kSubcommands,
     .since = "2.8.4",
     .summary = "Groups the subcommands that Sentinel clients use to find the leader.",
     .complexity = "Depends on the subcommand"},
    {.id = CommandId{471},
     .name = "sentinel|ckquorum",
     .arity = 3,
     .flags = kAdmin | kOnlySentinel,
     .handler = replica::local::sentinel_ckquorum,
     .since = "2.8.4",
     .summary = "Checks whether enough nodes are reachable to elect a leader.",
     .complexity = "O(1)",
     .arguments = "master-name:string",
     .differs = kSentinelNote},
    {.id = CommandId{472},
     .name = "sentinel|get-master-addr-by-name",
     .arity = 3,
     .flags = kAdmin | kOnlySentinel,
     .handler = replica::local::sentinel_get_master_addr_by_name,
     .since = "2.8.4",
     .summary = "Returns the host and port of the leader.",
     .complexity = "O(1)",
     .arguments = "master-name:string",
     .differs = kSentinelNote},
    {.id = CommandId{473},
     .name = "sentinel|help",
     .arity = 2,
     .flags = kLoading | kStale | kOnlySentinel,
     .handler = replica::local::sentinel_help,
     .since = "6.2.0",
     .summary = "Lists the subcommands of SENTINEL.",
     .complexity = "O(1)",
     .differs = kSentinelNote},
    {.id = CommandId{474},
     .name = "sentinel|master",
     .arity = 3,
     .flags = kAdmin | kOnlySentinel,
     .handler = replica::local::sentinel_master,
     .since = "2.8.4",
     .summary = "Returns the state of the leader.",
     .complexity = "O(1)",
     .arguments = "master-name:string",
     .differs = kSentinelNote},
    {.id = CommandId{475},
     .name = "sentinel|masters",
     .arity = 2,
     .flags = kAdmin | kOnlySentinel,
     .handler = replica::local::sentinel_masters,
     .since = "2.8.4",
     .summary = "Returns the state of the leader, as a list with one master.",
     .complexity = "O(1)",
     .differs = kSentinelNote},
    {.id = CommandId{476},
     .name = "sentinel|myid",
     .arity = 2,
     .flags = kAdmin | kOnlySentinel,
     .handler = replica::local::sentinel_myid,
     .since = "6.2.0",
     .summary = "Returns this node's ID.",
     .complexity = "O(1)",
     .differs = kSentinelNote},
    {.id = CommandId{477},
     .name = "sentinel|replicas",
     .arity = 3,
     .flags = kAdmin | kOnlySentinel,
     .handler = replica::local::sentinel_replicas,
     .since = "5.0.0",
     .summary = "Returns the state of each follower.",
     .complexity = "O(N), N: nodes",
     .arguments = "master-name:string",
     .differs = kSentinelNote},
    {.id = CommandId{478},
     .name = "sentinel|sentinels",
     .arity = 3,
     .flags = kAdmin | kOnlySentinel,
     .handler = replica::local::sentinel_sentinels,
     .since = "2.8.4",
     .summary = "Returns the other nodes that answer Sentinel commands.",
     .complexity = "O(N), N: nodes",
     .arguments = "master-name:string",
     .differs = kSentinelNote},
    {.id = CommandId{479},
     .name = "sentinel|slaves",
     .arity = 3,
     .flags = kAdmin | kOnlySentinel,
     .handler = replica::local::sentinel_replicas,
     .since = "2.8.0",
     .summary = "Returns the state of each follower, like SENTINEL REPLICAS.",
     .complexity = "O(N), N: nodes",
     .arguments = "master-name:string",
     .deprecated = "5.0.0 `SENTINEL REPLICAS`",
     .differs = kSentinelNote},
};

}  // namespace redraft::commands
