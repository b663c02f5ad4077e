#pragma once

#include <cstddef>
#include <cstdint>

namespace redraft::commands {

// What stands in a log entry for a command. Numbers are never changed or reused, since logs and snapshots outlive
// releases. 1 to 99 are entries that no client sends. A command's number is in its record (record.h); here are those
// that other code names.
enum class CommandId : std::uint16_t {
  kNone = 0,
  kUnblockWaiter =
      1,              // a waiter's time-out, CLIENT UNBLOCK, CLIENT KILL or dropped socket; the first in log order wins
  kSetSetting = 2,    // a cluster-wide CONFIG SET: name, value
  kTransaction = 3,   // EXEC: what WATCH saw, then the queued commands
  kFragment = 4,      // one piece of a command that is larger than an entry
  kEvict = 8,         // deletions that the leader chose for want of memory
  kChangeUsers = 5,   // ACL SETUSER, DELUSER or LOAD: node, what, names and rules
  kDropMigrated = 9,  // keys that MIGRATE has brought to another server
  kAudit = 10,        // what a part of the state holds is to be compared
  kAuditResult = 11,  // what the nodes said of it, and so who is right
  kPopulate = 12,     // a slice of DEBUG POPULATE
  kSkip = 13,         // the decision to skip an earlier command, which crashes nodes
  kPoison = 14,       // DEBUG POISON

  kGrantMemory = 16,  // how much memory open-ended writes may take (memory_budget.h)

  kShardMap = 20,     // a change to what this shard knows of the cluster, or to its own membership
  kCatalog = 21,      // a change to the users and settings that all shards share
  kShardStep = 22,    // a step of the two-phase commit between shards (state/shards/shard_steps.h)
  kShardCommit = 23,  // the decision for a client's cross-shard command, with that command
  kMoveJobs = 24,     // starts or cancels jobs that move slots

  kSearchChange = 25,  // an FT.* write that a follower has forwarded (state/search_changes.h)
  kProxySession = 26,  // adds replies to a proxy's session, or ends it (state/session_marks.h)
  kScriptInputs = 27,  // what later scripts learn from outside the keyspace (script_inputs.h)

  kShardMessages = 28,  // messages on their way to the home shard (state/shards/message_outbox.h)

  kAcl = 100,
  kAclDeluser = 102,
  kAclLoad = 108,
  kAclSetuser = 111,
  kAuth = 116,
  kBitfield = 120,
  kClient = 132,
  kClientCaching = 133,
  kClientId = 137,
  kClientInfo = 138,
  kClientKill = 139,
  kClientList = 140,
  kClientNoEvict = 141,
  kClientNoTouch = 142,
  kClientReply = 144,
  kClientSetinfo = 145,
  kClientSetname = 146,
  kClientTracking = 147,
  kClientUnblock = 149,
  kClientUnpause = 150,
  kClusterAddslots = 152,
  kClusterAddslotsrange = 153,
  kClusterForget = 161,
  kClusterKeyslot = 165,
  kClusterReplicate = 172,
  kClusterReset = 173,
  kClusterSetConfigEpoch = 175,
  kCommand = 180,
  kCommandCount = 181,
  kCommandDocs = 182,
  kCommandGetkeys = 183,
  kCommandGetkeysandflags = 184,
  kCommandHelp = 185,
  kCommandInfo = 186,
  kCommandList = 187,
  kConfigGet = 189,
  kConfigSet = 193,
  kCopy = 194,
  kDbsize = 195,
  kDebug = 196,
  kDel = 199,
  kDiscard = 200,
  kEcho = 202,
  kEval = 203,
  kEvalRo = 204,
  kEvalsha = 205,
  kEvalshaRo = 206,
  kExec = 207,
  kExists = 208,
  kExpiretime = 211,
  kFailover = 212,
  kFcall = 213,
  kFcallRo = 214,
  kFlushall = 215,
  kFlushdb = 216,
  kFunctionLoad = 224,
  kFunctionRestore = 225,
  kHello = 244,
  kInfo = 263,
  kKeys = 264,
  kMemoryUsage = 295,
  kMigrate = 297,
  kMonitor = 304,
  kMove = 305,
  kMulti = 308,
  kObjectEncoding = 310,
  kObjectFreq = 311,
  kObjectIdletime = 313,
  kObjectRefcount = 314,
  kPexpiretime = 318,
  kPfcount = 320,
  kPfdebug = 321,
  kPfmerge = 322,
  kPing = 324,
  kPsubscribe = 326,
  kPttl = 328,
  kPublish = 329,
  kPubsubChannels = 331,
  kPubsubNumpat = 333,
  kPubsubNumsub = 334,
  kPubsubShardchannels = 335,
  kPubsubShardnumsub = 336,
  kPunsubscribe = 337,
  kQuit = 338,
  kRandomkey = 339,
  kReplconf = 344,
  kReplicaof = 345,
  kReset = 346,
  kRestore = 347,
  kScan = 356,
  kScriptFlush = 361,
  kScriptLoad = 364,
  kSelect = 367,
  kSet = 368,
  kShutdown = 373,
  kSlaveof = 378,
  kSlowlog = 379,
  kSpublish = 390,
  kSsubscribe = 394,
  kSubscribe = 396,
  kSunsubscribe = 400,
  kSwapdb = 401,
  kTime = 403,
  kTouch = 404,
  kTtl = 405,
  kType = 406,
  kUnlink = 407,
  kUnsubscribe = 408,
  kUnwatch = 409,
  kWait = 410,
  kWaitaof = 411,
  kWatch = 412,
  kXclaim = 416,
  kXread = 433,
  kXreadgroup = 434,
  kClusterPromote = 481,
  kClientProxied = 490,
  kClusterReplicated = 491,
  kHsetex = 511,
  kDelex = 520,
  kClientOnce = 540,
  kClientCapa = 564,
  kClientImportSource = 565,
  kClusterRebalance = 570,
  kFtList = 615,
  kFtAggregate = 616,
  kFtAliasadd = 617,
  kFtAliasdel = 618,
  kFtAliasupdate = 619,
  kFtAlter = 620,
  kFtConfigGet = 622,
  kFtConfigSet = 623,
  kFtCreate = 624,
  kFtCursorDel = 626,
  kFtCursorRead = 627,
  kFtDropindex = 628,
  kFtInfo = 629,
  kFtSearch = 630,
  kFtTagvals = 631,
  kFtDrop = 632,
  kFtExplain = 633,
  kFtExplaincli = 634,
  kClusterBootstrap = 635,
};
// All are below.
inline constexpr std::size_t kCommandIdsEnd = 1024;

}  // namespace redraft::commands
