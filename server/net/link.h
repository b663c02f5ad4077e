#pragma once

#include <uv.h>

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "server/net/frame_reader.h"
#include "server/net/handle.h"
#include "server/net/tls/codec.h"
#include "server/replica/host.h"

namespace redraft::net {

// One connected peer socket: frames in, frames out. Lives on the peer loop's thread. Frames given to `queue` leave
// together in one gather write at `flush`; what the kernel does not take waits as a libuv write that keeps the buffers
// alive, and later frames wait behind it. With TLS, frames wait for its handshake too. Of frames that have piled up,
// one run of the loop takes only some.
class Link {
 public:
  // Shared by all links, and outlive them.
  struct Scratch {
    std::span<char> plain;
    std::span<char> sealed;  // what comes by TLS, until it is made plain
  };
  // None of them may destroy the link before it returns.
  struct Events {
    std::function<void(Link&, SharedBytes)> frame;
    std::function<void(Link&)> writable;                         // an earlier write is done and frames wait for `flush`
    std::function<void(Link&, const std::string& reason)> down;  // once; nothing comes from the link afterwards
    // The other end has begun to speak, and whether by TLS. Why that is not wanted; else `tls` may be this end of it.
    std::function<std::string(bool speaks_tls, std::unique_ptr<tls::Codec>& tls)> answer;
  };

  // Takes a connected socket and starts to read. `dialled`: it was by this node, which speaks first, and by TLS if that
  // is given; else the other end decides.
  Link(replica::LinkId id, UniqueStream socket, const Scratch& scratch, const FrameReader::Bounds& bounds,
       const Events& events, bool dialled, std::unique_ptr<tls::Codec> tls);
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  [[nodiscard]] replica::LinkId id() const { return id_; }
  // A whole frame has come.
  [[nodiscard]] bool heard() const { return heard_; }
  [[nodiscard]] bool encrypted() const { return tls_ != nullptr; }
  [[nodiscard]] bool is_trusted_by(const tls::Context& context) { return !encrypted() || tls_->is_trusted_by(context); }
  // It went down since what came is no frame.
  [[nodiscard]] bool garbled() const { return garbled_; }
  // The address of this end, and of the other, without the port; empty if the system does not say.
  [[nodiscard]] std::string local_host() const;
  [[nodiscard]] std::string remote_host() const;
  [[nodiscard]] replica::LinkCounters counters() const;
  // Closes the socket and drops what is unsent; `down` is not called.
  void close();

  // Puts the length in front.
  void queue(replica::Frame frame);
  [[nodiscard]] bool has_queued() const { return !queued_.empty() || (tls_ != nullptr && !tls_->unsent().empty()); }
  // True when a write had to be left to libuv, which only watches the socket after its loop has run once.
  bool flush();
  // Part of an earlier write is still with libuv, so `flush` would send nothing now.
  [[nodiscard]] bool is_writing() const { return writing_bytes_ > 0; }
  // Bytes queued and not yet taken by the kernel.
  [[nodiscard]] std::size_t unsent_bytes() const { return queued_bytes_ + writing_bytes_; }

 private:
  struct Write;

  static void allocate(uv_handle_t* handle, std::size_t suggested, uv_buf_t* buffer);
  static void read(uv_stream_t* stream, ssize_t size, const uv_buf_t* buffer);
  void decide();
  void received(std::size_t size);
  void received_sealed(std::size_t size);
  bool flush_sealed();
  bool write(std::unique_ptr<Write> write);
  void fail(const std::string& reason);

  replica::LinkId id_;
  UniqueStream socket_;
  const Scratch& scratch_;
  FrameReader reader_;
  const Events& events_;
  bool decided_;           // how the other end speaks is known
  std::string objection_;  // why that is not wanted
  std::unique_ptr<tls::Codec> tls_;
  bool up_ = true;
  bool heard_ = false;
  bool garbled_ = false;
  std::size_t burst_bytes_ = 0;       // of whole frames, since libuv last left the socket alone
  std::vector<SharedBytes> arrived_;  // empty between reads; kept for its memory

  std::vector<replica::Frame> queued_;
  std::size_t queued_bytes_ = 0;
  std::size_t writing_bytes_ = 0;  // in a Write that has not completed; nothing else is written meanwhile
  std::vector<uv_buf_t> buffers_;  // of one flush; kept for its memory
};

}  // namespace redraft::net
