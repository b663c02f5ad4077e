#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

namespace redraft::replica {

// The newest bytes of a stream that several readers consume at their own pace. A byte's offset is the number of bytes
// before it in the stream.
class ReplicationBacklog {
 public:
  void append(std::string_view bytes) {
    if (pieces_.empty() || pieces_.back().size() + bytes.size() > kPieceSize) pieces_.emplace_back();
    pieces_.back().append(bytes);
    end_ += bytes.size();
  }
  [[nodiscard]] std::uint64_t begin() const { return begin_; }
  [[nodiscard]] std::uint64_t end() const { return end_; }
  [[nodiscard]] bool has(std::uint64_t offset) const { return offset >= begin_ && offset <= end_; }
  // Returns the contiguous bytes from `offset` to the end of its piece. Requires has(offset). The result is empty only
  // at the end of the stream.
  [[nodiscard]] std::string_view from(std::uint64_t offset) const {
    std::uint64_t at = offset - begin_;
    for (const std::string& piece : pieces_) {
      if (at < piece.size()) return std::string_view(piece).substr(at);
      at -= piece.size();
    }
    return {};
  }
  // Drops the pieces that lie entirely before `offset`.
  void drop_before(std::uint64_t offset) {
    while (!pieces_.empty() && begin_ + pieces_.front().size() <= offset) {
      begin_ += pieces_.front().size();
      pieces_.pop_front();
    }
  }

 private:
  static constexpr std::size_t kPieceSize = std::size_t{1} << 20;
  std::deque<std::string> pieces_;
  std::uint64_t begin_ = 0;
  std::uint64_t end_ = 0;
};

}  // namespace redraft::replica
