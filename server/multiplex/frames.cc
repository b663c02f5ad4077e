#include "server/multiplex/frames.h"

#include "base/planted.h"

namespace redraft::multiplex {
namespace {

bool is_valid(FrameKind kind, StreamId stream, std::size_t size) {
  switch (kind) {
    case FrameKind::kData:
      return stream != 0 && size > 0 && size <= kFrameDataMax;
    case FrameKind::kCredit:
      return stream != 0 && size > 0;
    case FrameKind::kOpen:
    case FrameKind::kFinish:
    case FrameKind::kClose:
    case FrameKind::kQueued:
    case FrameKind::kMark:
      return stream != 0 && size == 0;
    case FrameKind::kHeartbeat:
    case FrameKind::kPause:
      return stream == 0 && size == 0;
    case FrameKind::kResume:
      return stream == 0;
  }
  return false;
}

}  // namespace

FrameDecoder::Outcome FrameDecoder::next(std::string_view& input, Frame& frame) {
  if (input.empty()) return Outcome::kIncomplete;
  if (data_left_ == 0) {
    const bool is_mark =
        static_cast<FrameKind>(header_size_ == 0 ? input.front() : header_.front()) == FrameKind::kMark;
    const std::size_t missing = (is_mark ? kMarkFrameSize : kFrameHeaderSize) - header_size_;
    const std::size_t copied = input.copy(header_.data() + header_size_, missing);
    input.remove_prefix(copied);
    header_size_ = copied == missing ? 0 : header_size_ + copied;
    if (header_size_ != 0) return Outcome::kIncomplete;
    const auto header = load_little<std::uint64_t>(header_.data());
    const auto kind = static_cast<FrameKind>(header & 0xff);
    const auto stream = static_cast<StreamId>(header >> 32);
    const std::size_t size = (header >> 8) & kFrameSizeMax;
    if (!is_valid(kind, stream, size)) return Outcome::kMalformed;
    if (kind != FrameKind::kData) {
      frame = {.kind = kind, .stream = stream, .amount = size};
      if (is_mark) frame.mark = load_little<std::uint64_t>(header_.data() + kFrameHeaderSize);
      return Outcome::kFrame;
    }
    if (copied == kFrameHeaderSize || !planted::is(planted::Bug::kReplyToOtherStream)) data_stream_ = stream;
    data_size_ = data_left_ = size;
  }
  if (input.empty()) return Outcome::kIncomplete;
  frame = {.kind = FrameKind::kData, .stream = data_stream_, .amount = data_size_, .data = input.substr(0, data_left_)};
  input.remove_prefix(frame.data.size());
  data_left_ -= frame.data.size();
  return Outcome::kFrame;
}

}  // namespace redraft::multiplex
