#pragma once

#include <cstdint>

// The facts in a command's record (record.h) that are redraft's own, and that COMMAND does not report.

namespace redraft::commands {

// How a write is replicated to a Redis replica (effects.h).
enum class Effect : std::uint8_t {
  kUndeclared,  // only for commands that do not write
  kValues,      // send the keys' new values
  kSame,        // send unchanged: the command depends only on its key, or overwrites its destination entirely
  kAlways,      // send unchanged even if no key changed (FUNCTION commands)
  kExpiry,      // send the keys' new expiry times
  kString,      // as kValues, unless the handler has called `add_effect`; a missing key has expired
  kPopped,      // send the non-blocking pop, on the key that was chosen
  kPoppedMany,
  kMoved,
  kRandom,         // send SREM of the members in the reply
  kFields,         // send the new values and TTLs of the named fields
  kDeletedFields,  // send HDEL of those named fields that no longer exist, and the TTLs of the others
  kHyperLogLog,    // send unchanged if the replica will choose the same HyperLogLog encoding
  kEntry,
  kTrimmed,
  kRead,
  kClaimed,
  kFromHandler,   // send the commands that the handler passed to `add_effect`
  kDroppedIndex,  // send FT.DROPINDEX without DD, and then the deletions
};

// How far a write can grow the data, for maxmemory (memory_demand.h). Entries from feature level 3 depend on it.
enum class Growth : std::uint8_t {
  kUndeclared,   // only for commands that do not write
  kNone,         // at most by a small amount for each existing element, so it is allowed when memory is full
  kUnchecked,    // it is allowed when memory is full, but a script's loop could add any amount with it
  kByArguments,  // it stores its arguments
  kOverwrites,   // it stores its arguments, which replace the strings that its keys held
  kOpenEnded,    // by any amount: it is a script, or its handler calls claim_memory
  // JSON.SET. With the root path it overwrites, but is also open-ended, because the stored text can be almost four
  // times as long as the argument: 1e15 becomes 1000000000000000.0. With another path it is kOpenEnded.
  kSetsDocument,
};

// How a command with keys on several shards is divided among them.
enum class Split : std::uint8_t {
  kNever,      // one shard fetches what the command uses of each key, and runs the command
  kByKey,      // each shard runs the command with its own keys
  kByPair,     // each shard runs the command with its own keys, each followed by its value
  kAllOrNone,  // as kByKey, but only if the command would fail on none of the keys
  kFirstKey,   // the command runs on the first of its keys that exists
  kMove,       // one shard removes an element from the first key, and another adds it to the second
};

// The part of a key's value that a command uses. A coordinator fetches only that part, and predicts from it the key's
// existence, type and elements after the command (key_uses.h).
enum class KeyUse : std::uint8_t {
  kWhole,     // all of it, if it has a type of the command's ACL categories
  kPresence,  // only the type and the expiry time; the command reads no more, and may replace or delete the value
  kInPlace,   // as kPresence, but the command changes the value in place, and never empties it
  kNamed,     // the members or consumer groups that its arguments name
  kHead,      // the elements that it pops from the head, or those with the lowest scores
  kTail,
  kNamedEnd,  // kHead or kTail, as the argument after the keys says
  kSelected,  // it only reads the elements that its arguments select
};
struct KeyUses {
  KeyUse first = KeyUse::kWhole;
  KeyUse others = first;
};

// How the replies of several shards become one.
enum class Merge : std::uint8_t {
  kFirst,
  kSum,
  kConcatenate,
  kRandom,  // one of the replies that are not null
  kAllOf,   // arrays of flags; a flag is set if it is set on all shards
  kMinimum,
  kTimeSeries,     // arrays of samples, each of which begins with its time, oldest first
  kLatestByEvent,  // arrays with one sample for each event; the newest one counts
  kMemoryFields,   // maps, whose sizes are added, and whose ratios are computed from the sums
  kScanPages,      // pages of SCAN; the merged page ends at the earliest of their cursors
};

// Which shards a command reaches.
enum class Reach : std::uint8_t {
  kKeys,         // the shards of its keys, or the client's own shard if it has none
  kAnyShard,     // any shard can answer
  kLastWrite,    // the shard of the connection's last write
  kChannels,     // the shard that holds the connection's subscriptions
  kEveryLeader,  // the clients, logs, snapshots or the running script of every leader
  kOneNode,      // it describes one node, and the replies of several shards cannot be merged
  kScripts,      // the script caches of all shards
  kFunctions,    // the function libraries of all shards
  kKeyspace,     // the keys of all shards
};

enum Trait : std::uint16_t {
  kSubscribes = 1u << 0,
  kUnsubscribes = 1u << 1,
  kStartsReplication = 1u << 2,   // the connection then carries the replication stream
  kReadsKeysByPattern = 1u << 3,  // it can read keys that it does not name
  kDeletesUnnamedKeys = 1u << 4,
  kSeesOtherClients = 1u << 5,  // its result depends on other connections of the same node, or changes them
  kInServerLog = 1u << 6,       // it administers the node, so the server log records who ran it
  kDescribesSlots = 1u << 7,    // cluster clients take their slot map from it
  kAssignsSlots = 1u << 8,
  kRenamesKey = 1u << 9,
  kSetsExpiryOfAllKeys = 1u << 10,  // it gives all of its keys one expiry time
  // The next three say what bounds a read's time and reply (short_reads.h). Entries of level 5 depend on them.
  kCostsItsArguments = 1u << 11,
  kCostsItsValues = 1u << 12,  // the whole values of its keys
  kCostsItsFields = 1u << 13,  // the hash fields that it names
  kReturnsValues = 1u << 14,   // a write whose reply can contain stored values; entries of level 6 depend on it
  kMayRefuse = 1u << 15,       // it may fail where Redis would run it (refusal.h); entries of level 7 depend on it
};

}  // namespace redraft::commands
