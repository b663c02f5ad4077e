#include "server/store/record_splitter.h"

#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/grow_buffer.h"
#include "base/varint.h"

namespace redraft::store {
namespace {

constexpr std::size_t kSliceBytes = std::size_t{1} << 20;
constexpr std::size_t kKeptBufferMax = std::size_t{8} << 20;

thread_local std::string* buffer_in_use = nullptr;

class BufferInUse {
 public:
  explicit BufferInUse(std::string& buffer) : outer_(std::exchange(buffer_in_use, &buffer)) {}
  ~BufferInUse() { buffer_in_use = outer_; }
  BufferInUse(const BufferInUse&) = delete;
  BufferInUse& operator=(const BufferInUse&) = delete;

 private:
  std::string* outer_;
};

template <class Copy>
void consume(std::string_view bytes, Copy copy) {
  for (; bytes.size() > kSliceBytes; bytes.remove_prefix(kSliceBytes)) {
    copy(bytes.substr(0, kSliceBytes));
    discard_from_record(bytes.substr(0, kSliceBytes));
  }
  copy(bytes);
  discard_from_record(bytes);
}

}  // namespace

Status RecordSplitter::add(std::string_view piece, const Take& take) {
  grow_buffer(pending_, pending_.size() + piece.size());
  pending_.append(piece);
  const BufferInUse in_use(pending_);
  std::string_view rest = pending_;
  while (!rest.empty()) {
    std::string_view body = rest.substr(1);
    std::uint64_t size = 0;
    if (!take_number(body, size)) {
      if (rest.size() > kVarintMax) return malformed("record");
      break;
    }
    if (size > body.size()) break;
    if (Status taken = take(static_cast<Record>(rest.front()), body.substr(0, size)); !taken) return taken;
    rest = body.substr(size);
  }
  if (rest.size() == pending_.size()) return Done{};
  pending_.erase(0, pending_.size() - rest.size());
  if (pending_.capacity() > kKeptBufferMax) pending_.shrink_to_fit();
  return Done{};
}

void discard_from_record(std::string_view bytes) {
  if (buffer_in_use == nullptr) return;
  const std::uintptr_t offset =
      reinterpret_cast<std::uintptr_t>(bytes.data()) - reinterpret_cast<std::uintptr_t>(buffer_in_use->data());
  if (offset < buffer_in_use->size()) release_sent(*buffer_in_use, offset, offset + bytes.size());
}

void move_from_record(void* to, std::string_view bytes) {
  consume(bytes,
          [&](std::string_view slice) { copy_bytes(static_cast<char*>(to) + (slice.data() - bytes.data()), slice); });
}

void append_from_record(std::string& to, std::string_view bytes) {
  to.reserve(to.size() + bytes.size());
  consume(bytes, [&to](std::string_view slice) { to += slice; });
}

}  // namespace redraft::store
