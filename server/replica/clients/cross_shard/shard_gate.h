#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string_view>
#include <vector>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/shards/commit/commit_protocol.h"
#include "server/replica/state/shards/request_keys.h"

namespace redraft::replica {

// Makes requests wait while a cross-shard command or a slot move has locked their keys. A write waits before it is
// logged, so that a connection's commands keep their order. A read waits when its barrier has passed.
class ShardGate : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;
  static constexpr std::uint64_t kWaitMax_us = 5'000'000;

  enum class Passage : std::uint8_t {
    kPass,
    kWait,      // the request is tried again when a lock has ended
    kTimedOut,  // it has waited for kWaitMax_us
    kForeign,   // another shard serves one of its keys
  };

  ShardGate(const ClientServices& services, CommitProtocol& protocol, ReadyQueue& ready, Redirects& redirects);

  // Decides about the request that is being dispatched, and holds its session if it has to wait.
  [[nodiscard]] Passage admit(Session& session, const commands::Command& command, const RequestKeys& keys);
  // Holds the session and returns true if a lock has been proposed since its oldest pending read was dispatched. That
  // read may have to wait, which it cannot do once a later write of its connection is being applied.
  [[nodiscard]] bool hold_behind_reads(Session& session);
  // Decides about the session's oldest pending request, a read. Except for kPass and kWait, the reply has been written.
  [[nodiscard]] Passage admit_read(Session& session, const Pending& read, Arguments arguments) {
    const bool is_sharded = state_.store() != nullptr && state_.store()->shards().active();
    return is_sharded ? admit_sharded_read(session, read, arguments) : Passage::kPass;
  }

  // Returns true if the session's oldest pending request, a search, has to wait for a lock on the definitions. The lock
  // may belong to a change of the index that clients of another shard have already seen.
  [[nodiscard]] bool holds_search(Session& session, const Pending& search);

  // Lets the waiting requests try again if a lock has ended. `run_reads` continues a session's pending reads.
  void release(const std::function<void(Session&)>& run_reads);
  [[nodiscard]] bool work_is_left() const { return any_waiting() && lock_changes_ != protocol_.lock_changes(); }

  // Returns the feature level at which a proxied client's SCAN runs. Any shard may get its next cursor.
  [[nodiscard]] std::uint8_t level_for_scan() const;

  // Returns true while DBSIZE or KEYS holds back all writes, including those of scripts without declared keys.
  [[nodiscard]] bool pauses_writes() const { return protocol_.pauses().holds_all_writes(); }
  // Returns true if no simple command of the session has to wait here now.
  [[nodiscard]] bool admits_run(Session& session);

 private:
  [[nodiscard]] bool has_reads_before_lock(Session& session);
  [[nodiscard]] bool any_waiting() const { return !held_.empty() || !readers_.empty(); }
  [[nodiscard]] Passage admit_sharded_read(Session& session, const Pending& read, Arguments arguments);
  [[nodiscard]] bool has_recent_lock(bool (*matters)(const store::Lock&), std::uint64_t index) const;
  [[nodiscard]] Passage decide(const RequestKeys& keys, ShardWait::Start& wait, std::uint64_t request, bool may_write);
  // Returns true if a request that may write has to wait until DBSIZE or KEYS has read all shards.
  [[nodiscard]] bool meets_pause();

  CommitProtocol& protocol_;
  ReadyQueue& ready_;
  Redirects& redirects_;
  RequestKeys read_keys_;
  std::vector<SessionId> held_;     // in the order of their arrival
  std::vector<SessionId> readers_;  // the sessions whose oldest read waits
  std::uint64_t lock_changes_ = 0;
  std::uint64_t released_us_ = 0;
};

}  // namespace redraft::replica
