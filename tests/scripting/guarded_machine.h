#pragma once

#include <cstdint>
#include <memory>

#include "server/scripting/machine.h"

namespace redraft::scripting {

// Fill patterns for fresh and freed Lua memory. Each pattern is invalid as a pointer, and as a type tag it makes the
// garbage collector follow that pointer. A script whose result differs between the two patterns has read uninitialized
// memory.
enum class Fill : std::uint8_t { kFirst = 0x5b, kSecond = 0x6d };

// Returns a Lua interpreter whose heap detects corruption. The sanitizers cannot do that alone: the Lua library is not
// instrumented, and its heap is one mapping. Each block gets a canary after its end, a resized block always moves, and
// a freed block is overwritten and not reused during the run. The process aborts if a canary or a freed block has
// changed. Under ASan, canaries and freed blocks are also poisoned. Freed blocks count toward the memory budget until
// the run ends.
//
// The program must be linked with --wrap=lua_newstate and --wrap=lua_cpcall. Not thread-safe.
[[nodiscard]] std::unique_ptr<Machine> make_guarded_machine(Fill fill = Fill::kFirst);

}  // namespace redraft::scripting
