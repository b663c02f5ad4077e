#include "server/replica/group/machine_memory.h"

#include <fmt/core.h>

#include <algorithm>

namespace redraft::replica {
namespace {

// A request is copied on its way through the log, and its keys take more memory than their serialized form.
constexpr std::uint64_t kMemoryPerImportedByte = 4;
constexpr std::uint64_t kCompressionRatioMax = 128;  // of LZF
// The next sample is due when this fraction of the free memory may have been used.
constexpr std::uint64_t kSamplesPerFreeMemory = 16;
constexpr std::uint64_t kBytesPerSampleMin = std::uint64_t{256} << 10;
constexpr std::uint64_t kBytesPerSampleMax = std::uint64_t{16} << 20;  // the limit may have been lowered

}  // namespace

void MachineMemory::sample() {
  process_ = host_.process();
  sampled_data_ = state_.store() == nullptr ? 0 : state_.store()->used_memory();
  new_bytes_ = 0;
  // The record is to have the use before a command, and before the first of its fragments.
  if (state_.fragments().all().empty() && !state_.record().running()) {
    state_.record().note_memory({process_.used_bytes(), process_.usable_memory_bytes});
  }
}

void MachineMemory::note_growth(std::uint64_t bytes) {
  new_bytes_ += bytes;
  const std::uint64_t data = state_.store() == nullptr ? 0 : state_.store()->used_memory();
  const std::uint64_t growth = new_bytes_ + std::max(data, sampled_data_) - sampled_data_;
  if (growth > std::clamp(process_.free_bytes() / kSamplesPerFreeMemory, kBytesPerSampleMin, kBytesPerSampleMax))
    sample();
}

bool MachineMemory::admits(std::uint64_t bytes) {
  note_growth(bytes * kCompressionRatioMax);
  return process_.has_room_for(bytes * kMemoryPerImportedByte);
}

bool MachineMemory::admits_compressed(std::uint64_t bytes) const {
  return process_.has_room_for(bytes * kCompressionRatioMax);
}

// Other processes may share the machine, so a script gets half of the free memory only if the data are large.
std::uint64_t MachineMemory::script_bytes() const {
  constexpr std::uint64_t kUsualBytes = std::uint64_t{1} << 30;
  if (process_.usable_memory_bytes == 0) return kUsualBytes + 4 * sampled_data_;
  const std::uint64_t free = process_.free_bytes();
  return std::min(std::clamp(kUsualBytes, free / 8, free / 5) + 4 * sampled_data_, free / 2) + 1;  // 0 means unknown
}

std::string MachineMemory::describe_shortage() const {
  return fmt::format("it uses {} MB of the {} MB that its machine allows", process_.used_bytes() >> 20,
                     process_.usable_memory_bytes >> 20);
}

}  // namespace redraft::replica
