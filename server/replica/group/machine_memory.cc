#include "server/replica/group/machine_memory.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace redraft::replica {
namespace {

// The next sample is due when this fraction of the free memory may have been used.
constexpr std::uint64_t kSamplesPerFreeMemory = 32;
constexpr std::uint64_t kBytesPerSampleMin = std::uint64_t{256} << 10;
constexpr std::uint64_t kBytesPerSampleMax = std::uint64_t{256} << 20;
constexpr std::uint64_t kDataPerSampleMax = std::uint64_t{16} << 20;  // the limit may have been lowered
constexpr std::uint64_t kBufferBytesMin = std::uint64_t{1} << 20;

}  // namespace

std::uint64_t MachineMemory::data_bytes() const {
  return state_.store() == nullptr ? 0 : state_.store()->used_memory();
}

void MachineMemory::sample() {
  process_ = host_.process();
  sampled_data_ = data_bytes();
  new_bytes_ = 0;
  // The footprint includes the buffers of clients, so it raises the overhead only along with the data.
  overhead_ =
      std::min(excess(process_.footprint_bytes, sampled_data_), overhead_ + excess(sampled_data_, peak_data_) / 2);
  peak_data_ = std::max(peak_data_, sampled_data_);
  divide();
  // The record is to have the use before a command, and before the first of its fragments.
  if (state_.fragments().all().empty() && !state_.record().running()) {
    state_.record().note_memory({process_.used_bytes(), process_.usable_memory_bytes});
  }
}

// A rise must be seen twice, because the proxy's thread has buffers too.
void MachineMemory::measure_overhead(std::uint64_t transient_bytes) {
  const std::uint64_t measured = excess(process_.footprint_bytes, sampled_data_ + transient_bytes);
  overhead_ = std::max(overhead_, std::min(measured, std::exchange(measured_overhead_, measured)));
  peak_data_ = sampled_data_;
  divide();
}

void MachineMemory::divide() {
  if (!known()) return;
  const std::uint64_t reserve = process_.reserve_bytes();
  // Many commands copy an element for a moment, also at apply. The node's own memory suffices only for a short one.
  const std::uint64_t for_copy = excess(state_.store() == nullptr ? 0 : state_.store()->longest_element(), reserve / 8);
  const std::uint64_t unused = excess(physical_data_max(), sampled_data_);
  const std::uint64_t withheld = std::min(for_copy, excess(unused, reserve));
  const std::uint64_t left = unused - withheld;
  own_bytes_ = std::min(reserve, left) / 2;
  budget_ = left - own_bytes_;
  free_ = excess(process_.free_bytes(), withheld);
  queue_bytes_ = std::max(own_bytes_ / 8, kBufferBytesMin);
  // New keys may reuse the gaps that deleted ones have left. The limit ignores small changes, so that it is steady.
  const std::uint64_t fitting =
      excess(physical_data_max() + std::min(process_.fragmented_bytes, reserve / 4), reserve + for_copy) + 1;
  if (fitting + reserve / 16 < automatic_data_max_ || fitting > automatic_data_max_ + reserve / 8)
    automatic_data_max_ = fitting;
}

void MachineMemory::note_growth(std::uint64_t bytes) {
  const std::uint64_t data = data_bytes();
  const std::uint64_t change = excess(data, sampled_data_) + excess(sampled_data_, data);
  const std::uint64_t interval =
      std::clamp(process_.free_bytes() / kSamplesPerFreeMemory, kBytesPerSampleMin, kBytesPerSampleMax);
  if (change + new_bytes_ > interval || change > kDataPerSampleMax) sample();
  new_bytes_ += bytes;
}

std::uint64_t MachineMemory::data_max() const {
  const std::uint64_t configured = settings_.values().data_memory_max;
  if (is_automatic()) return automatic_data_max_;
  return configured == 0 ? kUnlimited : std::min(configured, kUnlimited);
}

// Other processes may share the machine, so a script gets its full share only if the data are large. That is two fifths
// of the free memory, since a value is also in the replies of the call and of the script.
std::uint64_t MachineMemory::script_bytes() const {
  constexpr std::uint64_t kUsualBytes = std::uint64_t{1} << 30;
  if (!known()) return kUsualBytes + 4 * sampled_data_;
  const std::uint64_t free = free_with_quarters(1);
  return std::min(std::clamp(kUsualBytes, free / 8, free / 5) + 4 * sampled_data_, free / 5 * 2) + kBufferBytesMin;
}

std::string MachineMemory::describe_shortage() const {
  return fmt::format("it uses {} MB of the {} MB that its machine allows", process_.footprint_bytes >> 20,
                     process_.usable_memory_bytes >> 20);
}

}  // namespace redraft::replica
