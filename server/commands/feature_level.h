#pragma once

#include <cstdint>

namespace redraft {

// The effect of an entry must not depend on the release that applies it. Each change to a stored result or a protocol
// is therefore a feature, whose value here is the level that brings it. The leader writes into each entry the highest
// level that all members support (docs/internals/entry-payload.md). A new command has its level in its record instead.
// A feature at or below kFloorLevel is listed only if it decides what a stored entry does.
// The features of one level compare equal, so use them only with the functions below.
enum class Feature : std::uint8_t {
  kBlockedClientAcl = 2,       // A blocked client's permissions are checked when it is served.
  kClientOnce = 2,             // CLIENT ONCE is new. Entries maintain its table, and digests omit its replies.
  kEarlyRandomCountCheck = 2,  // Random choices with too large a count fail before drawing any number.
  kFewerScriptSteps = 2,       // The default of script-steps-max is lower.
  kHscanNoValues = 2,          // HSCAN has NOVALUES.
  kInlineShebang = 2,          // The first line of a script or library is split like an inline request.
  kLremSmallestCount = 2,      // LREM accepts the smallest integer.
  kOneBitSignedField = 2,      // BITFIELD's i1 holds 0 and -1.
  kRedis74Payloads = 2,        // RESTORE accepts the payloads of Redis 7.4 and Valkey.
  kRestoreStreamCounts = 2,    // RESTORE trusts a stream's entries, and computes entries-read for old payloads.
  kScriptAclErr = 2,           // A permission error in a script is ERR instead of NOPERM.
  kScriptsSortSets = 2,        // In scripts, SORT orders sets deterministically.
  kSetConditions = 2,          // SET has IFEQ and related conditions.
  kShortestScriptNumbers = 2,  // A script's numbers become arguments with the fewest digits.
  kSortPatternAcl = 2,         // SORT's BY and GET need permission to read every key.
  kStreamOptions = 2,          // XADD and XTRIM get KEEPREF, DELREF and ACKED. IDMP and XREADGROUP CLAIM are new.

  // "Redis8" means that replies, error texts and options follow Redis 8.8 and Valkey 9.1 instead of Redis 7.2.
  kAclDatabases = 3,           // ACL rules can name databases, so a queued SELECT is checked.
  kAclNewCommands = 3,         // ACL rules can name the commands whose records have this level or a later one.
  kArrays = 3,                 // The array type is new.
  kDeterministicKeyspace = 3,  // In a logged script, DBSIZE, KEYS, SCAN, RANDOMKEY and MEMORY USAGE are
                               // deterministic, and OBJECT IDLETIME and OBJECT FREQ fail.
  kFewerDatabases = 3,         // A cluster's first entry also lowers a node's number of databases to the cluster's.
  kImportMode = 3,             // import-mode can be set, and pauses expiry.
  kMemoryBudget = 3,           // With maxmemory, scripts and open-ended writes are charged a memory budget.
  kModules = 3,                // JSON documents, Bloom filters and search indexes are new.
  kMovedFunctions = 3,         // FUNCTION RESTORE keeps a function that moves between two libraries.
  kOneRandomDraw = 3,          // Random choices with repetition take one number from the entry's seed.
  kPastExpiryDeletes = 3,      // SET and INCREX with an expiry time in the past only delete the key.
  kPfmergeKeyAcl = 3,          // The key of a PFMERGE without sources needs permission.
  kPortableScriptNumbers = 3,  // The numbers of scripts are portable (scripting::PortableNumbers).
  kRedis8Bitmaps = 3,          // Covers BITOP, BITCOUNT without an end, and checking a range before the key.
  kRedis8Claim = 3,            // Covers the order, counts and replies of claims. Idle entries unblock a CLAIM.
  kRedis8FieldExpiry = 3,      // HEXPIRE, HGETEX and the like take options in any order. HSETEX has NX and XX.
  kRedis8Geo = 3,              // Covers BYPOLYGON, the digits of coordinates, and searches at the map's border.
  kRedis8Increx = 3,           // Covers the options, errors and applied increment of INCREX.
  kRedis8Introspection = 3,    // Covers COMMAND GETKEYS, OBJECT REFCOUNT and PFDEBUG SIMD.
  kRedis8Payloads = 3,         // RESTORE accepts any version, no checksum and compact hashes. Zipmaps are strict.
  kRedis8References = 3,       // Covers DELREF and ACKED, and the errors of XDELEX and XACKDEL.
  kRedis8Scans = 3,            // Covers cursors, NOSCORES, and the patterns of KEYS and SCAN with too many stars.
  kRedis8ScriptGlobals = 3,    // Scripts and newly loaded libraries get Redis 8's globals (scripting::Environment).
  kRedis8Scripts = 3,          // Covers SCRIPT EXISTS, and WAIT, WAITAOF, DEBUG, SELECT and BLOCK in scripts.
  kRedis8SortedSets = 3,       // Covers AGGREGATE COUNT, and score bounds beyond the range of a double.
  kRedis8StreamIds = 3,        // XREAD accepts "+", and a sequence number may be written like "-0".
  kRedis8StreamLag = 3,        // Covers the lag and the entries read of consumer groups.
  kRedis8Strings = 3,          // Covers the conditions of SET and DELEX, and the count and events of MSETEX.
  kReleasedEntries = 3,        // A stream stores the entries that XNACK has released, and XINFO counts them.
  kSeparateIdLimits = 3,       // CLIENT ONCE ids from a fast clock do not push out current ids.
  kShards = 3,                 // Groups can be shards of one cluster (docs/internals/shards.md).
  kSourceExemptions = 3,       // The source of REPLICAOF is exempt from some checks (Context::from_source).
  kSourceFailureCount = 3,     // That source's commands that fail are counted (replicated.h).
  kStreamProducers = 3,        // A stream stores its producers' messages, and XINFO reports them.
  kStrictScriptBudget = 3,     // The budgets of scripts are strict (scripting::Budget).
  kTransientMemoryLimit = 3,   // With maxmemory, replies that repeat values are bounded.

  kAclClusterCommands = 4,     // ACL rules can name CLUSTER BOOTSTRAP, CLUSTER DRAIN and CLUSTER RECOVER.
  kBloomOffsetError = 4,       // BF.LOADCHUNK reports an iterator that equals its chunk's size as a bad offset.
  kContentSizes = 4,           // Nominal sizes use Object::content_bytes, also for MEMORY USAGE in a logged script.
  kDropOnlyIndexedKeys = 4,    // FT.DROPINDEX DD and FT.DROP keep the keys that Redis would not have indexed.
  kExactJsonIntegers = 4,      // JSON.NUMINCRBY and JSON.NUMMULTBY are exact for integers above 2^63-1, or fail.
  kHashedRequirepass = 4,      // requirepass is logged and stored as a hash (password_hash.h).
  kHnswGraphs = 4,             // An index that gets its first HNSW field is marked as having graphs.
  kJsonDelEmptyRoot = 4,       // JSON.DEL deletes a key whose root it empties.
  kJsonDrafts = 4,             // JSON.MSET and JSON.GET with many paths are charged other steps and working memory.
  kJsonFormat = 4,             // JSON.GET and JSON.SET have the option FORMAT.
  kLanguageOptions = 4,        // FT.CREATE and FT.ALTER accept LANGUAGE_FIELD and PHONETIC.
  kLastingSkips = 4,           // A skipped command stays on record for as long as it is refused.
  kNetGrowthBudget = 4,        // With maxmemory, scripts and transactions are charged their net growth and have an
                               // extra margin, and eviction pays back an overdraft (memory_budget.h).
  kOwnMath = 4,                // Subnormals, tonumber and close cases of Lua's math do not depend on the C library.
  kOwnRegex = 4,               // ARGREP and JSONPath's =~ use server/regex, not RE2. ARGREP's steps are limited.
  kSkipInitialScanCheck = 4,   // An index's keys cannot be dropped if SKIPINITIALSCAN may have skipped some.
                               // FT.CREATE does not store that option if there is nothing to skip.
  kUnlimitedSearchOption = 4,  // FT.CONFIG GET shows a negative value as "unlimited".
  // The other features of this level concern shards (docs/internals/shards.md).
  kCrossShardSkips = 4,      // A skipped step's request is refused. Only an operator skips a committed part.
  kDeepSplitReplies = 4,     // The reply to a part may be nested more than 32 levels deep.
  kDefinitionLocks = 4,      // A lock on definitions blocks no slot. A move withholds locked definitions.
  kReconciledCopies = 4,     // A copy of a shard can be reconciled with the slots that have moved since.
  kRehearsingLocks = 4,      // A locked key does not expire. A participant rehearses scripts in the Lock entry.
  kScriptsSeeAllShards = 4,  // Proxied and cross-shard scripts are undone whole, and call no command for all keys.
  kStuckLocks = 4,           // Lock requests and reads of the whole keyspace do not wait for a stuck lock.

  kExactWatch = 5,            // EXEC tells apart keys in one place of the WATCH table, or fails (ChangeHistory).
  kJsonRepeatedPath = 5,      // JSON.GET with one path given twice replies with an object.
  kJsonRootOperandOnce = 5,   // A JSONPath filter evaluates an operand that begins with `$` once, in fewer steps.
  kRestoreDropsSettings = 5,  // A restore removes the node settings that the old cluster has stored for all nodes.
  kSessionReplyBudget = 5,    // The replies of sessions are charged to a budget. A request is deferred if that is
                              // used up, or if it is a read that is not short (short_reads.h).

  kAtomicScripts = 6,  // A script or transaction that the server ends is undone. Its limits follow the data and the
                       // machines (script_meter.h).
  kScriptInputs = 6,   // Scripts get true results from TIME, PUBLISH, PUBSUB and WAIT (store/script_inputs.h).
  kMachineBudget = 6,  // Writes are limited by the machines' memory. One whose reply or working memory does not fit is
                       // refused whole (memory/transient_memory.h).

  kMeasuredReads = 6,  // Any read that precedes a write of its session is logged, and runs within a budget
                       // (read_meter.h). The reply of a queued TIME is not charged to its session.

  kChangeTimes = 6,  // A change of a setting or a user records its time (state/change_times.h).
  kTicketKey = 6,    // Tickets are signed with a stored key, and a login has one too (group/ticket_key.h).

  // This level is not released, so changes to stored results belong here.
  kFormerCredentials = 7,  // A change of users records what it has replaced (state/former_credentials.h).
  kRdbFileSummaries = 7,   // COMMAND DOCS says that SAVE, BGSAVE and LASTSAVE concern the RDB file.
  kRenamesInScripts = 7,   // rename-command applies to the calls of scripts.
  kRenewedProofs = 7,      // A node proves its secrets again on an open link when they change.
  kRevocations = 7,        // CLIENT KILL revokes logins on all nodes (state/revocations.h). A login ticket names the
                           // last revocation before it, and depends on the proxy's secret.
  kSmallCursors = 7,       // The SCAN commands honour COUNT, and their cursors are below 2^31 (store/scan_cursor.h).
  kWholeRefusals = 7,      // A command that only redraft refuses undoes its script or transaction (refusal.h).

  kCopiesKeepTtl = 7,    // RENAME and COPY between shards whose clocks differ keep the TTL, not the absolute time.
  kLoadRenewsUsers = 7,  // With shards, ACL LOAD gives the users new ids, so that all shards close their clients.
  kPausesForReads = 7,   // Searches can pause a shard's locks, and DBSIZE and KEYS its writes (write_pauses.h).
};

[[nodiscard]] constexpr std::uint8_t first_level_with(Feature feature) {
  return static_cast<std::uint8_t>(feature);
}
[[nodiscard]] constexpr bool has(Feature feature, std::uint64_t level) {
  return level >= first_level_with(feature);
}

namespace commands {
// The levels as data, for the records of commands.
enum FeatureLevel : std::uint8_t {
  kFirstLevel = 1,
  kSecondLevel,
  kThirdLevel,
  kFourthLevel,
  kFifthLevel,
  kSixthLevel,
  kSeventhLevel,
};
inline constexpr std::uint8_t kNewestLevel = kSeventhLevel;
// The level of the previous release. No leader writes below it, and no running peer lacks it. Only stored entries do.
inline constexpr std::uint8_t kFloorLevel = kSixthLevel;
}  // namespace commands

// A feature that a running member or shard may lack. Naming any other does not compile, so when the floor rises, the
// compiler shows each branch that can be deleted.
class NewFeature {
 public:
  consteval NewFeature(Feature feature) : feature_(feature) {
    if (has(feature, commands::kFloorLevel)) throw "every running node has this feature";
  }
  [[nodiscard]] constexpr bool is_in(std::uint64_t level) const { return has(feature_, level); }

 private:
  Feature feature_;
};

}  // namespace redraft
