#pragma once

#include <string>
#include <string_view>

#include "server/store/object.h"

namespace redraft::store {

// Splits a snapshot's stream into records. The stream arrives in pieces that may end anywhere.
class RecordSplitter {
 public:
  // Calls take(Record, body) for each record that `piece` completes, and stops at the first error.
  template <class Take>
  [[nodiscard]] Status add(std::string_view piece, Take take) {
    pending_.append(piece);
    std::string_view rest = pending_;
    while (!rest.empty()) {
      std::string_view after = rest.substr(1);
      std::uint64_t size = 0;
      std::string_view number = after;
      if (!take_number(number, size)) {
        if (after.size() >= 10) return malformed("record");
        break;
      }
      if (size > number.size()) break;
      if (Status taken = take(static_cast<Record>(rest.front()), number.substr(0, size)); !taken) return taken;
      rest = number.substr(size);
    }
    pending_.erase(0, pending_.size() - rest.size());
    return Done{};
  }
  [[nodiscard]] bool empty() const { return pending_.empty(); }

 private:
  std::string pending_;
};

}  // namespace redraft::store
