#include "server/net/allocator.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdlib>
#include <string_view>

extern "C" int mallctl(const char* name, void* old_value, std::size_t* old_size, void* new_value, std::size_t new_size)
    __attribute__((weak));
extern "C" void malloc_stats_print(void (*write)(void*, const char*), void* argument, const char* options)
    __attribute__((weak));

// All threads and sizes share one arena. Otherwise the space that the clients' buffers once needed is lost to the data,
// and a node with a memory limit fails long before it has used that much. The pieces of long strings get slabs of
// two pages, because the metadata of one-page slabs take 3 % of their memory.
extern "C" {
const char* malloc_conf = "narenas:1,oversize_threshold:0,slab_sizes:2048-2048:2|4096-4096:2";
}

namespace redraft::net {
namespace {

std::atomic<std::uint64_t> usable_memory = 0;
std::atomic<std::uint64_t> lowest_since_purge = 0;
std::atomic<bool> has_huge_pages = true;

std::uint64_t statistic(const char* name) {
  std::size_t value = 0;
  std::size_t size = sizeof(value);
  return mallctl != nullptr && mallctl(name, &value, &size, nullptr, 0) == 0 ? value : 0;
}

}  // namespace

std::uint64_t allocated_bytes() {
  std::uint64_t epoch = 1;  // advancing the epoch refreshes jemalloc's statistics
  std::size_t size = sizeof(epoch);
  if (mallctl != nullptr) mallctl("epoch", &epoch, &size, &epoch, size);
  return statistic("stats.allocated");
}

std::uint64_t heap_address_space() {
  return statistic("stats.mapped") + statistic("stats.retained");
}

std::uint64_t active_bytes() {
  return statistic("stats.active");
}

std::uint64_t metadata_bytes() {
  return statistic("stats.metadata");
}

std::uint64_t heap_resident_bytes() {
  return statistic("stats.resident");
}

// The first call comes after the process's last fork.
std::uint64_t anonymous_bytes() {
  static const int statm = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
  std::array<char, 128> text{};
  if (pread(statm, text.data(), text.size() - 1, 0) <= 0) return 0;
  std::array<std::uint64_t, 3> pages{};  // mapped, resident, and of files
  char* next = text.data();
  for (std::uint64_t& count : pages) count = std::strtoull(next, &next, 10);
  return (pages[1] - pages[2]) * static_cast<std::uint64_t>(getpagesize());
}

void set_usable_memory(std::uint64_t bytes) {
  usable_memory = bytes;
}

void return_free_pages(std::uint64_t coming) {
  if (mallctl == nullptr || usable_memory == 0) return;
  const std::uint64_t resident = anonymous_bytes();
  lowest_since_purge = std::min(lowest_since_purge.load(), resident);
  // One touched byte makes a whole huge page resident, which jemalloc neither counts nor returns.
  if (resident + coming + std::max<std::uint64_t>(usable_memory / 4, 1 << 30) > usable_memory &&
      has_huge_pages.exchange(false)) {
    prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
  }
  // Close to the limit, one allocation can take all that is left, so deleted data must make room before that.
  if (resident + coming < std::min((lowest_since_purge + usable_memory) / 2, usable_memory / 32 * 31)) return;
  mallctl("arena.0.purge", nullptr, nullptr, nullptr, 0);
  lowest_since_purge = anonymous_bytes();
}

std::string allocator_name() {
  const char* version = nullptr;
  std::size_t size = sizeof(version);
  if (mallctl == nullptr || mallctl("version", &version, &size, nullptr, 0) != 0) return "libc";
  const std::string_view full = version;  // such as "5.3.0-0-g54eaed1d"
  return "jemalloc-" + std::string(full.substr(0, full.find('-')));
}

std::string allocator_report() {
  std::string report;
  const auto append = [](void* to, const char* text) noexcept { static_cast<std::string*>(to)->append(text); };
  if (malloc_stats_print != nullptr) malloc_stats_print(append, &report, nullptr);
  return report;
}

void free_memory_in_background() {
  bool on = true;
  if (mallctl != nullptr) mallctl("background_thread", nullptr, nullptr, &on, sizeof(on));
}

}  // namespace redraft::net
