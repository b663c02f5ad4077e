#include "base/out_of_memory.h"

#include <new>

#include "base/check.h"

namespace redraft {

void OnOutOfMemory::install() {
  std::set_new_handler(&OnOutOfMemory::handle);
}

void OnOutOfMemory::handle() {
  if (action_ == kThrow) throw std::bad_alloc();
  is_aborting_ = true;
  fail(
      "out of memory while applying the Raft log; aborting so that this node's data do not diverge. Set or lower "
      "maxmemory, or give the process more memory");
}

}  // namespace redraft
