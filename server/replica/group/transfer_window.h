#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

namespace redraft::replica {

// Decides which piece of a snapshot file is read and sent next. The receiver answers each piece with the number of
// bytes that it has. The window counts the pieces that are being read or unanswered. It starts with one piece, so that
// an interrupted transfer resumes in the right place, and grows by one with each answer that shows progress. After a
// lost or corrupt piece, sending restarts at the receiver's position (pitfall E7).
class TransferWindow {
 public:
  static constexpr std::uint32_t kPiecesMax = 32;
  static constexpr std::uint64_t kPieceBytes = std::uint64_t{512} << 10;

  // Returns the offset of the next piece to read, if the window has room for it. `unsent_bytes` are queued for the
  // link. Other messages wait behind those, so the queue may hold only one piece more than the link has recently
  // delivered in one period.
  [[nodiscard]] std::optional<std::uint64_t> begin_read(std::uint64_t unsent_bytes) {
    const std::uint64_t offset = next_ + reading_ * kPieceBytes;
    if (rewinding_ || offset >= file_size_ || unanswered_ + reading_ >= size_) return {};
    if (unsent_bytes + reading_ * kPieceBytes > std::max({1U, delivered_, delivered_before_}) * kPieceBytes) return {};
    ++reading_;
    return offset;
  }

  // Reports a piece that was read. Returns true if it is to be sent, and false if the window has moved meanwhile.
  [[nodiscard]] bool end_read(std::uint64_t offset, std::uint64_t file_size, std::uint64_t now_us) {
    if (reading_ == 0 || offset != next_) return false;
    --reading_;
    if (unanswered_++ == 0) waiting_since_us_ = now_us;
    next_ = std::min(next_ + kPieceBytes, file_size);
    file_size_ = file_size;
    return true;
  }

  void answered(std::uint64_t received, std::uint64_t now_us) {
    waiting_since_us_ = now_us;
    if (unanswered_ > 0) --unanswered_;
    if (received > received_) {
      size_ = std::min(size_ + 1, kPiecesMax);
      count_delivery(now_us);
    } else {
      rewinding_ = true;  // the receiver will refuse the other pieces in flight too
      reading_ = 0;
    }
    received_ = received;
    continue_at(std::max(next_, received));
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
  static constexpr std::uint64_t kPeriod_us = 100'000;

  void count_delivery(std::uint64_t now_us) {
    if (now_us >= period_end_us_) {
      delivered_before_ = now_us < period_end_us_ + kPeriod_us ? delivered_ : 0;
      delivered_ = 0;
      period_end_us_ = now_us + kPeriod_us;
    }
    ++delivered_;
  }

  void continue_at(std::uint64_t offset) {
    if (offset != next_) reading_ = 0;
    next_ = offset;
  }

  void rewind() {
    if (rewinding_) {
      size_ = 1;
      reading_ = 0;
    }
    rewinding_ = false;
    unanswered_ = 0;
    continue_at(received_);
  }

  std::uint64_t file_size_ = ~std::uint64_t{0};  // unknown until the first piece is sent
  std::uint64_t received_ = 0;
  std::uint64_t next_ = 0;
  std::uint32_t size_ = 1;
  std::uint32_t unanswered_ = 0;
  std::uint32_t reading_ = 0;  // consecutive pieces from `next_` on that are being read
  bool rewinding_ = false;
  std::uint32_t delivered_ = 0;  // pieces in the current period
  std::uint32_t delivered_before_ = 0;
  std::uint64_t period_end_us_ = 0;
  std::uint64_t waiting_since_us_ = 0;
};

}  // namespace redraft::replica
