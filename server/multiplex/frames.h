#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/little_endian.h"

// The frames of a link (docs/internals/proxy-protocol.md#frames).

namespace redraft::multiplex {

using StreamId = std::uint32_t;

enum class FrameKind : std::uint8_t {
  kOpen = 1,
  kData,
  kCredit,
  kFinish,
  kClose,
  kHeartbeat,
  kPause,
  kResume,
  kQueued,
  kMark
};

inline constexpr std::size_t kFrameHeaderSize = 8;
inline constexpr std::size_t kMarkFrameSize = kFrameHeaderSize + sizeof(std::uint64_t);
inline constexpr std::size_t kFrameDataMax = std::size_t{64} << 10;
inline constexpr std::string_view kHeartbeat{"\6\0\0\0\0\0\0\0", kFrameHeaderSize};

inline constexpr std::size_t kFrameSizeMax = 0xffffff;

// `size` is that of the data that follow, the amount of credit, or the length of a pause.
inline void append_header(std::string& to, FrameKind kind, StreamId stream, std::size_t size = 0) {
  append_little(to, std::uint64_t{stream} << 32 | std::uint64_t{size} << 8 | static_cast<std::uint8_t>(kind));
}

inline void append_mark(std::string& to, StreamId stream, std::uint64_t mark) {
  append_header(to, FrameKind::kMark, stream);
  append_little(to, mark);
}

struct Frame {
  FrameKind kind = FrameKind::kHeartbeat;
  StreamId stream = 0;
  std::size_t amount = 0;      // of all of the data, of credit, or the length of a pause
  std::string_view data = {};  // all of a frame's data, or the part that has arrived
  std::uint64_t mark = 0;
};

// Decodes input that may be cut anywhere. It buffers only an incomplete header or mark.
class FrameDecoder {
 public:
  enum class Outcome : std::uint8_t { kFrame, kIncomplete, kMalformed };

  // Removes the next frame from the front of `input`. With kIncomplete, `input` is empty afterwards.
  [[nodiscard]] Outcome next(std::string_view& input, Frame& frame);

 private:
  std::array<char, kMarkFrameSize> header_{};
  std::size_t header_size_ = 0;
  StreamId data_stream_ = 0;
  std::size_t data_size_ = 0;
  std::size_t data_left_ = 0;
};

}  // namespace redraft::multiplex
