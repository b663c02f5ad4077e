#pragma once

#include <cstddef>
#include <functional>
#include <string>

namespace redraft {

// Gives `buffer` a capacity of at least `size`. A long buffer is moved in pieces, whose old pages return to the system
// at once, so the content is never in memory twice. `yield` is called between the pieces, and must not use the buffer.
void grow_buffer(std::string& buffer, std::size_t size, const std::function<void()>& yield = {});

// Returns the pages of a long buffer to the system while it is sent. Call it when the sent part has grown from `from`
// to `to` bytes. The content of that part is undefined afterwards.
void release_sent(std::string& buffer, std::size_t from, std::size_t to);

}  // namespace redraft
