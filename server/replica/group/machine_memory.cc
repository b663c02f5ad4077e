#include "server/replica/group/machine_memory.h"

#include <fmt/core.h>

#include <algorithm>

namespace redraft::replica {
namespace {

// An import leaves this much free, or an eighth of a large machine, for the log, snapshots and the imports in flight.
constexpr std::uint64_t kImportReserve = std::uint64_t{64} << 20;
// A request is copied on its way through the log, and its keys take more memory than their serialized form.
constexpr std::uint64_t kMemoryPerImportedByte = 4;
// The next sample is due when this fraction of the free memory may have been used.
constexpr std::uint64_t kSamplesPerFreeMemory = 16;
constexpr std::uint64_t kBytesPerSampleMin = std::uint64_t{256} << 10;

}  // namespace

void MachineMemory::sample() {
  process_ = host_.process();
  sampled_data_ = state_.store() == nullptr ? 0 : state_.store()->used_memory();
  new_bytes_ = 0;
  // The fragments of a command are that command's use of memory.
  if (state_.fragments().all().empty()) state_.record().note_memory({used(), process_.usable_memory_bytes});
}

std::uint64_t MachineMemory::used() const {
  return process_.allocator_allocated_bytes != 0 ? process_.allocator_allocated_bytes : process_.resident_bytes;
}

std::uint64_t MachineMemory::free() const {
  return process_.usable_memory_bytes - std::min(process_.usable_memory_bytes, used());
}

bool MachineMemory::is_sample_due(std::uint64_t bytes) {
  new_bytes_ += bytes;
  const std::uint64_t growth = std::max(state_.store()->used_memory(), sampled_data_) - sampled_data_;
  return new_bytes_ + growth > std::max(free() / kSamplesPerFreeMemory, kBytesPerSampleMin);
}

void MachineMemory::before_entry(std::uint64_t bytes) {
  if (is_sample_due(bytes)) sample();
}

bool MachineMemory::admits(std::uint64_t bytes) {
  const std::uint64_t needed = bytes * kMemoryPerImportedByte;
  if (is_sample_due(needed) && !state_.record().running()) sample();
  const std::uint64_t usable = process_.usable_memory_bytes;
  return usable == 0 || needed + std::min(std::max(usable / 8, kImportReserve), usable / 2) <= free();
}

std::string MachineMemory::describe_shortage() const {
  return fmt::format("it uses {} MB of the {} MB that its machine allows", used() >> 20,
                     process_.usable_memory_bytes >> 20);
}

}  // namespace redraft::replica
