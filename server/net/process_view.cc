#include "server/net/process_view.h"

#include <sys/resource.h>
#include <sys/sysinfo.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <string>

#include "server/net/allocator.h"
#include "server/net/cgroup.h"

namespace redraft::net {
namespace {

std::uint64_t configured_memory_max = UINT64_MAX;

std::string executable_path() {
  std::array<char, 4096> path{};
  const ssize_t size = readlink("/proc/self/exe", path.data(), path.size());
  return size < 0 ? std::string() : std::string(path.data(), static_cast<std::size_t>(size));
}

std::string system_name() {
  utsname name{};
  if (uname(&name) != 0) return {};
  return std::string(name.sysname) + " " + name.release + " " + name.machine;
}

struct MappedBytes {
  std::uint64_t total = 0;
  std::uint64_t resident = 0;
  std::uint64_t data = 0;
};

MappedBytes read_mapped_bytes() {
  MappedBytes pages;
  std::uint64_t other = 0;
  std::ifstream("/proc/self/statm") >> pages.total >> pages.resident >> other >> other >> other >> pages.data;
  const auto page = static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE));
  return {pages.total * page, pages.resident * page, pages.data * page};
}

// Applies `ulimit -d` or `-v`. `counted` is the present use that the limit counts, which includes the threads' stacks.
void apply_limit(int resource, std::uint64_t counted, replica::local::ProcessView& view) {
  rlimit limit{};
  if (getrlimit(resource, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) return;
  const std::uint64_t left = limit.rlim_cur - std::min<std::uint64_t>(limit.rlim_cur, counted);
  view.mappable_bytes = std::min(view.mappable_bytes, left);
  view.usable_memory_bytes =
      std::min(view.usable_memory_bytes, left + std::max(heap_address_space(), view.used_bytes()));
}

std::uint64_t to_microseconds(const timeval& time) {
  return static_cast<std::uint64_t>(time.tv_sec) * 1000000 + static_cast<std::uint64_t>(time.tv_usec);
}

}  // namespace

void limit_usable_memory(std::uint64_t bytes) {
  configured_memory_max = bytes;
}

replica::local::ProcessView read_process_view() {
  replica::local::ProcessView view;
  view.process_id = static_cast<std::uint64_t>(getpid());
  view.executable = executable_path();
  view.system_name = system_name();
  view.compiler_version = __VERSION__;
  view.allocator = allocator_name();
  const MappedBytes mapped = read_mapped_bytes();
  view.resident_bytes = mapped.resident;
  view.allocator_allocated_bytes = allocated_bytes();
  struct sysinfo system {};
  if (sysinfo(&system) == 0) view.system_memory_bytes = std::uint64_t{system.totalram} * system.mem_unit;
  view.usable_memory_bytes =
      std::min({view.system_memory_bytes, read_cgroup_memory_limit().value_or(UINT64_MAX), configured_memory_max});
  apply_limit(RLIMIT_DATA, mapped.data, view);
  apply_limit(RLIMIT_AS, mapped.total, view);
  set_usable_memory(view.usable_memory_bytes);
  return_free_pages();
  view.footprint_bytes = anonymous_bytes();
  if (const std::uint64_t active = active_bytes(); active != 0) {
    const std::uint64_t outside_heap = view.footprint_bytes - std::min(view.footprint_bytes, heap_resident_bytes());
    // ulimit also counts the pages that were never touched.
    const bool has_ulimit = view.mappable_bytes != UINT64_MAX;
    view.footprint_bytes =
        std::min(has_ulimit ? UINT64_MAX : view.footprint_bytes, active + metadata_bytes() + outside_heap);
    view.fragmented_bytes = active - std::min(active, view.allocator_allocated_bytes);
  }
  rusage usage{};
  if (getrusage(RUSAGE_SELF, &usage) == 0) {
    view.user_cpu_us = to_microseconds(usage.ru_utime);
    view.system_cpu_us = to_microseconds(usage.ru_stime);
  }
  return view;
}

}  // namespace redraft::net
