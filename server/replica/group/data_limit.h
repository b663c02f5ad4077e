#pragma once

#include <cstdint>
#include <optional>

#include "raft/configuration.h"
#include "server/replica/group/machine_memory.h"
#include "server/replica/peers/peers.h"

namespace redraft::replica {

// The size of the data that this node and a quorum can hold. Unlike maxmemory it is always there, and evicts nothing.
class DataLimit {
 public:
  using Grant = commands::MemoryBudget::MachineGrant;

  // Both arguments must outlive this object.
  DataLimit(const MachineMemory& machine, const StateMachine& state) : machine_(machine), state_(state) {}

  // Notes what the other voters have last reported.
  void survey(const raft::Configuration& members, const Peers& peers);
  // Call it after each entry. The data of a release without the limit may keep their size.
  void note_applied(bool is_inherited);

  [[nodiscard]] std::uint64_t bytes() const;
  // Returns how far one write may exceed the limit.
  [[nodiscard]] std::uint64_t margin() const { return machine_.buffer_bytes(); }
  [[nodiscard]] std::uint64_t headroom() const { return excess(bytes(), state_.store()->used_memory()); }

  // Returns the grant that the leader must log before a write, unless its last one is still good. `uncharged` is the
  // size of the ordinary writes in flight.
  [[nodiscard]] std::optional<Grant> next_grant(std::uint64_t uncharged);
  void forget_grant() { granted_.reset(); }

 private:
  const MachineMemory& machine_;
  const StateMachine& state_;
  std::uint64_t quorum_data_max_ = MachineMemory::kUnlimited;
  std::uint64_t quorum_capacity_ = MachineMemory::kUnlimited;
  std::uint64_t inherited_bytes_ = 0;
  std::optional<Grant> granted_;
};

}  // namespace redraft::replica
