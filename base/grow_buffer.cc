#include "base/grow_buffer.h"

#include <sys/mman.h>

#include <algorithm>
#include <cstdint>

namespace redraft {
namespace {

constexpr std::size_t kPiece = std::size_t{256} << 10;  // a multiple of every page size

}  // namespace

void grow_buffer(std::string& buffer, std::size_t size, const std::function<void()>& yield) {
  // The allocator reuses smaller buffers, and page faults would cost more than a second copy does.
  constexpr std::size_t kReleasedFrom = std::size_t{8} << 20;
  if (size <= buffer.capacity()) return;
  std::string larger;
  // A long buffer gets a piece to spare, so that short appends do not move it. Replies of equal size would fill a
  // doubled buffer exactly, and the error that says that the next one does not fit would double it again.
  larger.reserve(std::max(size, 2 * buffer.size()) + (size < kReleasedFrom ? 0 : kPiece));
  for (std::size_t yielded_at = 0; larger.size() < buffer.size();) {
    char* const from = buffer.data() + larger.size();
    const std::size_t to_boundary = kPiece - reinterpret_cast<std::uintptr_t>(from) % kPiece;
    const std::size_t count = std::min(to_boundary, buffer.size() - larger.size());
    larger.append(from, count);
    if (count == kPiece && buffer.size() >= kReleasedFrom) madvise(from, kPiece, MADV_DONTNEED);
    // The number of yields does not depend on the buffer's address, so that a simulation can be repeated.
    for (; yield && yielded_at + kPiece <= larger.size(); yielded_at += kPiece) yield();
  }
  buffer.swap(larger);
}

void release_sent(std::string& buffer, std::size_t from, std::size_t to) {
  // A shorter buffer is soon sent, and its reuse would cause page faults.
  constexpr std::size_t kReleasedFrom = std::size_t{32} << 20;
  if (buffer.size() < kReleasedFrom) return;
  const std::size_t first = kPiece - reinterpret_cast<std::uintptr_t>(buffer.data()) % kPiece;
  const auto boundary = [first](std::size_t offset) {
    return first + (std::max(offset, first) - first) / kPiece * kPiece;
  };
  const std::size_t begin = boundary(from);
  const std::size_t end = boundary(to);
  if (begin < end) madvise(buffer.data() + begin, end - begin, MADV_DONTNEED);
}

}  // namespace redraft
