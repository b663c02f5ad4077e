#include <sys/mman.h>

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <new>

#include "server/net/allocator.h"

// The first access to each page causes a page fault. With 4 KiB pages, the faults for a 100 MB value take longer than
// copying it, and no other client is served meanwhile. So large blocks request 2 MiB huge pages, where the kernel
// provides them on demand (/sys/kernel/mm/transparent_hugepage/enabled). Redis avoids huge pages because it forks; this
// server does not fork.

namespace {

constexpr std::size_t kHugePage = std::size_t{2} << 20;

void request_huge_pages(void* block, std::size_t size) noexcept {
  const auto begin = reinterpret_cast<std::uintptr_t>(block);
  const std::uintptr_t first = (begin + kHugePage - 1) & ~(kHugePage - 1);
  const std::uintptr_t end = (begin + size) & ~(kHugePage - 1);
  if (first < end) madvise(reinterpret_cast<void*>(first), end - first, MADV_HUGEPAGE);  // only a hint
}

}  // namespace

void* operator new(std::size_t size) {
  void* block = std::malloc(size);
  for (; block == nullptr; block = std::malloc(size)) {
    const std::new_handler handler = std::get_new_handler();
    if (handler == nullptr) throw std::bad_alloc();
    handler();
  }
  if (size >= 2 * kHugePage) [[unlikely]] {
    redraft::net::return_free_pages(size);
    request_huge_pages(block, size);
  }
  return block;
}

void operator delete(void* block) noexcept {
  std::free(block);
}

void operator delete(void* block, std::size_t) noexcept {
  std::free(block);
}
