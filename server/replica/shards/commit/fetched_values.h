#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>

#include "server/commands/shards/excerpt.h"
#include "server/replica/state/shards/shard_steps.h"
#include "server/store/store.h"

namespace redraft::replica {

class Group;
class PoisonReads;

// Names the parts of values that a coordinator fetches with a kLock or kRead. Without this record, all values
// are sent whole.
struct FetchRequest {
  std::map<std::string, commands::Excerpt, std::less<>> excerpts = {};  // by key
  std::uint32_t whole_types = 0;  // the Excerpt::whole_types of all other keys, which are not sent if this is 0
  std::string commands = {};      // in a kRead: reads whose replies are sent instead, encoded as in a logged EXEC
  bool resp3 = false;

  void fields(auto& codec) { codec(excerpts, whole_types, commands, resp3); }
  [[nodiscard]] bool well_formed() const;
};

// Gives `answer` what a kLock asks for in all databases, or a kRead in its own. The outcome becomes kTooLarge if the
// values take more than the step's `max_bytes`, or if the request is malformed.
void fetch_values(Group& group, const ShardStep& step, ShardStep& answer);

// Runs the context's command, which only reads, unless it is known to crash nodes.
void run_guarded_read(commands::Context& context, Group& group);
// Runs a shard's share of a split read, and writes an array of the replies. Call it after Store::begin_read.
void run_read_share(commands::Context& context, std::string_view share, Group& group);

// Returns the memory of a key with its value, or 0 if it does not exist.
[[nodiscard]] std::uint64_t memory_of_key(const store::Store& store, std::uint32_t db, std::string_view name);

// Encodes the present state of `keys` as WATCH sees it at `clock_ms`, in the form of a logged EXEC.
[[nodiscard]] std::string describe_for_watch(const store::Store& store, std::span<const std::string> keys,
                                             std::uint32_t db, std::uint64_t clock_ms, std::uint64_t index);
// Returns true if a key of that description expires at or before `clock_ms`, once `shift_ms` is added to its time.
[[nodiscard]] bool any_expires_by(std::string_view watched, std::uint64_t clock_ms, std::int64_t shift_ms);

}  // namespace redraft::replica
