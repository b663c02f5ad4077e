#pragma once

#include <netdb.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/unique_fd.h"
#include "resp/reply_reader.h"
#include "server/net/tls/codec.h"
#include "server/net/tls/context.h"

namespace redraft::client {

struct ServerAddress {
  std::string host;
  std::string port;  // empty if `host` is the path of a unix socket
  [[nodiscard]] std::string text() const { return port.empty() ? host : host + ":" + port; }
  // Splits "host:port" at the last colon. Returns kInvalid for any other text.
  [[nodiscard]] static Result<ServerAddress> parse(std::string_view text);
};

// A blocking Redis client, used by the command-line tools and by the replication link's thread. Every error closes the
// connection, and is kTimedOut or kUnreachable unless stated otherwise. Error replies are returned as replies.
class BlockingClient {
 public:
  // Other work to do during `exchange`. `run` is called whenever `fd` is readable, and after each idle second.
  struct BackgroundTask {
    std::function<int()> fd;
    std::function<void()> run;
  };

  // `tls` must outlive this object, and is null for plaintext. Blocking calls fail as soon as the file descriptor
  // `interrupt` becomes readable.
  explicit BlockingClient(const net::tls::Context* tls = nullptr, int interrupt = -1)
      : tls_(tls), interrupt_(interrupt) {}

  // Connects to the server. Returns kInvalid if the TLS handshake is rejected, in which case retrying is useless.
  [[nodiscard]] Status connect(const ServerAddress& address);
  // Connects to the abstract unix socket on which the node serves the threads of its own process, without TLS.
  [[nodiscard]] Status connect_internal(std::string_view socket_name);
  void close();
  void set_timeout(int milliseconds) { timeout_ms_ = milliseconds; }
  [[nodiscard]] bool connected() const { return socket_.valid(); }
  [[nodiscard]] int fd() const { return socket_.get(); }

  // These fail after the timeout without progress.
  [[nodiscard]] Status send(std::string_view bytes);
  [[nodiscard]] Result<resp::Reply> receive();

  // Sends a pipeline of `count` commands and returns their replies. It receives while it sends, so a pipeline of any
  // size cannot deadlock. It has no timeout, and needs a connection without TLS. After an error, it is unknown whether
  // the commands ran.
  [[nodiscard]] Result<std::vector<resp::Reply>> exchange(std::string_view pipeline, std::size_t count,
                                                          const BackgroundTask& background);

  // These read raw bytes, and must not be mixed with `receive`. `read` waits for at least one byte, and `read_now`
  // returns 0 if none is available.
  [[nodiscard]] Result<std::size_t> read(std::span<char> into);
  [[nodiscard]] Result<std::size_t> read_now(std::span<char> into);

 private:
  [[nodiscard]] Status connect_unix(std::string_view name);
  [[nodiscard]] int open(int family, const sockaddr* address, socklen_t size);
  [[nodiscard]] Status tls_handshake(const std::string& host);
  [[nodiscard]] int wait(short events) const;
  [[nodiscard]] Status wait_readable();
  [[nodiscard]] Status send_all(std::string_view bytes);
  [[nodiscard]] Status send_now(std::string_view& bytes);
  [[nodiscard]] Result<std::size_t> recv_now(std::span<char> into);
  [[nodiscard]] Status parse_replies(std::size_t count, std::vector<resp::Reply>& replies);
  [[nodiscard]] Error fail(std::string message);
  [[nodiscard]] Error fail(std::string_view action, int error);

  const net::tls::Context* tls_;
  int interrupt_;
  int timeout_ms_ = 30'000;
  std::string server_;  // names the other end in error messages
  UniqueFd socket_;
  std::unique_ptr<net::tls::Codec> codec_;  // null without TLS
  std::vector<char> ciphertext_;            // bytes that were received and not yet decrypted
  std::string input_;                       // bytes that were received and not yet parsed
};

}  // namespace redraft::client
