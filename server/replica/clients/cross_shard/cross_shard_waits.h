#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/cross_shard/blocking_request.h"
#include "server/replica/clients/proxy/proxied_clients.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/clients/refusals.h"
#include "server/replica/shards/commit/commit_protocol.h"

namespace redraft::replica {

// The clients of this leader that are blocked on keys of several shards (docs/internals/shards.md, "Blocking
// commands"). They wait in this node's memory. When a shard reports that a key is ready, CrossShardCommands tries to
// run the command. As there, the request stays in the input buffer and is dispatched again for each step.
class CrossShardWaits : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  enum class Step : std::uint8_t {
    kHeld,
    kAnswered,
    kTry,  // the caller locks the keys, and then calls `found_nothing` or `tried`
  };
  struct Wait {
    enum class Phase : std::uint8_t { kPolling, kAwaiting, kTrying };

    BlockingRequest request;
    std::uint64_t number = 0;      // on its connection
    std::uint64_t timeout_us = 0;  // the time at which it times out; 0 means never
    std::string once_id = {};      // from CLIENT ONCE
    std::string line = {};
    std::uint64_t ticket = 0;  // its place in the line
    Phase phase = Phase::kPolling;
    bool has_polled = false;
    bool has_repeated_poll = false;
    bool has_blocked = false;  // the keys were found empty, so it may time out
    std::optional<bool> unblocked_with_error = {};
    std::optional<AttemptId> attempt = {};
    std::uint64_t wake_us = 0;
    std::uint64_t give_up_us = 0;  // set while a shard does not answer
  };

  CrossShardWaits(const ClientServices& services, CommitProtocol& protocol, ReadyQueue& ready, Refusals& refusals,
                  ProxiedClients& proxied);

  // Returns true if the request that is being dispatched has begun to wait.
  [[nodiscard]] bool in_progress(const Session& session) const;
  // Returns true if it has begun to wait, and cannot commit in this dispatch.
  [[nodiscard]] bool is_idle(const Session& session) const;
  // Starts or continues the wait of the request that is being dispatched.
  [[nodiscard]] Step advance(Session& session, const commands::Command& command, Arguments arguments);
  [[nodiscard]] Wait& of(const Session& session) { return waits_.at(session.id()); }
  void found_nothing(Session& session);
  // Ends the wait if this request of the session has been tried.
  void tried(SessionId id, std::uint64_t number);

  void attempt_changed(SessionId id);
  // Handles CLIENT UNBLOCK. Returns false if the session is not blocked here.
  [[nodiscard]] bool unblock(const Session& session, bool with_error);
  void end(SessionId id);
  void turn();
  // Returns the time at which `turn` has work, or UINT64_MAX.
  [[nodiscard]] std::uint64_t next_step_us() const;

 private:
  [[nodiscard]] bool begin(Session& session, const commands::Command& command, Arguments arguments);
  [[nodiscard]] std::optional<Step> take_answers(Session& session, Wait& wait);
  [[nodiscard]] std::optional<Step> take_poll(Session& session, Wait& wait);
  void block(Session& session, Wait& wait);
  [[nodiscard]] Step ask(Session& session, Wait& wait);
  [[nodiscard]] Step retry(Session& session, Wait& wait);
  [[nodiscard]] Step sleep(Session& session, Wait& wait, std::uint64_t until_us = 0);
  [[nodiscard]] Step finish(Session& session, Wait& wait, Arguments arguments);
  [[nodiscard]] Step fail(Session& session, Wait& wait, std::string_view error);
  [[nodiscard]] bool has_timed_out(const Wait& wait) const;
  [[nodiscard]] bool has_turn(const Wait& wait) const;
  [[nodiscard]] bool is_consumed(SessionId id) const;
  void wake(SessionId id);
  void supersede(const std::string& once_id);
  void leave_line(const Wait& wait);
  void pass_turn_if_stalled(SessionId id);
  void end_attempt(Wait& wait);

  CommitProtocol& protocol_;
  ReadyQueue& ready_;
  Refusals& refusals_;
  ProxiedClients& proxied_;

  std::map<SessionId, Wait> waits_;
  // The requests that compete for the same elements, oldest first. Only the first one waits at the keys' shards, so
  // that a push does not make all of them take locks.
  std::map<std::string, std::map<std::uint64_t, SessionId>> lines_;
  std::uint64_t last_ticket_ = 0;
  std::set<std::pair<std::string, SessionId>> once_ids_;
  std::set<SessionId> trying_;
  std::set<std::pair<std::uint64_t, SessionId>> timers_;
  std::set<SessionId> awake_;  // resumed and not dispatched here yet; the dispatcher may refuse or redirect them
};

}  // namespace redraft::replica
