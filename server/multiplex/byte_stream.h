#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace redraft::multiplex {

// Why no more input arrives.
enum class End : std::uint8_t {
  kFinished,    // the other side has half-closed, and may still read
  kClosed,      // the other side reads nothing more either
  kLinkBroken,  // the connection that carried the stream was closed or reset
  kLinkSilent,  // that connection has been silent for too long
};

// An ordered stream of bytes in both directions: a socket, or one stream of a link. Destroying it closes it, and
// discards what `unsent` counts.
class ByteStream {
 public:
  // A callback must not destroy a Socket. `on_data` and `on_end` may destroy a stream of a link.
  class Owner {
   public:
    virtual ~Owner() = default;
    // `bytes` are valid until the owner returns or reads from any stream.
    virtual void on_data(std::string_view bytes) = 0;
    // Another end may follow kFinished.
    virtual void on_end(End end) = 0;
    // The other side has closed or half-closed the stream while reading is paused. The remaining input and `on_end`
    // follow when reading resumes. `gave_up` is false if that side may still wait for replies.
    virtual void on_closed_unread(bool /*gave_up*/) {}
    // `unsent` has decreased, or a handshake has ended.
    virtual void on_written() = 0;
    // The proxy has sent this mark after all the data so far (docs/internals/decisions/0040-read-marks.md).
    virtual void on_mark(std::uint64_t /*mark*/) {}
    // Returns the most bytes that a Socket is to read at once.
    [[nodiscard]] virtual std::size_t read_size_max() const { return SIZE_MAX; }
  };

  ByteStream() = default;
  virtual ~ByteStream() = default;
  ByteStream(const ByteStream&) = delete;
  ByteStream& operator=(const ByteStream&) = delete;

  // A stream needs an owner before any other call.
  void set_owner(Owner& owner) { owner_ = &owner; }
  // Starts or pauses the calls of `on_data` and `on_end`. A new stream is paused.
  virtual void read(bool wanted) = 0;
  // Takes all of `bytes`. Takes none while earlier bytes are unsent or a handshake is in progress.
  virtual void write(std::string& bytes) = 0;
  [[nodiscard]] virtual std::size_t unsent() const = 0;
  // Half-closes the stream after the unsent bytes. Reading continues.
  virtual void finish() = 0;
  // For a stream of a link, returns a time at or shortly before the link's last input. Otherwise returns 0.
  [[nodiscard]] virtual std::uint64_t link_heard_ms() const { return 0; }
  // Returns true if the other side would accept the unsent bytes, but the stream's link is busy.
  [[nodiscard]] virtual bool waits_for_link() const { return false; }
  // Tells the node that this stream is paused only until the proxy has memory for its reply.
  virtual void report_queued() {}
  // Returns true if the proxy has reported that since the last call.
  [[nodiscard]] virtual bool take_queued() { return false; }
  // Says whether the link's mark, if it has one, is to follow the data that this stream sends from now on.
  virtual void want_marks(bool /*wanted*/) {}

 protected:
  [[nodiscard]] Owner& owner() const { return *owner_; }

 private:
  Owner* owner_ = nullptr;
};

// A connection of the operating system or of the simulator, with or without TLS.
class Socket : public ByteStream {
 public:
  static constexpr std::uint64_t kHeartbeatInterval_ms = 100;

  // Makes the socket send kHeartbeat at each interval, however busy its owner's thread is. Every `write` must then end
  // at the end of a frame, and reading must never pause.
  virtual void start_heartbeats() = 0;
  virtual void pause_heartbeats(bool /*paused*/) {}
  // Keeps the socket from being reset when it is destroyed, even if the other side is still sending.
  virtual void linger() {}
  // Frees the buffers that are empty.
  virtual void shrink_buffers() {}
  // Delivers the available input from outside the event loop.
  virtual void read_now() {}
  // After the end of the input, returns true if the kernel knows that the other side waits for no reply.
  [[nodiscard]] virtual bool peer_gave_up() const { return false; }
  [[nodiscard]] virtual bool in_handshake() const { return false; }
  // Returns why TLS has failed, or an empty string.
  [[nodiscard]] virtual std::string tls_error() const { return {}; }
};

}  // namespace redraft::multiplex
