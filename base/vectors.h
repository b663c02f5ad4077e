#pragma once

#include <cstdint>

namespace redraft {

// One register of AVX2, or two of SSE2 or NEON. Do not pass one by value, because the calling convention would depend
// on the processor.
using VectorBytes [[gnu::vector_size(32)]] = std::uint8_t;
using VectorWords [[gnu::vector_size(32)]] = std::uint64_t;

// A value at any address, within bytes of another type.
template <class Value>
struct [[gnu::packed, gnu::may_alias]] Unaligned {
  Value value;
};

#if defined(__x86_64__)
template <class Loop>
[[gnu::target("avx2"), gnu::flatten]] auto run_with_avx2(Loop loop) {
  return loop();
}
#endif

// Calls `loop`, compiled for AVX2 if the processor has it. The loop must only compute with integers, so that its result
// is the same everywhere.
template <class Loop>
auto run_vectorized(Loop loop) {
#if defined(__x86_64__)
  if (__builtin_cpu_supports("avx2")) return run_with_avx2(loop);
#endif
  return loop();
}

}  // namespace redraft
