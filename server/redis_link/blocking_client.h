#pragma once

#include <netdb.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "resp/reply_reader.h"
#include "server/net/tls/codec.h"
#include "server/net/tls/context.h"

namespace redraft::net {

struct ServerAddress {
  std::string host;
  std::string port;
  // "host:port", the port behind the last colon; kInvalid otherwise.
  [[nodiscard]] static Result<ServerAddress> parse(std::string_view text);
};

// A connection of a tool that has nothing else to do but wait for it.
class BlockingClient {
 public:
  // `tls` outlives it; null: it speaks plainly. Once `interrupt` can be read, nothing waits any more.
  explicit BlockingClient(const tls::Context* tls = nullptr, int interrupt = -1) : tls_(tls), interrupt_(interrupt) {}
  BlockingClient(const BlockingClient&) = delete;
  BlockingClient& operator=(const BlockingClient&) = delete;
  ~BlockingClient() { close(); }

  [[nodiscard]] Status connect(const ServerAddress& address);
  void close();
  [[nodiscard]] bool connected() const { return socket_ >= 0; }
  [[nodiscard]] int fd() const { return socket_; }

  // Errors close the connection.
  [[nodiscard]] Status send(std::string_view bytes);
  [[nodiscard]] Result<resp::Reply> receive();
  // Bytes that are no replies, once `receive` is not used any more. The first waits for at least one; the second does
  // not, and 0 is nothing.
  [[nodiscard]] Result<std::size_t> read(std::span<char> into);
  [[nodiscard]] Result<std::size_t> read_now(std::span<char> into);

 private:
  [[nodiscard]] Error broken(std::string_view what);
  [[nodiscard]] Status shake_hands(const std::string& host);
  [[nodiscard]] Status send_all(std::string_view bytes);
  [[nodiscard]] Status send_unsent();
  // These wait for at least one byte; 0: the connection is broken.
  [[nodiscard]] std::size_t read_plain(std::span<char> into);
  [[nodiscard]] std::size_t wait_for_bytes(std::span<char> into) const;
  [[nodiscard]] bool wait(short events) const;
  [[nodiscard]] int open(const addrinfo& address);

  const tls::Context* tls_;
  int interrupt_;
  std::unique_ptr<tls::Codec> codec_;  // of this connection
  std::vector<char> sealed_;           // what came and is not plain yet
  int socket_ = -1;
  std::string input_;
};

}  // namespace redraft::net
