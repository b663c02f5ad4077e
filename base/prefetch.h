#pragma once

#include <cstddef>
#include <cstdint>

namespace redraft {

// Asks the processor for memory that is needed soon, and does not wait for it. Any address will do, also nullptr.
// Asking for many places and then using them costs a fraction of waiting for one after the other.
inline void prefetch(const void* begin, std::size_t size = 1) {
  constexpr std::uintptr_t kCacheLine = 64;
  const auto first = reinterpret_cast<std::uintptr_t>(begin);
  for (std::uintptr_t line = first & ~(kCacheLine - 1); line < first + size; line += kCacheLine) {
    __builtin_prefetch(reinterpret_cast<const void*>(line));  // NOLINT(performance-no-int-to-ptr)
    asm volatile("");                                         // GCC drops a loop or a call that only prefetches
  }
}

}  // namespace redraft
