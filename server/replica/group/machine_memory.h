#pragma once

#include <cstdint>
#include <string>

#include "server/replica/host.h"
#include "server/replica/state/state_machine.h"

namespace redraft::replica {

// Compares the memory of this process with what its machine allows, whatever maxmemory is. A sample takes several
// system calls, so the more memory is free, the fewer samples are taken.
class MachineMemory {
 public:
  // Both arguments must outlive this object.
  MachineMemory(Host& host, StateMachine& state) : host_(host), state_(state) {}

  // Measures the process, and notes the result in the apply record.
  void sample();
  [[nodiscard]] const local::ProcessView& process() const { return process_; }

  // Takes a sample if the data, and the entries and replies that are reported here, have grown enough since the last.
  void note_growth(std::uint64_t bytes);
  // Returns true if this node has enough memory to import serialized keys of this size.
  [[nodiscard]] bool admits(std::uint64_t bytes);
  // Returns true if it has enough even if they are compressed as far as possible.
  [[nodiscard]] bool admits_compressed(std::uint64_t bytes) const;
  // Returns how much memory one script may take, which is never 0.
  [[nodiscard]] std::uint64_t script_bytes() const;
  // Returns the reason for a refusal, with this node's figures.
  [[nodiscard]] std::string describe_shortage() const;

 private:
  Host& host_;
  StateMachine& state_;
  local::ProcessView process_;
  std::uint64_t sampled_data_ = 0;  // Store::used_memory at the last sample
  std::uint64_t new_bytes_ = 0;     // reported since the last sample
};

}  // namespace redraft::replica
