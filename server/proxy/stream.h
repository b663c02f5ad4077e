#pragma once

#include <uv.h>

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "server/net/handle.h"
#include "server/net/tls/codec.h"

namespace redraft::proxy {

// One connected socket of the proxy port, with or without TLS.
class Stream {
 public:
  class Owner {
   public:
    virtual ~Owner() = default;
    // None of these callbacks may destroy the stream.
    virtual void on_data(Stream& stream, std::string_view bytes) = 0;
    virtual void ended(Stream& stream) = 0;  // no more input will arrive
    virtual void failed(Stream& stream) = 0;
    virtual void written(Stream& stream) = 0;  // a write that had to wait for the kernel has completed
  };

  // `scratch` is a buffer shared by all streams of the loop. With a `codec`, the stream uses TLS.
  Stream(net::UniqueStream socket, Owner& owner, std::span<char> scratch,
         std::unique_ptr<net::tls::Codec> codec = nullptr);
  ~Stream();
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  void read(bool wanted);
  // Takes all of `bytes`, unless an earlier write or the handshake is still pending, in which case it takes none.
  void write(std::string& bytes);
  [[nodiscard]] bool writing() const { return writing_; }
  [[nodiscard]] bool in_handshake() const {
    return codec_ != nullptr && codec_->state() == net::tls::Codec::State::kHandshaking;
  }
  // Why TLS has failed; empty if it has not.
  [[nodiscard]] std::string tls_error() const { return codec_ != nullptr ? codec_->error() : std::string(); }
  // Half-closes the socket after all pending writes. Reading continues.
  void finish();

 private:
  struct Write;

  static void allocate(uv_handle_t* handle, std::size_t suggested, uv_buf_t* buffer);
  static void read(uv_stream_t* stream, ssize_t size, const uv_buf_t* buffer);
  static void written(uv_write_t* request, int status);
  void decrypt(std::string_view bytes);
  void send(std::string& bytes);

  net::UniqueStream socket_;
  Owner& owner_;
  std::span<char> scratch_;
  std::unique_ptr<net::tls::Codec> codec_;
  bool reading_ = false;
  bool writing_ = false;
  bool finished_ = false;
};

}  // namespace redraft::proxy
