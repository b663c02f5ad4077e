#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string_view>

#include "server/replica/clients/cross_shard/cross_shard_plan.h"
#include "server/replica/session.h"
#include "server/replica/state/state_machine.h"

namespace redraft::replica {

// Returns the key whose shard keeps the CLIENT ONCE id of a request, wherever that request is coordinated. This is its
// first key, or the empty key for a script or transaction that has none. Returns nothing if the request has no id, only
// reads, or is a command such as FLUSHALL that addresses the shard which receives it.
[[nodiscard]] std::optional<std::string_view> key_of_id(const Session& session, const commands::Command& command,
                                                        const RequestKeys& keys);

// Returns the text of the error reply with which a shard has refused the client's command or EXEC.
[[nodiscard]] std::string_view error_for(const commands::Command& command, std::string_view reply);

// Computes the conditions that each shard must check before it grants its lock to one attempt, and evaluates the
// shards' consents.
class RequestConditions {
 public:
  using Arguments = std::span<const std::string_view>;

  RequestConditions() = default;
  // `id_shard` is another shard that keeps the request's CLIENT ONCE id, or kNoShard.
  RequestConditions(const Session& session, const commands::Command& command, Arguments arguments,
                    const CrossShardPlan& plan, ShardId id_shard, StateMachine& state);
  // Returns the conditions of a transaction that WATCH has aborted, whose commit only stores its id.
  [[nodiscard]] static RequestConditions of_abort(const Session& session, const CrossShardPlan& plan, ShardId id_shard);

  void add_to(Attempts::Requests& requests) const;
  // Returns an estimate of this shard's values that the commit will send to others.
  [[nodiscard]] std::uint64_t sent_bytes() const { return sent_bytes_; }
  // Returns true if the consents show that a shard cannot run the scripts that the plan gives it.
  [[nodiscard]] static bool rejects_scripts(const CrossShardPlan& plan, const Attempts::Attempt& attempt);
  // Adds the consents to the plan of the commit.
  void complete(CommitPlan& commit, const Attempts::Attempt& attempt) const;

 private:
  struct Share {
    LockConditions conditions;
    bool needs_memory = false;
  };

  void add_queued(std::string_view queued, std::uint32_t db, ShardId shard, StateMachine& state);
  void add_command(const commands::Command& command, Arguments arguments, std::uint32_t db, ShardId shard,
                   StateMachine& state);
  void name_id(const Session& session, ShardId id_shard);

  std::uint64_t fingerprint_ = 0;
  std::uint64_t sent_bytes_ = 0;
  ShardId id_shard_ = store::kNoShard;
  bool is_transaction_ = false;
  bool has_script_ = false;
  bool returns_values_ = false;  // the reply of one of several commands or pieces may be too large
  bool may_be_refused_ = false;  // a command of the transaction may fail where Redis runs it (refusal.h)
  bool may_fail_ = false;        // a command of one part may get -OOM or be refused, so the parts are rehearsed
  bool may_grow_ = false;        // by an amount that is not known in advance, and that maxmemory limits
  std::map<ShardId, Share> shares_;
};

// Results of a request's failed attempts, which change the plan of the next attempt.
struct Findings {
  bool gathers_scripts = false;  // a shard cannot run its own scripts
  store::Change watched = store::Change::kNo;

  // Returns true if the transaction must not run, so that the commit only stores the CLIENT ONCE id.
  [[nodiscard]] bool is_aborted() const { return watched != store::Change::kNo; }
};

// Completes the plan of an attempt that takes locks, and returns its conditions. The shard that keeps the CLIENT ONCE
// id always takes part, with a lock on the key to which the id belongs.
[[nodiscard]] RequestConditions plan_commit(CrossShardPlan& plan, Findings findings, const Session& session,
                                            const commands::Command& command, RequestConditions::Arguments arguments,
                                            const RequestKeys& keys, StateMachine& state);

}  // namespace redraft::replica
