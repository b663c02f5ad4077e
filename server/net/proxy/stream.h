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

// One connected socket of a proxy port, encrypted or not.
class Stream {
 public:
  class Owner {
   public:
    virtual ~Owner() = default;
    // None of them may destroy the stream before it returns.
    virtual void came(Stream& stream, std::string_view bytes) = 0;
    virtual void ended(Stream& stream) = 0;  // nothing more will come
    virtual void failed(Stream& stream) = 0;
    virtual void written(Stream& stream) = 0;  // what had to wait for the kernel
  };

  // `scratch` is shared by all streams of the loop. With `codec` it speaks TLS.
  Stream(net::UniqueStream socket, Owner& owner, std::span<char> scratch,
         std::unique_ptr<net::tls::Codec> codec = nullptr);
  ~Stream();
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  void read(bool wanted);
  // Takes what it can: all, unless something still waits for the kernel, or for the end of the handshake.
  void write(std::string& bytes);
  [[nodiscard]] bool writing() const { return writing_; }
  [[nodiscard]] bool shaking_hands() const {
    return codec_ != nullptr && codec_->state() == net::tls::Codec::State::kShakingHands;
  }
  // Why TLS has failed; empty if it has not.
  [[nodiscard]] std::string tls_error() const { return codec_ != nullptr ? codec_->trouble() : std::string(); }
  // Tells the other end that nothing more will come, behind all that was written. Reading goes on.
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
