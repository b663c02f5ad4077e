#pragma once

#include <cstdint>

namespace redraft::scripting {

// The globals that Lua code sees. An environment must not change once it is released: scripts can observe even the
// addresses of its objects, through the order of `pairs`.
enum class Environment : std::uint8_t {
  kRedis7,  // before feature level 3
  kRedis8,  // adds `server`, `os.clock` and `cjson.decode_array_with_array_mt`
  // From feature level 4. It has the same globals, and computes with Numbers::kOwnMath while code is compiled and
  // loaded.
  kRedis8OwnMath,
};

// How a script computes (docs/internals/decisions/0024-processors.md).
enum class Numbers : std::uint8_t {
  kNative,    // as releases before feature level 3 did on x86-64
  kPortable,  // the same on every processor
  kOwnMath,   // also the same with every version of the C library
};

}  // namespace redraft::scripting
