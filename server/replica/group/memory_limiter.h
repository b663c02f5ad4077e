#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "server/replica/group/data_limit.h"
#include "server/replica/group/eviction.h"
#include "server/replica/group/reservations.h"
#include "server/replica/host.h"
#include "server/replica/settings/settings.h"
#include "server/replica/state/state_machine.h"

namespace redraft::replica {

// Enforces maxmemory and the DataLimit on the leader, using the leader's own measure of the data set's size. The leader
// evicts keys, and delays or refuses writes before proposing them. For open-ended writes, whose size is not known in
// advance, it grants a memory budget that they are charged against when applied (redis-semantics, "Memory").
class MemoryLimiter {
 public:
  enum class Admission : std::uint8_t { kPropose, kWait, kRefuse };

  // The limiter's view of the Group that owns it. The functions are those of Group.
  class Owner {
   public:
    virtual ~Owner() = default;
    [[nodiscard]] virtual bool applying() const = 0;
    [[nodiscard]] virtual bool settled() const = 0;
    [[nodiscard]] virtual bool leading() const = 0;
    [[nodiscard]] virtual bool may_close() const = 0;
    [[nodiscard]] virtual bool disk_full() const = 0;
    virtual std::uint64_t log(commands::CommandId id, const std::vector<std::string>& words) = 0;
  };

  // Evictions and grants are logged through `group`.
  MemoryLimiter(Host& host, const Settings& settings, StateMachine& state, MachineMemory& machine, Owner& group)
      : host_(host), settings_(settings), state_(state), machine_(machine), group_(group) {}

  void adopt_settings();
  // Nothing is evicted during CLIENT PAUSE.
  void pause_writes(bool paused) { writes_paused_ = paused; }
  [[nodiscard]] bool writes_paused() const { return writes_paused_; }
  [[nodiscard]] const commands::MemoryLimit& limit() const { return eviction_.limit(); }
  [[nodiscard]] DataLimit& data_limit() { return data_limit_; }
  // Returns true if ordinary writes must be checked: there is a maxmemory, or the machines are nearly full.
  [[nodiscard]] bool has_limit(std::uint64_t unapplied_bytes) const {
    return eviction_.limits() || unapplied_bytes >= unchecked_bytes_;
  }
  // Returns true if the DataLimit, and not maxmemory, is the reason to refuse a write of that size.
  [[nodiscard]] bool exceeds_data_limit(std::uint64_t bytes = 0) const;

  void make_room(std::uint64_t wanted);
  // Returns true while an eviction is proposed but not applied.
  [[nodiscard]] bool evicting() const { return eviction_.under_way(); }
  [[nodiscard]] bool lacks_memory() const;
  // Returns true if a write fits in memory together with the writes in flight. `unproposed` is the size in bytes of the
  // admitted writes that are not in a batch yet.
  [[nodiscard]] bool has_memory_for(const commands::MemoryDemand& demand, std::uint64_t unproposed) const;
  // Evicts keys to make space for a write of `bytes`, and decides whether the write is proposed, waits or is refused.
  [[nodiscard]] Admission admit(std::uint64_t bytes, std::uint64_t unproposed);
  // Updates the memory budget before a write of unknown size is logged. `uncharged` is the size in bytes of the
  // ordinary writes in the same transaction.
  void grant(std::uint64_t uncharged);
  // Updates only the part of the budget that the machines set.
  void grant_for_machines();
  void reserve(std::uint64_t batch, const commands::MemoryDemand& demand) { reservations_.add(batch, demand); }

  // One of this node's batches was applied, and `charged` bytes were charged to the memory budget for it.
  void batch_applied(std::uint64_t batch, std::int64_t charged) { reservations_.applied(batch, charged); }
  void evictions_applied(std::uint64_t bytes) { eviction_.applied(bytes); }
  void term_began() { eviction_.forget(); }
  // Forgets the memory reservations and the last granted budget. Call it when maxmemory or the leader changes.
  void reset_budget();

 private:
  using Grant = commands::MemoryBudget::Grant;

  [[nodiscard]] bool eviction_is_suspended() const;
  [[nodiscard]] bool awaits_garbage() const;

  Host& host_;
  const Settings& settings_;
  StateMachine& state_;
  MachineMemory& machine_;
  Owner& group_;
  DataLimit data_limit_{machine_, state_};
  Eviction eviction_;
  Reservations reservations_;
  std::optional<Grant> granted_;  // the last grant that this leader logged
  bool writes_paused_ = false;
  std::uint64_t unchecked_bytes_ = MachineMemory::kUnlimited;  // so many bytes of writes in flight surely fit
};

}  // namespace redraft::replica
