#pragma once

#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "server/net/handle.h"
#include "server/net/tls/codec.h"

namespace redraft::net {
class Client;
}

namespace redraft::net::io {

class Thread;

// A client's socket while an I/O thread reads and writes it. The main loop and the I/O thread each access only their
// own half of the members.
class Socket {
 public:
  // `fd` must stay open for the lifetime of this object.
  Socket(Client& owner, int fd, std::unique_ptr<tls::Codec> tls) : client(&owner), fd_(fd), tls_(std::move(tls)) {}
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;

  // ---- Used by the main loop

  Client* client;  // nullptr if the client is gone but the I/O thread still uses the socket
  // Set when the client is closed: keeps the socket open until the I/O thread has released it.
  UniqueStream handle = {};
  std::size_t thread = 0;             // index of the I/O thread
  std::uint32_t deferred_events = 0;  // number of this socket's events that are deferred until a script ends
  // kReturn was sent to the I/O thread and is unanswered; no other request may be sent meanwhile.
  bool return_requested = false;

  // Returns the TLS codec to the main loop. Call this only after the I/O thread has given the socket back.
  [[nodiscard]] std::unique_ptr<tls::Codec> take_tls() { return std::move(tls_); }

 private:
  friend class Thread;

  [[nodiscard]] std::string_view unsent() const { return std::string_view(output_).substr(sent_); }
  [[nodiscard]] bool has_output() const { return sent_ < output_.size() || !ciphertext_.empty(); }

  // ---- Used by the I/O thread, on cache lines that the main loop does not touch

  alignas(64) int fd_;
  int watched_ = 0;  // the poll events being watched
  UniqueHandle<uv_poll_t> poll_;
  std::unique_ptr<tls::Codec> tls_;
  std::string output_;  // replies; the kernel has not accepted the bytes from `sent_` on
  std::size_t sent_ = 0;
  std::string ciphertext_;  // TLS ciphertext of the next `plaintext_size_` bytes of output_
  std::size_t ciphertext_sent_ = 0;
  std::size_t plaintext_size_ = 0;
  std::size_t written_ = 0;            // bytes written since the last report to the main loop
  bool listed_as_unreported_ = false;  // the socket is listed as having unreported writes
  bool notify_when_flushed_ = false;   // the main loop wants a report as soon as everything is written
  std::size_t read_size_ = 1024;       // size of the next read, adapted to recent input
  bool input_wanted_ = false;          // the main loop wants the client's input
  bool input_ended_ = false;           // the client will send no more input
  bool write_failed_ = false;          // the socket cannot be written to any more
};

}  // namespace redraft::net::io
