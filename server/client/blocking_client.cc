#include "server/client/blocking_client.h"

#include <fmt/core.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/check.h"

namespace redraft::client {
namespace {

constexpr int kBackgroundInterval_ms = 1000;
constexpr std::size_t kReadSize = std::size_t{64} << 10;

}  // namespace

Result<ServerAddress> ServerAddress::parse(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos || colon == 0 || colon + 1 == text.size()) {
    return Error{ErrorCode::kInvalid, fmt::format("invalid address '{}': expected HOST:PORT", text)};
  }
  return ServerAddress{std::string(text.substr(0, colon)), std::string(text.substr(colon + 1))};
}

Error BlockingClient::fail(std::string message) {
  close();
  return {ErrorCode::kUnreachable, std::move(message)};
}

Error BlockingClient::fail(std::string_view action, int error) {
  close();
  return {error == ETIMEDOUT ? ErrorCode::kTimedOut : ErrorCode::kUnreachable,
          fmt::format("cannot {} {}: {}", action, server_, std::strerror(error))};
}

void BlockingClient::close() {
  socket_.reset();
  codec_.reset();
  input_.clear();
}

Status BlockingClient::connect(const ServerAddress& address) {
  close();
  server_ = address.text();
  if (address.port.empty()) return connect_unix(address.host);
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int code = getaddrinfo(address.host.c_str(), address.port.c_str(), &hints, &found); code != 0) {
    return Error{ErrorCode::kUnreachable, fmt::format("cannot resolve {}: {}", server_, gai_strerror(code))};
  }
  int error = EADDRNOTAVAIL;
  for (const addrinfo* one = found; one != nullptr && error != 0; one = one->ai_next) {
    error = open(one->ai_family, one->ai_addr, one->ai_addrlen);
  }
  freeaddrinfo(found);
  if (error != 0) return fail("connect to", error);
  return tls_ == nullptr ? Status(Done{}) : tls_handshake(address.host);
}

Status BlockingClient::connect_internal(std::string_view socket_name) {
  close();
  server_ = "this node's internal socket";
  return connect_unix(socket_name);
}

Status BlockingClient::connect_unix(std::string_view name) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const std::size_t length = name.copy(address.sun_path, sizeof(address.sun_path));
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length);
  const int error = open(AF_UNIX, reinterpret_cast<const sockaddr*>(&address), size);
  if (error != 0) return fail("connect to", error);
  return Done{};
}

// Opens the socket and connects it to `address`. Returns 0 on success, or an errno value.
int BlockingClient::open(int family, const sockaddr* address, socklen_t size) {
  socket_.reset(::socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!socket_.valid()) return errno;
  if (::connect(fd(), address, size) == 0) return 0;
  if (errno != EINPROGRESS) return errno;
  int error = wait(POLLOUT);
  if (error != 0) return error;
  socklen_t error_size = sizeof error;
  return getsockopt(fd(), SOL_SOCKET, SO_ERROR, &error, &error_size) == 0 ? error : errno;
}

// Waits for poll events on the socket. Returns 0 when it is ready, or an errno value after a timeout, an interrupt or
// an error.
int BlockingClient::wait(short events) const {
  std::array<pollfd, 2> polled{{{fd(), events, 0}, {interrupt_, POLLIN, 0}}};
  int ready = -1;
  do {
    ready = poll(polled.data(), polled.size(), timeout_ms_);
  } while (ready < 0 && errno == EINTR);
  if (ready <= 0) return ready == 0 ? ETIMEDOUT : errno;
  return polled[1].revents == 0 ? 0 : ECANCELED;
}

Status BlockingClient::wait_readable() {
  const int error = wait(POLLIN);
  if (error != 0) return fail("read from", error);
  return Done{};
}

Status BlockingClient::tls_handshake(const std::string& host) {
  ciphertext_.resize(kReadSize);
  net::tls::UniqueSsl ssl = tls_->connect(host);
  if (ssl == nullptr)
    return fail(fmt::format("cannot start a TLS connection to {}: invalid host name, or out of memory", server_));
  codec_ = std::make_unique<net::tls::Codec>(std::move(ssl));
  for (;;) {
    codec_->handshake();
    codec_->keep_input();
    if (Status sent = send_all(std::exchange(codec_->unsent(), {})); !sent) return sent;
    if (codec_->open()) return Done{};
    if (codec_->state() == net::tls::Codec::State::kFailed) {
      const Error error{ErrorCode::kInvalid, fmt::format("TLS handshake with {} failed: {}", server_, codec_->error())};
      close();
      return error;
    }
    const Status readable = wait_readable();
    const Result<std::size_t> got = readable ? recv_now(ciphertext_) : readable.error();
    if (!got) return Error{got.error().code, "TLS handshake failed: " + got.error().message};
    codec_->feed({ciphertext_.data(), *got});
  }
}

Status BlockingClient::send(std::string_view bytes) {
  if (codec_ == nullptr) return send_all(bytes);
  if (!codec_->write(bytes)) return fail(fmt::format("TLS connection to {} failed: {}", server_, codec_->error()));
  return send_all(std::exchange(codec_->unsent(), {}));
}

Status BlockingClient::send_all(std::string_view bytes) {
  for (;;) {
    if (Status sent = send_now(bytes); !sent || bytes.empty()) return sent;
    const int error = wait(POLLOUT);
    if (error != 0) return fail("write to", error);
  }
}

// Sends as many bytes as the socket accepts without blocking, and removes them from the front of `bytes`.
Status BlockingClient::send_now(std::string_view& bytes) {
  if (bytes.empty()) return Done{};
  const ssize_t sent = ::send(fd(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (sent >= 0) {
    bytes.remove_prefix(static_cast<std::size_t>(sent));
  } else if (errno != EAGAIN && errno != EINTR) {
    return fail("write to", errno);
  }
  return Done{};
}

// Receives bytes without blocking and returns their number, which is 0 if none are available.
Result<std::size_t> BlockingClient::recv_now(std::span<char> into) {
  const ssize_t got = ::recv(fd(), into.data(), into.size(), 0);
  if (got > 0) return static_cast<std::size_t>(got);
  if (got == 0) return fail(fmt::format("{} closed the connection", server_));
  if (errno == EAGAIN || errno == EINTR) return std::size_t{0};
  return fail("read from", errno);
}

Result<std::size_t> BlockingClient::read_now(std::span<char> into) {
  if (codec_ == nullptr) return recv_now(into);
  for (;;) {
    if (const std::size_t got = codec_->read(into); got > 0) return got;
    if (codec_->state() == net::tls::Codec::State::kEnded)
      return fail(fmt::format("{} closed the connection", server_));
    if (!codec_->open()) return fail(fmt::format("TLS connection to {} failed: {}", server_, codec_->error()));
    Result<std::size_t> got = recv_now(ciphertext_);
    if (!got || *got == 0) return got;
    codec_->feed({ciphertext_.data(), *got});
  }
}

Result<std::size_t> BlockingClient::read(std::span<char> into) {
  for (;;) {
    if (Result<std::size_t> got = read_now(into); !got || *got > 0) return got;
    if (Status readable = wait_readable(); !readable) return readable.error();
  }
}

// Moves complete replies from the input buffer to `replies`, until `replies` has `count` elements.
Status BlockingClient::parse_replies(std::size_t count, std::vector<resp::Reply>& replies) {
  std::string_view rest = input_;
  while (replies.size() < count) {
    resp::ReplyRead parsed = resp::read_reply(rest);
    if (parsed.outcome == resp::ReplyRead::Outcome::kIncomplete) break;
    if (parsed.outcome == resp::ReplyRead::Outcome::kError) {
      return fail(fmt::format("the reply from {} is not valid RESP: {}", server_, parsed.error));
    }
    rest.remove_prefix(parsed.consumed);
    replies.push_back(std::move(parsed.reply));
  }
  input_.erase(0, input_.size() - rest.size());
  return Done{};
}

Result<resp::Reply> BlockingClient::receive() {
  std::array<char, kReadSize> buffer;
  for (std::vector<resp::Reply> replies;;) {
    if (Status parsed = parse_replies(1, replies); !parsed) return parsed.error();
    if (!replies.empty()) return std::move(replies.front());
    const Result<std::size_t> got = read(buffer);
    if (!got) return got.error();
    input_.append(buffer.data(), *got);
  }
}

Result<std::vector<resp::Reply>> BlockingClient::exchange(std::string_view pipeline, std::size_t count,
                                                          const BackgroundTask& background) {
  ensure(connected() && codec_ == nullptr, "a pipeline is exchanged on an open connection without TLS");
  std::array<char, kReadSize> buffer;
  std::vector<resp::Reply> replies;
  while (replies.size() < count) {
    const short events = static_cast<short>(POLLIN | (pipeline.empty() ? 0 : POLLOUT));
    std::array<pollfd, 3> polled{{{fd(), events, 0}, {interrupt_, POLLIN, 0}, {background.fd(), POLLIN, 0}}};
    const int ready = poll(polled.data(), polled.size(), kBackgroundInterval_ms);
    if (polled[1].revents != 0) return fail("read from", ECANCELED);
    if (ready == 0 || polled[2].revents != 0) background.run();
    if (polled[0].revents == 0) continue;
    if (Status sent = send_now(pipeline); !sent) return sent.error();
    const Result<std::size_t> got = recv_now(buffer);
    if (!got) return got.error();
    input_.append(buffer.data(), *got);
    if (Status parsed = parse_replies(count, replies); !parsed) return parsed.error();
  }
  return replies;
}

}  // namespace redraft::client
