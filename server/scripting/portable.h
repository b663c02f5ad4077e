#pragma once

#include "server/scripting/environment.h"

struct lua_State;

// Makes the numbers in scripts independent of the processor, so that x86-64 and arm64 nodes store the same
// (docs/internals/decisions/0024-processors.md).
namespace redraft::scripting {

// While an object exists, it selects the results of the functions below on its thread. Otherwise they are kNative.
class PortableNumbers {
 public:
  explicit PortableNumbers(Numbers numbers) { numbers_ = numbers; }
  // For compiling and loading code.
  explicit PortableNumbers(Environment environment)
      : PortableNumbers(environment >= Environment::kRedis8OwnMath ? Numbers::kOwnMath : Numbers::kNative) {}
  ~PortableNumbers() { numbers_ = Numbers::kNative; }
  PortableNumbers(const PortableNumbers&) = delete;
  PortableNumbers& operator=(const PortableNumbers&) = delete;

  [[nodiscard]] static bool uses_own_math() { return numbers_ == Numbers::kOwnMath; }
#if defined(__x86_64__)
  [[nodiscard]] static bool enabled() { return numbers_ != Numbers::kNative; }
#else
  // Other processors have no earlier results to keep, and the portable ones are the closest to those of x86-64.
  [[nodiscard]] static bool enabled() { return true; }
#endif

 private:
  static inline thread_local Numbers numbers_ = Numbers::kNative;
};

// Returns `number`, but for a computed NaN the one that x86-64 gives for 0/0. Call it wherever a NaN's sign would show.
[[nodiscard]] double portable_nan(double number);

// Returns the work, in steps, of the numbers that Lua has converted to text on this thread since the last call.
std::uint64_t take_formatting_work();

// Adds the transcendental functions to the table on top of the stack.
void add_rounded_functions(lua_State* lua);
[[nodiscard]] double rounded_power(double base, double exponent);

// Changes the arguments of string.format on the stack, so that the result does not depend on how the processor converts
// negative and huge numbers to integers.
void make_format_portable(lua_State* lua);

}  // namespace redraft::scripting
