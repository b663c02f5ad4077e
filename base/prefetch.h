#pragma once

#include <cstddef>
#include <cstdint>

namespace redraft {

// Prefetches memory into the CPU cache without waiting for it. Any address is allowed, including nullptr. Prefetching
// many addresses before using them is much cheaper than taking one cache miss after another.
inline void prefetch(const void* begin, std::size_t size = 1) {
  constexpr std::uintptr_t kCacheLine = 64;
  const auto first = reinterpret_cast<std::uintptr_t>(begin);
  for (std::uintptr_t line = first & ~(kCacheLine - 1); line < first + size; line += kCacheLine) {
    __builtin_prefetch(reinterpret_cast<const void*>(line));  // NOLINT(performance-no-int-to-ptr)
    asm volatile("");                                         // GCC drops a loop or a call that only prefetches
  }
}

}  // namespace redraft
