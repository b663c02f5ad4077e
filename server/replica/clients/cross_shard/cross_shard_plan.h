#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/clients/cross_shard/all_shards.h"
#include "server/replica/clients/cross_shard/mixed_planner.h"
#include "server/replica/clients/cross_shard/split_plan.h"
#include "server/replica/session.h"
#include "server/replica/shards/commit/attempts.h"
#include "server/replica/state/shards/request_keys.h"

namespace redraft::replica {

inline constexpr std::string_view kShardDownError = "CLUSTERDOWN A shard that serves one of the keys does not answer";
inline constexpr std::string_view kUnassignedSlotError = "CLUSTERDOWN Hash slot not served";

// How one attempt runs a cross-shard request: its form, and which keys it needs from which shard.
struct CrossShardPlan {
  using Arguments = std::span<const std::string_view>;

  enum class Form : std::uint8_t {
    kWatch,   // asks the other shards for the state of their keys
    kRead,    // fetches values, or with `split` replies, without locks, and has them confirmed
    kQuery,   // asks all shards the same command, without locks
    kSplit,   // locks the keys, and lets each shard run its share
    kMixed,   // locks the keys, fetches what commands across shards use of them, and lets the owners do the rest
    kGather,  // locks the keys, runs the request on fetched values, and sends the new values back
  };
  struct Share {
    std::vector<std::string> keys;  // sorted, without duplicates
    std::string watched;            // encoded as in a logged EXEC
    std::string probes;             // see ShardStep
    store::SlotSet slots;           // locked whole, for the scripts that run on this shard
    std::string fetch;              // an encoded FetchRequest, or empty
  };

  Form form = Form::kGather;
  std::map<ShardId, Share> shares;  // always includes the coordinator's shard
  std::optional<SplitPlan> split;
  std::optional<MixedPlan> mixed;
  ShardScope reach = ShardScope::kOneShard;

  // Returns the -CROSSSLOT error if the request cannot run on several shards, and otherwise an empty string.
  [[nodiscard]] static std::string_view restriction(const Session& session, const commands::Command& command,
                                                    const RequestKeys& keys, bool for_all_shards);
  // `own_watched` describes the keys that the session has watched on this shard. With `may_read`, a command that only
  // reads takes no locks. A key whose slot has no known owner is assigned to kNoShard. `all` lists the shards if the
  // request means all of them, and is empty otherwise.
  [[nodiscard]] static CrossShardPlan of(const Session& session, const commands::Command& command, Arguments arguments,
                                         const RequestKeys& keys, const store::Store& store, std::string own_watched,
                                         bool may_read, const std::vector<ShardId>& all, const ShardNetwork& network);

  [[nodiscard]] bool takes_locks() const { return form >= Form::kSplit; }
  // Returns the first request to each shard. It fetches at most `allowance` bytes from each.
  [[nodiscard]] Attempts::Requests requests(const store::Store& store, std::uint32_t db, bool wait,
                                            std::uint64_t allowance) const;
  // Returns the most that the request may fetch. The replies of a split read have no limit.
  [[nodiscard]] std::uint64_t fetched_bytes_max(const store::Store& store) const;
  // Returns where the replies are if the client's reply needs those of other shards after the commit, or else null.
  [[nodiscard]] const ReplyLayout* awaited_replies() const;
  // Returns how long a committed request waits for the other shards.
  [[nodiscard]] std::uint64_t delivery_patience_us(const Attempts::Attempt& attempt, const LinkWindow& window,
                                                   const Settings& settings) const;
  // Runs this shard's share of a split read, and writes the reply that it makes with those in the attempt's answers.
  void join_read(const Attempts::Attempt& attempt, ShardId self, commands::Context& context, Group& group) const;
};

// Returns what a request of a proxied client needs of the shards.
[[nodiscard]] ShardScope reach_of_request(const Session& session, const commands::Command& command,
                                          CrossShardPlan::Arguments arguments);
// Returns the shard that serves the slot as far as this shard knows, or kNoShard.
[[nodiscard]] ShardId owner_of_slot(const store::ShardState& shards, std::uint32_t slot);
// Returns the size of the values that the answered attempt has fetched.
[[nodiscard]] std::uint64_t fetched_bytes(const Attempts::Attempt& attempt);
// Returns the value of cross-shard-max-bytes.
[[nodiscard]] std::uint64_t cross_shard_max_bytes(const store::Store& store);

}  // namespace redraft::replica
