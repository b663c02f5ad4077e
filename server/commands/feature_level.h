#pragma once

#include <cstdint>

namespace redraft::commands {

// The effect of an entry must not depend on the release that applies it. A command whose stored result changes between
// releases therefore checks `Context::level`, the feature level of the entry. The leader writes the highest level that
// all members support (docs/internals/entry-payload.md).
enum FeatureLevel : std::uint8_t {
  kFirstLevel = 1,
  // SORT's BY and GET need permission to read every key. A blocked client's permissions are checked when it is served.
  // Random choices with too large a count fail before drawing any number. BITFIELD's i1 holds 0 and -1. The first line
  // of a script or library is split like an inline request. In scripts, SORT orders sets deterministically, numbers
  // become arguments with the fewest digits, and a permission error is ERR. RESTORE trusts a stream's entries, computes
  // the entries read by groups in old payloads, and accepts the payloads of Redis 7.4. Users and settings can change in
  // transactions. LREM accepts the smallest integer. New options: NOVALUES for HSCAN; IFEQ and related conditions for
  // SET; KEEPREF, DELREF and ACKED for XADD and XTRIM; IDMP for XADD; CLAIM for XREADGROUP.
  kSecondLevel = 2,
  // The cluster can skip a command that crashes the nodes.
  // The budgets of scripts are strict (scripting::Budget), and their numbers portable (scripting::PortableNumbers).
  // With maxmemory, scripts and open-ended writes are charged a memory budget, and replies that repeat values are
  // bounded; random choices with repetition take one number from the entry's seed.
  // In a logged script, DBSIZE, KEYS, SCAN, RANDOMKEY and MEMORY USAGE are deterministic, and OBJECT IDLETIME and
  // OBJECT FREQ fail.
  // FUNCTION RESTORE keeps a function that moves between two libraries.
  // CLIENT ONCE ids from a fast clock do not push out current ids (store::IdempotencyTable::Policy).
  // Commands from the source of REPLICAOF are exempt from some checks that apply to clients (Context::from_source), and
  // the source's commands that fail are counted (replicated.h).
  // A cluster's first entry also lowers a node's number of databases to the cluster's.
  // Replies, error texts and options follow Redis 8.8 and Valkey 9.1 instead of Redis 7.2. For streams this covers lag
  // and entries read, DELREF and ACKED, CLAIM and XINFO, and a stream stores its producers' messages and the entries
  // that XNACK has released. The array type is new. SET with an expiry time in the past only deletes the key.
  // RESTORE accepts payloads of any version, payloads without a checksum, and compact hashes.
  // Scripts, and the libraries that are loaded from now on, get the globals of Redis 8 (scripting::Environment).
  // ACL rules can name databases. The LRM eviction policies and import-mode can be set.
  // JSON documents, Bloom filters and search indexes are new.
  // Groups can be shards of one cluster (docs/internals/shards.md).
  kThirdLevel = 3,
  // With maxmemory, scripts and transactions are charged their net growth and have an extra margin, and an overdraft of
  // the budget is paid back by eviction (memory_budget.h). MEMORY USAGE in a logged script reports the new nominal
  // sizes. ARGREP and JSONPath's =~ use server/regex and its step counts instead of RE2, and ARGREP's work is limited.
  // Subnormal numbers, close cases of Lua's math functions and tonumber do not depend on the C library.
  // FT.DROPINDEX DD and FT.DROP keep the keys that Redis would not have indexed, and are refused if SKIPINITIALSCAN may
  // have skipped keys. FT.CREATE does not store that option if there is nothing to skip.
  // An index that gets its first HNSW field is marked as having graphs.
  // JSON.NUMINCRBY and JSON.NUMMULTBY are exact for integers above 2^63-1, or fail. JSON.MSET and JSON.GET with many
  // paths are charged other steps and working memory. JSON.DEL deletes a key whose root it empties, and JSON.GET and
  // JSON.SET have the option FORMAT. requirepass is logged and stored as a hash
  // (replica/state/password_hash.h). A skipped command stays on record for as long as it is refused. Members tell each
  // other of reads that crash nodes.
  // With shards (docs/internals/shards.md): participants vote, and may keep a CLIENT ONCE id and its reply. Borrowed
  // keys keep their expiry times, and a move uses one shift. Gathered requests can be undone, and scripts run in split
  // parts. The mixed form fetches excerpts of values, and all types of values move in parts. A lock on definitions
  // blocks no slot. A committed part is never skipped automatically. Scripts from a proxy port cannot call commands for
  // all keys, and node settings can be stored for all nodes. A locked key does not expire, and a part runs at the time
  // of its commit or lock. Scripts from a proxy port and in transactions across shards are undone whole, and a
  // participant rehearses its scripts in the Lock entry. A copy of a shard can be reconciled with the slots that have
  // moved since. ACL rules can name CLUSTER BOOTSTRAP, CLUSTER DRAIN and CLUSTER RECOVER.
  // FT.CREATE and FT.ALTER accept LANGUAGE_FIELD and PHONETIC.
  // Commands from a proxy port belong to sessions, whose replies are stored (store::SessionTable).
  kFourthLevel = 4,
  // The replies of sessions are charged to a budget. A request is deferred if that is used up, or if it is a read that
  // is not short (short_reads.h).
  // EXEC tells a changed key from another in the same place of the WATCH table, or fails (store::ChangeHistory).
  // A JSONPath filter evaluates an operand that begins with `$` once, and is charged fewer steps. JSON.GET with one
  // path given twice replies with an object.
  // A script that a proxied client sends with EVAL enters the replicated cache even if it only reads.
  // This level is not released, so changes to stored results belong here.
  kFifthLevel = 5,
};
inline constexpr std::uint8_t kNewestLevel = kFifthLevel;

}  // namespace redraft::commands
