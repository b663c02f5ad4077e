#include "server/redis_link/blocking_client.h"

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

namespace redraft::net {
namespace {

constexpr int kTimeout_ms = 30'000;
constexpr std::size_t kReadSize = std::size_t{64} << 10;

}  // namespace

Result<ServerAddress> ServerAddress::parse(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos || colon == 0 || colon + 1 == text.size()) {
    return Error{ErrorCode::kInvalid, "an address is host:port, not '" + std::string(text) + "'"};
  }
  return ServerAddress{std::string(text.substr(0, colon)), std::string(text.substr(colon + 1))};
}

Error BlockingClient::broken(std::string_view what) {
  close();
  return {ErrorCode::kIo, std::string(what)};
}

void BlockingClient::close() {
  if (socket_ >= 0) ::close(socket_);
  socket_ = -1;
  codec_.reset();
  input_.clear();
}

Status BlockingClient::connect(const ServerAddress& address) {
  close();
  if (tls_ != nullptr) sealed_.resize(kReadSize);
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int code = getaddrinfo(address.host.c_str(), address.port.c_str(), &hints, &found); code != 0) {
    return Error{ErrorCode::kNotFound, address.host + ": " + gai_strerror(code)};
  }
  int last_error = 0;
  for (const addrinfo* one = found; one != nullptr && socket_ < 0; one = one->ai_next) {
    last_error = open(*one);
    if (last_error != 0) close();
  }
  freeaddrinfo(found);
  if (socket_ >= 0) return tls_ == nullptr ? Status(Done{}) : shake_hands(address.host);
  return Error{ErrorCode::kIo, address.host + ":" + address.port + ": " + std::strerror(last_error)};
}

// 0 or an errno.
int BlockingClient::open(const addrinfo& address) {
  socket_ = ::socket(address.ai_family, address.ai_socktype | SOCK_CLOEXEC | SOCK_NONBLOCK, address.ai_protocol);
  if (socket_ < 0) return errno;
  if (::connect(socket_, address.ai_addr, address.ai_addrlen) == 0) return 0;
  if (errno != EINPROGRESS) return errno;
  if (!wait(POLLOUT)) return ETIMEDOUT;
  int error = 0;
  socklen_t size = sizeof error;
  return getsockopt(socket_, SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? error : errno;
}

// False when it took too long, or was interrupted.
bool BlockingClient::wait(short events) const {
  std::array<pollfd, 2> polled{{{socket_, events, 0}, {interrupt_, POLLIN, 0}}};
  int ready = -1;
  do {
    ready = poll(polled.data(), polled.size(), kTimeout_ms);
  } while (ready < 0 && errno == EINTR);
  return ready > 0 && polled[1].revents == 0;
}

// kInvalid: the certificates do not fit, and trying again is of no use.
Status BlockingClient::shake_hands(const std::string& host) {
  codec_ = std::make_unique<tls::Codec>(tls_->connect(host));
  for (;;) {
    codec_->shake_hands();
    codec_->keep_input();
    if (Status sent = send_unsent(); !sent) return sent;
    if (codec_->open()) return Done{};
    if (codec_->state() == tls::Codec::State::kFailed) {
      const std::string trouble = codec_->trouble();
      close();
      return Error{ErrorCode::kInvalid, "no TLS with " + host + ": " + trouble};
    }
    const std::size_t size = wait_for_bytes(sealed_);
    if (size == 0) return broken("the connection broke in the TLS handshake");
    codec_->feed({sealed_.data(), size});
  }
}

Status BlockingClient::send(std::string_view bytes) {
  if (codec_ == nullptr) return send_all(bytes);
  return codec_->write(bytes) ? send_unsent() : Status(broken("TLS: " + codec_->trouble()));
}

Status BlockingClient::send_unsent() {
  const std::string bytes = std::exchange(codec_->unsent(), {});
  return send_all(bytes);
}

Status BlockingClient::send_all(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t sent = ::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent < 0 && (errno == EINTR || (errno == EAGAIN && wait(POLLOUT)))) continue;
    if (sent <= 0) return broken("the connection broke while sending");
    bytes.remove_prefix(static_cast<std::size_t>(sent));
  }
  return Done{};
}

Result<resp::Reply> BlockingClient::receive() {
  for (;;) {
    resp::ReplyRead read = resp::read_reply(input_);
    if (read.outcome == resp::ReplyRead::Outcome::kReply) {
      input_.erase(0, read.consumed);
      return std::move(read.reply);
    }
    if (read.outcome == resp::ReplyRead::Outcome::kError) return broken("this is no RESP: " + read.error);
    const std::size_t before = input_.size();
    input_.resize(before + kReadSize);
    const std::size_t got = read_plain(std::span(input_).subspan(before));
    input_.resize(before + got);
    if (got > 0) continue;
    const std::string trouble = codec_ == nullptr ? std::string() : codec_->trouble();
    return broken(trouble.empty() ? "the connection broke while waiting for a reply" : "TLS: " + trouble);
  }
}

std::size_t BlockingClient::read_plain(std::span<char> into) {
  if (codec_ == nullptr) return wait_for_bytes(into);
  for (;;) {
    if (const std::size_t got = codec_->read(into); got > 0) return got;
    const std::size_t size = codec_->state() == tls::Codec::State::kOpen ? wait_for_bytes(sealed_) : 0;
    if (size == 0) return 0;
    codec_->feed({sealed_.data(), size});
  }
}

std::size_t BlockingClient::wait_for_bytes(std::span<char> into) const {
  for (;;) {
    const ssize_t got = ::recv(socket_, into.data(), into.size(), 0);
    if (got >= 0) return static_cast<std::size_t>(got);
    if (errno != EINTR && (errno != EAGAIN || !wait(POLLIN))) return 0;
  }
}

Result<std::size_t> BlockingClient::read(std::span<char> into) {
  const std::size_t got = read_plain(into);
  return got == 0 ? Result<std::size_t>(broken("the connection broke, or nothing came for too long")) : got;
}

Result<std::size_t> BlockingClient::read_now(std::span<char> into) {
  for (;;) {
    if (codec_ != nullptr) {
      if (const std::size_t got = codec_->read(into); got > 0) return got;
      if (codec_->state() != tls::Codec::State::kOpen) return broken("TLS: " + codec_->trouble());
    }
    const std::span<char> space = codec_ == nullptr ? into : std::span<char>(sealed_);
    const ssize_t got = ::recv(socket_, space.data(), space.size(), 0);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return std::size_t{0};
    if (got <= 0) return broken("the connection broke");
    if (codec_ == nullptr) return static_cast<std::size_t>(got);
    codec_->feed({space.data(), static_cast<std::size_t>(got)});
  }
}

}  // namespace redraft::net
