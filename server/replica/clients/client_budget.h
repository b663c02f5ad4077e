#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/clients/running_command.h"
#include "server/replica/clients/waiting_clients.h"

namespace redraft::replica {

// Shares MachineMemory::budget among this node's clients (docs/internals/decisions/0038-memory-budget.md). Small
// requests and replies always pass. Large ones pass while much of the budget is free, and otherwise wait for their turn
// (Hold::kBudget). While some wait, the clients that hold memory and make no progress are closed.
class ClientBudget : private ClientComponent {
 public:
  using Admission = Group::Admission;
  static constexpr std::size_t kSmallBytes = std::size_t{32} << 10;
  static constexpr std::string_view kRequestError = "OOM the request is too large for the free memory.";

  ClientBudget(const ClientServices& services, const RunningCommand& running, Closer& closer);

  // Puts the session's replies under the budget.
  void connected(Session& session);

  // Call it after a read of `bytes` from the session's socket. While the budget is used up, only a few clients are read
  // in each event loop iteration, so that eviction keeps up with them.
  void received(Session& session, std::size_t bytes);

  // The next three hold the session if they return kWait.
  // Decides whether a session that buffers `held` bytes of requests may receive `missing` more.
  [[nodiscard]] Admission admit_input(Session& session, std::uint64_t held, std::uint64_t missing);
  // Decides whether a write may be logged that surely needs `bytes`, and perhaps `reply_bytes` too.
  [[nodiscard]] Admission admit_write(Session& session, std::uint64_t bytes, std::uint64_t reply_bytes);
  // Decides about a read that has lacked memory, and needs at least `bytes`.
  [[nodiscard]] Admission retry_read(Session& session, std::uint64_t bytes);
  // Keeps `bytes` free until the session's newest request is answered.
  void reserve(Session& session, std::uint64_t bytes);
  // Keeps `bytes` free for a cross-shard request, which frees them itself because such requests end in any order.
  void reserve_for_shards(Session& session, std::uint64_t bytes);
  void free_for_shards(std::uint64_t bytes);
  // A request is in memory as it was received, as it is logged, and as the value that it stores.
  [[nodiscard]] std::uint64_t request_bytes_max() const {
    return std::max<std::uint64_t>(machine_.budget() / 3, 2 * kPayloadMax);
  }
  // Returns the working memory that a read may take now.
  [[nodiscard]] std::uint64_t read_bytes() const {
    return machine_.known() ? std::max<std::uint64_t>(free_bytes(), kPayloadMax) : commands::kNoTransientMax;
  }

  // Calls `resume` for the sessions whose turn has come. Call it in each event loop iteration.
  void release(const std::function<void(Session&)>& resume);
  // Call it once a second, after a sample. `writes_wait` means that writes wait for memory for their data, and
  // `writes_advance` that one of them has ended its wait since the last call.
  void tick(bool writes_wait, bool writes_advance);
  [[nodiscard]] std::size_t waiting() const { return waiting_.size() + throttled_.size(); }
  // Returns true if writes have waited so long for the budget that closing stalled clients cannot have helped.
  [[nodiscard]] bool stays_exhausted() const { return exhausted_s_ > kWriteWaitMax_s; }

 private:
  static constexpr std::uint32_t kWriteWaitMax_s = 15;

  using Turn = BudgetUse::Turn;
  struct Need {
    std::uint64_t bytes = 0;
    std::uint64_t reply_bytes = 0;  // an estimate, so the request may run without them if nobody else needs memory
    bool receives = false;          // it keeps its turn until its request or transaction is complete
  };
  struct Reservation {
    SessionId session = kNoSession;
    std::uint64_t request = 0;
    std::uint64_t bytes = 0;
  };

  [[nodiscard]] std::uint64_t free_bytes() const { return excess(machine_.free_budget(), reserved_); }
  [[nodiscard]] bool passes(const Session& session, std::uint64_t bytes, std::uint64_t kept_free);
  [[nodiscard]] bool may_grow_reply(const Session& session, std::size_t size, std::size_t more);
  [[nodiscard]] Admission wait(Session& session, const Need& need);
  [[nodiscard]] Turn turn_of(const Need& need) const;
  [[nodiscard]] WaitingClients<Need>::Position next_waiter() const;
  void end_turns();
  void resume_throttled();
  void evict_stalled(Victims<Session>& stalled, Session* receiver);
  void evict_largest();
  void evict(Session& session);

  const ShardLinks& shard_links_;
  MachineMemory& machine_;
  const RunningCommand& running_;
  Closer& closer_;

  WaitingClients<Need> waiting_;
  WaitingClients<> throttled_;
  std::deque<Reservation> reservations_;  // in the order of the log
  std::uint64_t reserved_ = 0;
  std::uint64_t reserved_for_shards_ = 0;  // a part of `reserved_`
  SessionId receiver_ = kNoSession;        // it has its turn for an incomplete request or transaction
  std::uint64_t received_request_ = 0;     // the number of its last request before that
  std::uint64_t progress_us_ = 0;          // when the first waiter became the first, or memory was last seen to drain
  std::size_t unsent_at_tick_ = 0;
  std::uint64_t noted_traffic_ = 0;  // the bytes of requests and replies that have been reported as growth
  std::uint32_t exhausted_s_ = 0;    // how long writes have waited without progress, or with no budget free
  std::uint64_t turn_input_bytes_ = 0;
  std::uint64_t next_eviction_us_ = 0;
  std::uint64_t last_turn_us_ = 0;
  std::uint64_t turns_since_judged_ = 0;  // event loop iterations since the progress of clients was last checked
};

}  // namespace redraft::replica
