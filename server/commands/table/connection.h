#pragma once

#include "server/commands/record.h"

// Clients and their connections.

namespace redraft::replica::local {

void auth(LocalContext& context);
void client_caching(LocalContext& context);
void client_capa(LocalContext& context);
void client_getname(LocalContext& context);
void client_getredir(LocalContext& context);
void client_help(LocalContext& context);
void client_id(LocalContext& context);
void client_import_source(LocalContext& context);
void client_info(LocalContext& context);
void client_kill(LocalContext& context);
void client_lastindex(LocalContext& context);
void client_list(LocalContext& context);
void client_maint_notifications(LocalContext& context);
void client_no_evict(LocalContext& context);
void client_no_touch(LocalContext& context);
void client_pause(LocalContext& context);
void client_proxied(LocalContext& context);
void client_reply(LocalContext& context);
void client_setinfo(LocalContext& context);
void client_setname(LocalContext& context);
void client_tracking(LocalContext& context);
void client_trackinginfo(LocalContext& context);
void client_unblock(LocalContext& context);
void client_unpause(LocalContext& context);
void echo(LocalContext& context);
void hello(LocalContext& context);
void ping(LocalContext& context);
void quit(LocalContext& context);
void reset(LocalContext& context);
void select(LocalContext& context);

}  // namespace redraft::replica::local

namespace redraft::commands {

inline constexpr Record kConnectionCommands[] = {
    {.id = CommandId::kAuth,
     .name = "auth",
     .arity = -2,
     .flags = kNoScript | kLoading | kStale | kFast | kNoAuth | kAllowBusy,
     .categories = kConnection,
     .handler = replica::local::auth,
     .since = "1.0.0",
     .summary = "Authenticates this connection with a password and an optional user name.",
     .complexity = "O(N), N: passwords of the user",
     .arguments = "username?:string>6.0.0 password:string",
     .history = "6.0.0 Takes a user name."},
    {.id = CommandId::kClient,
     .name = "client",
     .arity = -2,
     .handler = kSubcommands,
     .since = "2.4.0",
     .summary = "Groups the subcommands that inspect and manage client connections.",
     .complexity = "Depends on the subcommand"},
    {.id = CommandId::kClientCaching,
     .name = "client|caching",
     .arity = 3,
     .flags = kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_caching,
     .since = "6.0.0",
     .summary = "Turns key tracking on or off for this connection's next command.",
     .complexity = "O(1)",
     .arguments = "mode:oneof{yes:pure-token=YES no:pure-token=NO}"},
    {.id = CommandId::kClientCapa,
     .name = "client|capa",
     .arity = -3,
     .flags = kNoScript | kLoading | kStale | kAllowBusy,
     .categories = kConnection,
     .handler = replica::local::client_capa,
     .since = "8.0.0",
     .summary = "Declares what the client on this connection can handle.",
     .complexity = "O(1)",
     .arguments = "capability*:string",
     .differs = "From Valkey. After `CLIENT CAPA REDIRECT`, a follower without cluster mode answers `-REDIRECT "
                "host:port` instead of `-READONLY`.",
     .level = kThirdLevel},
    {.id = CommandId{134},
     .name = "client|getname",
     .arity = 2,
     .flags = kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_getname,
     .since = "2.6.9",
     .summary = "Returns the name that was given to this connection.",
     .complexity = "O(1)"},
    {.id = CommandId{135},
     .name = "client|getredir",
     .arity = 2,
     .flags = kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_getredir,
     .since = "6.0.0",
     .summary = "Returns the ID of the client that receives this connection's invalidation messages.",
     .complexity = "O(1)"},
    {.id = CommandId{136},
     .name = "client|help",
     .arity = 2,
     .flags = kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_help,
     .since = "5.0.0",
     .summary = "Lists the subcommands of CLIENT.",
     .complexity = "O(1)"},
    {.id = CommandId::kClientId,
     .name = "client|id",
     .arity = 2,
     .flags = kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_id,
     .since = "5.0.0",
     .summary = "Returns this connection's client ID.",
     .complexity = "O(1)"},
    {.id = CommandId::kClientImportSource,
     .name = "client|import-source",
     .arity = 3,
     .flags = kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_import_source,
     .since = "8.1.0",
     .summary = "Sets whether this connection reads expired keys while import-mode is enabled.",
     .complexity = "O(1)",
     .arguments = "enabled:oneof{on:pure-token=ON off:pure-token=OFF}",
     .differs =
         "From Valkey. It affects only reads, because in import mode the writes of all clients see expired keys.",
     .level = kThirdLevel},
    {.id = CommandId::kClientInfo,
     .name = "client|info",
     .arity = 2,
     .flags = kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_info,
     .since = "6.2.0",
     .summary = "Returns the properties and statistics of this connection in one line.",
     .complexity = "O(1)",
     .tips = "nondeterministic_output"},
    {.id = CommandId::kClientKill,
     .name = "client|kill",
     .arity = -3,
     .flags = kAdmin | kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_kill,
     .reach = Reach::kEveryLeader,
     .traits = kSeesOtherClients,
     .since = "2.4.0",
     .summary = "Closes the client connections that match the given filters.",
     .complexity = "O(N), N: connections",
     .arguments = "filter:oneof{old-format:string<2.8.12|ip:port new-format*:oneof{client-id?*:integer=ID>2.8.12 "
                  "client-type?:oneof=TYPE>2.8.12{normal:pure-token=NORMAL master:pure-token=MASTER>3.2.0 "
                  "primary:pure-token=PRIMARY>8.1.0 slave:pure-token=SLAVE replica:pure-token=REPLICA>5.0.0 "
                  "pubsub:pure-token=PUBSUB} username?:string=USER addr?:string=ADDR|ip:port "
                  "laddr?:string=LADDR>6.2.0|ip:port skipme?:oneof=SKIPME{yes:pure-token=YES no:pure-token=NO} "
                  "maxage?:integer=MAXAGE>7.4.0 idle?:integer=IDLE>8.1.0 name?:string=NAME>9.0.0 "
                  "flags?:string=FLAGS>9.0.0 lib-name?:string=LIB-NAME>9.0.0 lib-ver?:string=LIB-VER>9.0.0 "
                  "db?:integer=DB>9.0.0 capa?:string=CAPA>9.0.0 ip?:string=IP>9.0.0 "
                  "not-client-type?:oneof=NOT-TYPE>9.0.0{normal:pure-token=NORMAL master:pure-token=MASTER "
                  "primary:pure-token=PRIMARY>8.1.0 slave:pure-token=SLAVE replica:pure-token=REPLICA "
                  "pubsub:pure-token=PUBSUB} not-client-id?*:integer=NOT-ID>9.0.0 "
                  "not-username?:string=NOT-USER>9.0.0 not-addr?:string=NOT-ADDR>9.0.0|ip:port "
                  "not-laddr?:string=NOT-LADDR>9.0.0|ip:port not-name?:string=NOT-NAME>9.0.0 "
                  "not-flags?:string=NOT-FLAGS>9.0.0 not-lib-name?:string=NOT-LIB-NAME>9.0.0 "
                  "not-lib-ver?:string=NOT-LIB-VER>9.0.0 not-db?:integer=NOT-DB>9.0.0 "
                  "not-capa?:string=NOT-CAPA>9.0.0 not-ip?:string=NOT-IP>9.0.0}}",
     .history = "2.8.12 Filters instead of an address alone.\n2.8.12 `ID`.\n3.2.0 `TYPE master`.\n5.0.0 `TYPE "
                "replica`, the new word for `slave`.\n6.2.0 `LADDR`.",
     .differs =
         "Does not cancel a write that has already been proposed. Also closes, on all nodes, the matching clients "
         "that could not log in again. It then waits for a leader, and may get `-INDOUBT`."},
    {.id = CommandId{541},
     .name = "client|lastindex",
     .arity = 2,
     .flags = kNoScript | kStale | kFast | kNoMulti,
     .categories = kConnection,
     .handler = replica::local::client_lastindex,
     .reach = Reach::kLastWrite,
     .since = "7.2.0",
     .summary = "Returns the Raft log index of this connection's last write, for use as a fencing token.",
     .complexity = "O(1)",
     .differs = "Specific to redraft. Returns the log index of the connection's last write, for use as a [fencing "
                "token](../develop/locks.md)."},
    {.id = CommandId::kClientList,
     .name = "client|list",
     .arity = -2,
     .flags = kAdmin | kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_list,
     .reach = Reach::kEveryLeader,
     .traits = kSeesOtherClients,
     .since = "2.4.0",
     .summary = "Returns the properties and statistics of this node's client connections, one per line.",
     .complexity = "O(N), N: connections",
     .tips = "nondeterministic_output",
     .arguments = "client-type?:oneof=TYPE>5.0.0{normal:pure-token=NORMAL master:pure-token=MASTER "
                  "replica:pure-token=REPLICA pubsub:pure-token=PUBSUB} client-id?*:integer=ID>6.2.0 "
                  "username?:string=USER>8.1.0 addr?:string=ADDR>8.1.0|ip:port laddr?:string=LADDR>8.1.0|ip:port "
                  "skipme?:oneof=SKIPME>8.1.0{yes:pure-token=YES no:pure-token=NO} maxage?:integer=MAXAGE>8.1.0 "
                  "idle?:integer=IDLE>8.1.0 name?:string=NAME>9.0.0 flags?:string=FLAGS>9.0.0 "
                  "lib-name?:string=LIB-NAME>9.0.0 lib-ver?:string=LIB-VER>9.0.0 db?:integer=DB>9.0.0 "
                  "capa?:string=CAPA>9.0.0 ip?:string=IP>9.0.0 "
                  "not-client-type?:oneof=NOT-TYPE>9.0.0{normal:pure-token=NORMAL master:pure-token=MASTER "
                  "primary:pure-token=PRIMARY>8.1.0 slave:pure-token=SLAVE replica:pure-token=REPLICA "
                  "pubsub:pure-token=PUBSUB} not-client-id?*:integer=NOT-ID>9.0.0 "
                  "not-username?:string=NOT-USER>9.0.0 not-addr?:string=NOT-ADDR>9.0.0|ip:port "
                  "not-laddr?:string=NOT-LADDR>9.0.0|ip:port not-name?:string=NOT-NAME>9.0.0 "
                  "not-flags?:string=NOT-FLAGS>9.0.0 not-lib-name?:string=NOT-LIB-NAME>9.0.0 "
                  "not-lib-ver?:string=NOT-LIB-VER>9.0.0 not-db?:integer=NOT-DB>9.0.0 "
                  "not-capa?:string=NOT-CAPA>9.0.0 not-ip?:string=NOT-IP>9.0.0",
     .history = "2.8.12 The field `id`.\n5.0.0 `TYPE`.\n6.0.0 The field `user`.\n6.2.0 `ID` and the fields `argv-mem`, "
                "`tot-mem`, `laddr` and `redir`.\n7.0.0 The fields `resp`, `multi-mem`, `rbs` and `rbp`.\n7.0.3 The "
                "field `ssub`."},
    {.id = CommandId{489},
     .name = "client|maint_notifications",
     .arity = -3,
     .flags = kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_maint_notifications,
     .since = "8.0.2",
     .summary = "Sets whether this connection is notified when the node transfers leadership or shuts down.",
     .complexity = "O(1)",
     .arguments = "enabled:oneof{on:pure-token=ON off:pure-token=OFF} endpoint-type?:string=MOVING-ENDPOINT-TYPE",
     .differs = "Enables [maintenance notifications](../develop/connect.md#maintenance-notifications), as in Redis "
                "Software and Redis Cloud. It needs RESP3.",
     .level = kSecondLevel},
    {.id = CommandId::kClientNoEvict,
     .name = "client|no-evict",
     .arity = 3,
     .flags = kAdmin | kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_no_evict,
     .since = "7.0.0",
     .summary = "Sets whether this connection is exempt from client eviction.",
     .complexity = "O(1)",
     .arguments = "enabled:oneof{on:pure-token=ON off:pure-token=OFF}"},
    {.id = CommandId::kClientNoTouch,
     .name = "client|no-touch",
     .arity = 3,
     .flags = kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_no_touch,
     .since = "7.2.0",
     .summary = "Sets whether this connection's commands leave the LRU and LFU statistics of keys unchanged.",
     .complexity = "O(1)",
     .arguments = "enabled:oneof{on:pure-token=ON off:pure-token=OFF}"},
    {.id = CommandId::kClientOnce,
     .name = "client|once",
     .arity = 3,
     .flags = kNoScript | kStale | kFast | kAllowBusy,
     .categories = kConnection,
     .handler = in_session(Where::kLeader),
     .since = "7.2.0",
     .summary = "Gives the next command an idempotency key, so that a retry does not run it again.",
     .complexity = "O(1)",
     .arguments = "id:string",
     .differs = "Specific to redraft. Gives the next command an [idempotency key](../develop/retries.md).",
     .level = kSecondLevel},
    {.id = CommandId{143},
     .name = "client|pause",
     .arity = -3,
     .flags = kAdmin | kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_pause,
     .reach = Reach::kEveryLeader,
     .since = "3.0.0",
     .summary = "Pauses all commands, or only the writes, of this node's clients for a given time.",
     .complexity = "O(1)",
     .arguments = "timeout:integer mode?:oneof>6.2.0{write:pure-token=WRITE all:pure-token=ALL}",
     .history = "6.2.0 `WRITE` and `ALL`.",
     .differs = "Pauses this node's clients and their writes, but not its heartbeats. The pause ends when the node "
                "loses leadership."},
    {.id = CommandId::kClientProxied,
     .name = "client|proxied",
     .arity = -3,
     .flags = kNoScript | kLoading | kStale | kNoAuth | kNoMulti | kAllowBusy,
     .categories = kConnection,
     .handler = replica::local::client_proxied,
     .since = "7.2.0",
     .summary = "Sets up an internal connection that the proxy port opens on behalf of a client.",
     .complexity = "O(1)",
     .arguments = "origin:oneof{local:pure-token=LOCAL remote:pure-token=REMOTE}",
     .differs = "Specific to redraft. The proxy port uses it internally."},
    {.id = CommandId::kClientReply,
     .name = "client|reply",
     .arity = 3,
     .flags = kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_reply,
     .since = "3.2.0",
     .summary = "Turns replies to this connection on or off, or skips the next reply.",
     .complexity = "O(1)",
     .arguments = "action:oneof{on:pure-token=ON off:pure-token=OFF skip:pure-token=SKIP}"},
    {.id = CommandId::kClientSetinfo,
     .name = "client|setinfo",
     .arity = 4,
     .flags = kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_setinfo,
     .since = "7.2.0",
     .summary = "Records the name or version of the client library that uses this connection.",
     .complexity = "O(1)",
     .tips = "request_policy:all_nodes response_policy:all_succeeded",
     .arguments = "attr:oneof{libname:string=LIB-NAME libver:string=LIB-VER}"},
    {.id = CommandId::kClientSetname,
     .name = "client|setname",
     .arity = 3,
     .flags = kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_setname,
     .since = "2.6.9",
     .summary = "Assigns a name to this connection.",
     .complexity = "O(1)",
     .tips = "request_policy:all_nodes response_policy:all_succeeded",
     .arguments = "connection-name:string"},
    {.id = CommandId::kClientTracking,
     .name = "client|tracking",
     .arity = -3,
     .flags = kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_tracking,
     .since = "6.0.0",
     .summary = "Turns invalidation messages for client-side caching on or off for this connection.",
     .complexity = "O(1); more with prefixes",
     .arguments = "status:oneof{on:pure-token=ON off:pure-token=OFF} client-id?:integer=REDIRECT "
                  "prefix?*+:string=PREFIX bcast?:pure-token=BCAST optin?:pure-token=OPTIN optout?:pure-token=OPTOUT "
                  "noloop?:pure-token=NOLOOP"},
    {.id = CommandId{148},
     .name = "client|trackinginfo",
     .arity = 2,
     .flags = kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_trackinginfo,
     .since = "6.2.0",
     .summary = "Returns this connection's key tracking settings.",
     .complexity = "O(1)"},
    {.id = CommandId::kClientUnblock,
     .name = "client|unblock",
     .arity = -3,
     .flags = kAdmin | kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_unblock,
     .reach = Reach::kEveryLeader,
     .traits = kSeesOtherClients,
     .since = "5.0.0",
     .summary = "Unblocks a client that is waiting in a blocking command.",
     .complexity = "O(log N), N: connections",
     .arguments = "client-id:integer unblock-type?:oneof{timeout:pure-token=TIMEOUT error:pure-token=ERROR}",
     .differs = "Goes through the Raft log. If it races with a timeout or a push, the earliest log entry wins."},
    {.id = CommandId::kClientUnpause,
     .name = "client|unpause",
     .arity = 2,
     .flags = kAdmin | kNoScript | kLoading | kStale,
     .categories = kConnection,
     .handler = replica::local::client_unpause,
     .reach = Reach::kEveryLeader,
     .since = "6.2.0",
     .summary = "Ends a pause that CLIENT PAUSE started.",
     .complexity = "O(N), N: paused clients"},
    {.id = CommandId::kEcho,
     .name = "echo",
     .arity = 2,
     .flags = kLoading | kStale | kFast,
     .categories = kConnection,
     .handler = replica::local::echo,
     .reach = Reach::kAnyShard,
     .since = "1.0.0",
     .summary = "Returns its argument unchanged.",
     .complexity = "O(1)",
     .arguments = "message:string"},
    {.id = CommandId::kHello,
     .name = "hello",
     .arity = -1,
     .flags = kNoScript | kLoading | kStale | kFast | kNoAuth | kAllowBusy,
     .categories = kConnection,
     .handler = replica::local::hello,
     .since = "6.0.0",
     .summary = "Selects the protocol version, optionally authenticates, and returns details of the server.",
     .complexity = "O(1)",
     .arguments = "arguments?:block{protover:integer auth?:block=AUTH{username:string password:string} "
                  "clientname?:string=SETNAME}",
     .history = "6.2.0 Without arguments: tells about the connection."},
    {.id = CommandId::kPing,
     .name = "ping",
     .arity = -1,
     .flags = kFast,
     .categories = kConnection,
     .handler = replica::local::ping,
     .reach = Reach::kAnyShard,
     .since = "1.0.0",
     .summary = "Returns PONG, or the message if one is given.",
     .complexity = "O(1)",
     .tips = "request_policy:all_shards response_policy:all_succeeded",
     .arguments = "message?:string"},
    {.id = CommandId::kQuit,
     .name = "quit",
     .arity = -1,
     .flags = kNoScript | kLoading | kStale | kFast | kNoAuth | kAllowBusy,
     .categories = kConnection,
     .handler = replica::local::quit,
     .since = "1.0.0",
     .summary = "Closes this connection after sending the pending replies.",
     .complexity = "O(1)",
     .deprecated = "7.2.0 just closing the connection"},
    {.id = CommandId::kReset,
     .name = "reset",
     .arity = 1,
     .flags = kNoScript | kLoading | kStale | kFast | kNoAuth | kAllowBusy,
     .categories = kConnection,
     .handler = replica::local::reset,
     .since = "6.2.0",
     .summary = "Restores this connection to the state of a new connection.",
     .complexity = "O(1)"},
    {.id = CommandId::kSelect,
     .name = "select",
     .arity = 2,
     .flags = kLoading | kStale | kFast,
     .categories = kConnection,
     .handler = replica::local::select,
     .since = "1.0.0",
     .summary = "Switches this connection to another database.",
     .complexity = "O(1)",
     .arguments = "index:integer"},
};

}  // namespace redraft::commands
