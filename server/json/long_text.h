#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

#include "base/grow_buffer.h"
#include "server/json/budget.h"

namespace redraft::json {

// One string or name can have 512 MiB, and copying that takes a third of a second. These functions yield after each
// slice of such a text. They charge nothing to the budget, which may be null.

inline constexpr std::size_t kSliceBytes = 256 << 10;

// Calls visit(std::string_view) for consecutive slices of the text.
template <class Visit>
void for_each_slice(std::string_view text, const Budget* budget, Visit visit) {
  for (; text.size() > kSliceBytes; text.remove_prefix(kSliceBytes)) {
    visit(text.substr(0, kSliceBytes));
    if (budget != nullptr) budget->yield();
  }
  visit(text);
}

// Makes space for `bytes` more. A long text gets an eighth to spare, so that short appends after it do not move it.
inline void reserve_more(std::string& to, std::size_t bytes, const Budget* budget) {
  const std::size_t size = to.size() + bytes;
  if (size <= kSliceBytes) {
    if (size > to.capacity()) to.reserve(size);
  } else if (size + size / 16 > to.capacity()) {
    grow_buffer(to, size + size / 8, [budget] {
      if (budget != nullptr) budget->yield();
    });
  }
}

inline void append_long(std::string& to, std::string_view text, const Budget* budget) {
  reserve_more(to, text.size(), budget);
  for_each_slice(text, budget, [&](std::string_view slice) { to += slice; });
}

}  // namespace redraft::json
