#pragma once

#include <cstring>
#include <functional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/store/object.h"

namespace redraft::store {

// Splits a snapshot's stream into records. The stream arrives in pieces that may end anywhere.
class RecordSplitter {
 public:
  using Take = std::function<Status(Record, std::string_view body)>;

  // Calls `take` for each record that `piece` completes, and stops at the first error.
  [[nodiscard]] Status add(std::string_view piece, const Take& take);
  [[nodiscard]] bool empty() const { return pending_.empty(); }

 private:
  std::string pending_;
};

// One record may hold most of a machine's data, so it must not be in memory beside the values that are made of it. If
// `bytes` lie in the long record that this thread is taking from a RecordSplitter, the following functions free them.
// Neither they nor anything before them in the record may be read afterwards.
void discard_from_record(std::string_view bytes);
void move_from_record(void* to, std::string_view bytes);
void append_from_record(std::string& to, std::string_view bytes);

// A function that makes an element takes either `copy_bytes` or `move_from_record`.
using CopyBytes = void (*)(void* to, std::string_view bytes);
inline void copy_bytes(void* to, std::string_view bytes) {
  if (!bytes.empty()) std::memcpy(to, bytes.data(), bytes.size());
}

}  // namespace redraft::store
