#include "server/net/allocator.h"

#include <cstddef>
#include <string_view>

extern "C" int mallctl(const char* name, void* old_value, std::size_t* old_size, void* new_value, std::size_t new_size)
    __attribute__((weak));
extern "C" void malloc_stats_print(void (*write)(void*, const char*), void* argument, const char* options)
    __attribute__((weak));

// All threads and sizes share one arena. Otherwise the space that the clients' buffers once needed is lost to the data,
// and a node with a memory limit fails long before it has used that much.
extern "C" {
const char* malloc_conf = "narenas:1,oversize_threshold:0";
}

namespace redraft::net {
namespace {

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
