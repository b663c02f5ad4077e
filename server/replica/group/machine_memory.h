#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "server/replica/host.h"
#include "server/replica/settings/settings.h"
#include "server/replica/state/state_machine.h"

namespace redraft::replica {

// Returns a - b, or 0 if b is larger.
[[nodiscard]] constexpr std::uint64_t excess(std::uint64_t a, std::uint64_t b) {
  return a - std::min(a, b);
}

// Divides the memory of this node's machine, whatever maxmemory is (docs/internals/decisions/0038-memory-budget.md):
//
//     | data | overhead | the clients' budget | the node's own queues |
//
// The overhead is whatever else lasts, such as search indexes and fragmentation. The process is measured, so memory
// counts in whatever form it is held. A sample takes several system calls, so the more is free, the fewer are taken.
class MachineMemory {
 public:
  static constexpr std::uint64_t kUnlimited = std::uint64_t{1} << 56;

  // All arguments must outlive this object.
  MachineMemory(Host& host, const Settings& settings, StateMachine& state)
      : host_(host), settings_(settings), state_(state) {}

  // Measures the process, and notes the result in the apply record.
  void sample();
  // Call it once a second, if all memory that does not last is known to be at most `transient_bytes`.
  void measure_overhead(std::uint64_t transient_bytes);
  // Call it before allocating about that much. It takes a sample if one is due.
  void note_growth(std::uint64_t bytes);
  [[nodiscard]] const local::ProcessView& process() const { return process_; }
  // Returns false if the host does not report its memory. Nothing is limited then.
  [[nodiscard]] bool known() const { return process_.usable_memory_bytes != 0; }

  // Returns the largest Store::used_memory that this node accepts: data-memory-max, or what the machine can hold.
  [[nodiscard]] std::uint64_t data_max() const;
  [[nodiscard]] bool is_automatic() const { return settings_.values().data_memory_max == ~std::uint64_t{0}; }
  // Returns the size of the data that would fill the machine completely.
  [[nodiscard]] std::uint64_t physical_data_max() const { return excess(process_.usable_memory_bytes, overhead_); }
  // Returns the clients' budget, and the part of it that is free.
  [[nodiscard]] std::uint64_t budget() const { return budget_; }
  [[nodiscard]] std::uint64_t free_budget() const { return excess(free_, own_bytes_ + new_bytes_); }
  // Returns the free budget plus a `share` of the node's own memory, in quarters, for work that cannot wait.
  [[nodiscard]] std::uint64_t free_with_quarters(std::uint64_t share) const {
    return excess(free_ + own_bytes_ / 4 * share, own_bytes_ + new_bytes_);
  }
  // Returns true if a snapshot's buffers and the entries that a leader may have in flight would barely fit together.
  [[nodiscard]] bool is_exhausted() const { return known() && free_ < (std::uint64_t{16} << 20); }
  // Returns the memory for the data and one logged request together.
  [[nodiscard]] std::uint64_t capacity() const { return sampled_data_ + budget_ + own_bytes_ / 4; }
  // Returns the bound of each of the node's own queues, such as the uncommitted or the unapplied entries.
  [[nodiscard]] std::uint64_t buffer_bytes() const { return std::min(queue_bytes_, kBufferBytesMax); }
  // The same for a queue whose usual bound an operator can raise.
  [[nodiscard]] std::uint64_t queue_bytes() const { return queue_bytes_; }
  // Returns how much memory one script may take, which is never 0.
  [[nodiscard]] std::uint64_t script_bytes() const;
  // Returns how many entries a restart can replay. Each takes about 64 bytes, and together they get half of the
  // reserve.
  [[nodiscard]] std::uint64_t log_entries_max() const { return known() ? process_.reserve_bytes() / 128 : kUnlimited; }
  // Returns the reason for a refusal, with this node's figures.
  [[nodiscard]] std::string describe_shortage() const;

 private:
  static constexpr std::uint64_t kBufferBytesMax = std::uint64_t{64} << 20;

  [[nodiscard]] std::uint64_t data_bytes() const;
  void divide();

  Host& host_;
  const Settings& settings_;
  StateMachine& state_;
  local::ProcessView process_;
  std::uint64_t sampled_data_ = 0;  // Store::used_memory at the last sample
  std::uint64_t peak_data_ = 0;     // its highest value since the overhead was measured
  std::uint64_t new_bytes_ = 0;     // reported since the last sample
  std::uint64_t overhead_ = 0;
  std::uint64_t measured_overhead_ = kUnlimited;  // a second ago
  std::uint64_t automatic_data_max_ = kUnlimited;
  std::uint64_t free_ = kUnlimited;
  std::uint64_t budget_ = kUnlimited;
  std::uint64_t own_bytes_ = 0;
  std::uint64_t queue_bytes_ = kUnlimited;
};

}  // namespace redraft::replica
