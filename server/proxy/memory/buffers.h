#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

#include "base/grow_buffer.h"

// Operations on the buffers of a proxy's client that never have a long text in memory twice.

namespace redraft::proxy {

// A request or reply counts as long above this size.
inline constexpr std::size_t kLongMessage = std::size_t{32} << 10;

inline void append_to(std::string& buffer, std::string_view text) {
  const std::size_t size = buffer.size() + text.size();
  if (size > buffer.capacity() && size > kLongMessage) grow_buffer(buffer, size);
  buffer.append(text);
}

// Appends `from` to `to`. If `from` is the longer one, its memory is used for the result.
inline void move_to_end(std::string& to, std::string from) {
  if (from.size() <= std::max(to.size(), kLongMessage)) return append_to(to, from);
  grow_buffer(from, from.size() + to.size());
  to.swap(from.insert(0, to));
}

// Shrinks a mostly empty buffer that is larger than `kept`, so that the rest of a pipeline does not keep the memory of
// a long request. Returns the capacity if the buffer is empty.
inline std::size_t trim_buffer(std::string& buffer, std::size_t kept) {
  if (buffer.capacity() > kept && buffer.capacity() > 4 * buffer.size()) buffer.shrink_to_fit();
  return buffer.empty() ? buffer.capacity() : 0;
}

}  // namespace redraft::proxy
