#pragma once

#include <algorithm>
#include <cstdint>

namespace redraft::replica {

// Decides which piece of a snapshot file is sent next. The receiver answers each piece with the number of bytes that it
// has. The window starts with one piece, so that an interrupted transfer resumes in the right place, and grows by one
// with each answer that shows progress. After a lost or corrupt piece, sending restarts at the receiver's position
// (pitfall E7).
class TransferWindow {
 public:
  static constexpr std::uint32_t kPiecesMax = 32;

  // Returns true if the piece at `next_offset` may be sent. `pieces_max` is the largest window that the receiver takes.
  [[nodiscard]] bool has_room(std::uint32_t pieces_max) const {
    return !rewinding_ && next_ < file_size_ && unanswered_ < std::min(size_, pieces_max);
  }
  [[nodiscard]] std::uint64_t next_offset() const { return next_; }

  void sent(std::uint64_t bytes, std::uint64_t file_size, std::uint64_t now_us) {
    if (unanswered_++ == 0) waiting_since_us_ = now_us;
    next_ += bytes;
    file_size_ = file_size;
  }

  void answered(std::uint64_t received, std::uint64_t now_us) {
    waiting_since_us_ = now_us;
    if (unanswered_ > 0) --unanswered_;
    if (received > received_) {
      size_ = std::min(size_ + 1, kPiecesMax);
    } else {
      rewinding_ = true;  // the receiver will refuse the other pieces in flight too
    }
    received_ = received;
    next_ = std::max(next_, received);
    if (unanswered_ == 0) rewind();
  }

  // Takes the pieces in flight for lost if the receiver has been silent for too long.
  void check_timeout(std::uint64_t now_us) {
    if (unanswered_ == 0 || now_us < waiting_since_us_ + kResend_us) return;
    rewinding_ = true;
    rewind();
  }

 private:
  static constexpr std::uint64_t kResend_us = 500'000;

  void rewind() {
    if (rewinding_) size_ = 1;
    rewinding_ = false;
    unanswered_ = 0;
    next_ = received_;
  }

  std::uint64_t file_size_ = ~std::uint64_t{0};  // unknown until the first piece is sent
  std::uint64_t received_ = 0;
  std::uint64_t next_ = 0;
  std::uint32_t size_ = 1;
  std::uint32_t unanswered_ = 0;
  bool rewinding_ = false;
  std::uint64_t waiting_since_us_ = 0;
};

}  // namespace redraft::replica
