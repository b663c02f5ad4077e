#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/cross_shard/cross_shard_plan.h"
#include "server/replica/clients/cross_shard/cross_shard_waits.h"
#include "server/replica/clients/cross_shard/flow_control.h"
#include "server/replica/clients/cross_shard/member_filter.h"
#include "server/replica/clients/cross_shard/request_conditions.h"
#include "server/replica/clients/cross_shard/withheld_replies.h"
#include "server/replica/clients/events.h"
#include "server/replica/clients/local_commands.h"
#include "server/replica/clients/reads/reads.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/clients/refusals.h"
#include "server/replica/clients/writes/idempotency.h"
#include "server/replica/clients/writes/watched_keys.h"
#include "server/replica/clients/writes/writes.h"
#include "server/replica/shards/commit/commit_protocol.h"
#include "server/replica/shards/commit/whole_shards.h"

namespace redraft::replica {

// Runs the commands and transactions of this leader's clients that have keys on other shards or mean all shards
// (docs/internals/shards.md, "Cross-shard commands").
//
// Such a request is the only one of its connection. It stays in the input buffer while the other shards are asked, and
// is dispatched again whenever they have answered. It therefore passes all the usual checks just before it commits.
class CrossShardCommands : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  CrossShardCommands(const ClientServices& services, CommitProtocol& protocol, ReadyQueue& ready, Events& events,
                     WatchedKeys& watched_keys, Idempotency& idempotency, Refusals& refusals, Writes& writes,
                     Reads& reads, LocalCommands& local_commands, ProxiedClients& proxied, FlowControl& flow);

  // Returns true if this node leads, and the request of a proxied client has to run on all shards, as DBSIZE does.
  // At the main port, only a flush that drops search indexes does.
  [[nodiscard]] bool means_all_shards(const Session& session, const commands::Command& command,
                                      Arguments arguments) const;
  // Returns true if the request that is being dispatched has an attempt in progress, or is blocked.
  [[nodiscard]] bool in_progress(const Session& session) const;
  // Starts or continues the request. Returns true if it is consumed, and false if the session is held.
  bool dispatch(Session& session, const commands::Command& command, Arguments arguments, const RequestKeys& keys);
  // Resumes the sessions whose attempts have news, and answers the commands that have committed.
  void turn();
  // Returns the time at which `turn` has work, or UINT64_MAX.
  [[nodiscard]] std::uint64_t next_step_us() const;
  [[nodiscard]] CrossShardWaits& waits() { return waits_; }

 private:
  // The progress of a request in the form kQuery.
  struct Query {
    enum class Round : std::uint8_t { kPausing, kAsking, kConfirming };
    Round round = Round::kAsking;
    bool is_confirmed = false;         // the answers count only if a further round confirms them
    bool covers_all_writes = false;    // that round and a pause also cover the writes on one shard
    bool has_answers = false;          // of any attempt
    bool pauses = false;               // a confirmation has failed, so the shards must pause their locks first
    Attempts::Requests requests = {};  // that follow the pause
    std::vector<ShardStep> answers = {};
    std::vector<std::string> scripts = {};  // that SCRIPT EXISTS has found on only some shards
  };
  struct Request {
    std::uint64_t number = 0;  // on its connection
    const commands::Command* command = nullptr;
    bool silent = false;
    std::uint64_t give_up_us = 0;  // 0 while it waits for FlowControl, whose time does not count
    std::uint64_t wake_us = 0;     // when to try again, or to give up an attempt that the session does not continue
    bool blocks = false;           // it has an entry in `waits_`
    bool general_info = false;     // it is answered without the keyspace section if a shard does not answer
    std::uint32_t read_failures = 0;
    bool contended = false;       // an attempt has met a lock, so the next ones wait for their locks
    bool met_silence = false;     // a shard has not answered an attempt that did not wait for locks
    std::uint64_t allowance = 0;  // of its attempt (FlowControl)
    std::uint32_t setbacks = 0;   // how often a silence or a stuck lock has made it join or leave the large requests
    Findings findings = {};
    Query query = {};
    MemberFilter filter = {};
    std::optional<AttemptId> attempt = {};
    CrossShardPlan plan = {};
    RequestConditions conditions = {};
    std::optional<std::string> read_reply = {};  // waits for the second round of a read
    std::uint64_t earlier_write_index = 0;       // the connection's newest applied write when the commit was proposed
    // The queued commands of a tracking client's split transaction, and whether CLIENT CACHING came before it.
    std::string tracked_commands = {};
    bool caching = false;
  };

  bool advance(Session& session, Request& request, Arguments arguments, const RequestKeys& keys);
  // Once all shards have answered a round, each form has its own steps. A read runs after its first round, and is
  // answered after its confirmation.
  bool advance_read(Session& session, Request& request, Arguments arguments);
  bool advance_query(Session& session, Request& request, Arguments arguments);
  // Commits if the right shards are locked, the fetched values are complete, and each shard can run its scripts.
  bool advance_locked(Session& session, Request& request, Arguments arguments, const RequestKeys& keys);
  // Returns true if the request means all keys, and the answers do not cover each assigned slot exactly once.
  [[nodiscard]] bool misses_slots(const Request& request) const {
    return request.plan.reach == ShardScope::kWholeShards &&
           !covers_all_slots(attempts_.at(*request.attempt), state_.store()->shards().slots);
  }
  [[nodiscard]] MemberFilter::Verdict check_values(const Session& session, Request& request);
  // Ends the attempt if the request has to wait, and the request if it is refused.
  [[nodiscard]] FlowControl::Admission admit(Session& session, Request& request, Arguments arguments);
  static void stop_timeout(Request& request);
  bool start(Session& session, Request& request, Arguments arguments, const RequestKeys& keys);
  void plan_blocking(const Session& session, Request& request);
  bool commit_blocking(Session& session, Request& request, Arguments arguments, const RequestKeys& keys);
  bool handle_refusal(Session& session, Request& request, std::optional<StepOutcome> refusal);
  void handle_stall(Session& session, Request& request);
  bool fetch_more(Session& session, Request& request);
  bool handle_too_large(Session& session, Request& request);
  bool retry(Session& session, Request& request, std::uint64_t pause_us, std::string_view error);
  bool commit(Session& session, Request& request, Arguments arguments);
  bool run_read(Session& session, Request& request, Arguments arguments);
  bool answer_read(Session& session, Request& request, Arguments arguments);

  // cross_shard_queries.cc
  void begin_query(Request& request, Attempts::Requests& requests);
  bool take_query_answers(Session& session, Request& request, Arguments arguments);
  bool continue_count(Session& session, Request& request, Arguments arguments);
  bool answer_query(Session& session, Request& request, Arguments arguments);
  bool answer_info(Session& session, Request& request, std::span<const ShardReply> counts);

  bool finish_watch(Session& session, Request& request, Arguments arguments);
  bool fail(Session& session, Request& request, std::string_view error);
  bool answer_refusal(Session& session, Request& request);
  bool answer_aborted(Session& session, Request& request);
  // Returns true if the request has ended.
  [[nodiscard]] bool follow_commit(Session& session, Request& request);
  void join_replies(Session& session, const Request& request);
  void end_attempt(Request& request);
  void end(const Session& session);

  CommitProtocol& protocol_;
  Attempts& attempts_;
  ReadyQueue& ready_;
  Events& events_;
  WatchedKeys& watched_keys_;
  Idempotency& idempotency_;
  Refusals& refusals_;
  Writes& writes_;
  Reads& reads_;
  LocalCommands& local_commands_;
  FlowControl& flow_;
  CrossShardWaits waits_;
  WithheldReplies withheld_{state_, attempts_, output_, events_};
  std::map<SessionId, Request> requests_;
};

}  // namespace redraft::replica
