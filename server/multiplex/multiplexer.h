#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/multiplex/byte_stream.h"
#include "server/multiplex/frames.h"

namespace redraft::multiplex {

// One end of a link: a connection that carries many streams (docs/internals/proxy-protocol.md#frames). The connection
// is always read. Each stream has its own credit, so a stream that is not read delays no other, and streams with much
// to send take turns. Call `deliver` and `flush` in each event loop iteration.
class Multiplexer final : private ByteStream::Owner {
 public:
  using Accept = std::function<void(std::unique_ptr<ByteStream>)>;

  static constexpr std::size_t kFirstCredit = std::size_t{64} << 10;
  static constexpr std::size_t kCreditMax = std::size_t{1} << 20;

  // `input` is what has already been read from the socket. The proxy's end opens the streams, and the node's end has an
  // `accept`.
  Multiplexer(std::unique_ptr<Socket> socket, std::string input, Accept accept = {});
  // The owners of the remaining streams are not called.
  ~Multiplexer() override;
  Multiplexer(const Multiplexer&) = delete;
  Multiplexer& operator=(const Multiplexer&) = delete;

  // Requires that the link has not ended.
  [[nodiscard]] std::unique_ptr<ByteStream> open();
  // Delivers the input of streams that are read again. It may be called from inside a stream's callback, and then
  // delivers the frames after the current one too.
  void deliver();
  // Writes the frames of all streams together.
  void flush();
  // Ends the link once it has been silent for `timeout_ms`, but for at least five heartbeat intervals. Only time in
  // which this function is called regularly counts, since the socket may not have been read otherwise.
  void check_silence(std::uint64_t now_ms, std::uint64_t timeout_ms);
  // The proxy calls this ten times a second. Both ends pause their heartbeats, and ignore silence, once no client has
  // depended on the link for a second. Any data resumes them.
  void note_need(bool is_needed);
  // Sets the mark for the streams that want one. 0 means none.
  void set_mark(std::uint64_t mark) { mark_ = mark; }
  // Returns true if a stream has sent the mark since the last call.
  [[nodiscard]] bool take_marked() { return std::exchange(has_marked_, false); }
  // Limits the credit of all streams together beyond kFirstCredit each, because a paused stream buffers its credit.
  void limit_credit(std::uint64_t bytes) { extra_credit_max_ = bytes; }
  // Ends all streams. The node's end discards their undelivered input, so that no request runs from now on.
  void end(End how);

  [[nodiscard]] Socket& socket() { return *socket_; }
  [[nodiscard]] std::optional<End> ended() const { return end_; }
  [[nodiscard]] std::size_t stream_count() const { return streams_.size(); }
  // Returns true if `deliver` or `flush` has something to do.
  [[nodiscard]] bool has_work() const;
  [[nodiscard]] bool all_written() const { return end_ || (output_.empty() && socket_->unsent() == 0); }

 private:
  class Stream;

  void on_data(std::string_view bytes) override;
  void on_end(End) override { end(End::kLinkBroken); }
  void on_written() override {}

  void decode();
  // Returns false if the frame breaks the protocol.
  [[nodiscard]] bool handle(const Frame& frame);
  [[nodiscard]] Stream* find(StreamId id) const;
  [[nodiscard]] bool has_room_for(std::size_t size) const;
  void fill();
  void set_paused(bool paused);
  [[nodiscard]] bool is_late_resume(std::size_t pause_units) const;

  std::unique_ptr<Socket> socket_;
  Accept accept_;
  std::optional<End> end_;
  std::map<StreamId, Stream*> streams_;
  StreamId last_id_ = 0;
  std::uint64_t extra_credit_ = 0;
  std::uint64_t extra_credit_max_ = ~std::uint64_t{0};

  FrameDecoder decoder_;
  std::string first_input_;
  std::string_view input_;         // received and not decoded yet
  std::deque<StreamId> resumed_;   // streams that are read again and have input
  std::vector<StreamId> debtors_;  // streams that return credit at the next flush, unless they are paused by then
  std::string output_;
  std::deque<StreamId> senders_;  // streams that have credit and wait for their turn to send
  std::uint64_t mark_ = 0;
  bool has_marked_ = false;

  std::uint64_t checked_ms_ = 0;
  std::uint64_t heard_ms_ = 0;  // the last check before the last input
  std::uint64_t silent_ms_ = 0;
  std::uint64_t silence_max_ms_ = 0;
  std::uint64_t paused_ms_ = 0;
  std::uint32_t unneeded_ticks_ = 0;
  bool paused_ = false;
};

}  // namespace redraft::multiplex
