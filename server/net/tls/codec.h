#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/net/tls/context.h"

namespace redraft::net::tls {

// One end of a TLS connection, without a socket. It decrypts incoming bytes and encrypts outgoing ones. The owner of
// the socket transfers the ciphertext in both directions.
class Codec {
 public:
  enum class State : std::uint8_t {
    kHandshaking,
    kOpen,
    kEnded,   // the other end has announced that it will send no more
    kFailed,  // `error` has the reason; `unsent` may hold an alert for the other end
  };

  // `ssl` must not be null.
  explicit Codec(UniqueSsl ssl);
  ~Codec();
  Codec(const Codec&) = delete;
  Codec& operator=(const Codec&) = delete;

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool open() const { return state_ == State::kOpen || state_ == State::kEnded; }
  [[nodiscard]] const std::string& error() const { return error_; }

  // Supplies ciphertext from the socket. The bytes must stay valid until they are consumed or `keep_input` is called.
  void feed(std::string_view bytes);
  void keep_input();
  // Advances the handshake as far as the input allows. The connecting end calls this first, to start the handshake.
  void handshake();
  // Decrypts as many bytes as are available and fit into `into`. Requires `open`.
  [[nodiscard]] std::size_t read(std::span<char> into);
  // Returns true if `read` has more to process without further input from the socket.
  [[nodiscard]] bool has_input() const;
  // Returns the number of ciphertext bytes that have not been consumed yet.
  [[nodiscard]] std::size_t input_size() const { return input_.size(); }

  // Encrypts `plain` into `unsent`. Requires `open`. Returns false if the connection has failed.
  [[nodiscard]] bool write(std::string_view plain);
  // Queues a close_notify alert, which tells the other end that no more data follows.
  void end();
  // The ciphertext to be sent next. It can grow without `write`, because TLS answers some messages by itself. The
  // caller removes the bytes that it has sent.
  [[nodiscard]] std::string& unsent() { return unsent_; }
  void sent_all();  // use instead of clearing `unsent`; also frees a large buffer
  // Frees the buffers, about 35 KB, if the connection is idle. Call it periodically.
  void shrink_buffers();

  // `certified` returns the values of this field in the other end's certificate, if that was verified. Values with a
  // NUL byte are left out, because they could pass for a different name (CVE-2009-2408).
  enum class Field : std::uint8_t { kCommonName, kUri };
  [[nodiscard]] std::vector<std::string> certified(Field field) const;
  // Returns false if the other end has shown a certificate that no CA of `context` has signed. Repeating the call with
  // the same context is cheap.
  [[nodiscard]] bool is_trusted_by(const Context& context);

 private:
  friend struct MemoryBio;

  void handle_error(int result);

  UniqueSsl ssl_;
  State state_ = State::kHandshaking;
  std::string_view input_;
  std::string kept_;  // backs `input_` when that no longer points into the caller's buffer
  std::string unsent_;
  std::string error_;
  std::uint64_t trusted_by_ = 0;  // the id of the last context that has passed `is_trusted_by`
};

}  // namespace redraft::net::tls
