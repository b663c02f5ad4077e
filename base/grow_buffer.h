#pragma once

#include <cstddef>
#include <functional>
#include <string>

namespace redraft {

// Gives `buffer` a capacity of at least `size`. A long buffer is moved in pieces, whose old pages return to the system
// at once, so the content is never in memory twice. `yield` is called between the pieces, and must not use the buffer.
void grow_buffer(std::string& buffer, std::size_t size, const std::function<void()>& yield = {});

}  // namespace redraft
