#pragma once

#include <cstdint>

namespace redraft::commands {

// What an entry does must not depend on which release applies it. So a command that comes to store something else than
// it did asks `Context::level`, which is the entry's: the leader writes the highest level that all members know
// (docs/internals/entry-payload.md).
enum FeatureLevel : std::uint8_t {
  kFirstLevel = 1,
  // SORT's BY and GET need the right to read every key; who is served after a blocking pop needs its rights then; too
  // large random choices fail before they draw; BITFIELD's i1 holds 0 and -1; the first line of scripts and libraries
  // is split as an inline request; a script's SORT gives sets an order, its numbers become arguments with the fewest
  // digits, what its user may not is ERR; RESTORE believes a stream's entries, counts what old
  // groups have read and takes 7.4's payloads; users and settings change in transactions; LREM takes the least number;
  // HSCAN knows NOVALUES, SET IFEQ and its like, XADD and XTRIM KEEPREF, DELREF and ACKED, XADD IDMP,
  // XREADGROUP CLAIM.
  kSecondLevel = 2,
  // The cluster can skip a command that crashes the nodes.
  // The budgets of scripts are strict (scripting::Budget).
  // With maxmemory, scripts and open-ended writes are charged a memory budget, and replies that repeat values are
  // bounded; random choices with repetition take one number from the entry's seed.
  // In a logged script, DBSIZE, KEYS, SCAN, RANDOMKEY and MEMORY USAGE are deterministic, and OBJECT IDLETIME and
  // OBJECT FREQ fail.
  // FUNCTION RESTORE keeps a function that moves between two libraries.
  // CLIENT ONCE ids from a fast clock do not push out current ids (store::Answers::Policy).
  // Commands from the source of REPLICAOF are not judged like a client's (Context::from_source), and those that fail
  // are counted (replicated.h).
  kThirdLevel = 3,
};
inline constexpr std::uint8_t kNewestLevel = kThirdLevel;

}  // namespace redraft::commands
