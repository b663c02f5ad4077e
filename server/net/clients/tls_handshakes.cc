#include "server/net/clients/tls_handshakes.h"

#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "server/net/listen_address.h"
#include "server/net/say.h"
#include "server/net/tls/directives.h"

namespace redraft::net {
namespace {

// The time budget for TLS handshakes in one event loop iteration. It is short enough that peers are not affected and
// clients hardly are.
constexpr std::uint64_t kHandshakeBudget_ns = 2'000'000;
constexpr std::uint32_t kHandshakeTimeout_s = 30;
constexpr std::size_t kPastMaxclients = 16;

int descriptor_of(const UniqueStream& socket) {
  uv_os_fd_t fd = -1;
  return uv_fileno(&socket->handle, &fd) == 0 ? fd : -1;
}

// Returns true if the client has disconnected while it was queued, so that a handshake would be wasted.
bool has_disconnected(int fd) {
  pollfd polled{.fd = fd, .events = POLLRDHUP, .revents = 0};
  return poll(&polled, 1, 0) > 0;
}

struct PendingWrite {
  uv_write_t request{};
  std::string bytes;
};

// Sends all of the codec's output. libuv sends whatever the kernel does not accept at once, before any later data.
void send_ciphertext(const UniqueStream& socket, tls::Codec& codec) {
  std::string& bytes = codec.unsent();
  if (bytes.empty()) return;
  const uv_buf_t all = uv_buf_init(bytes.data(), static_cast<unsigned>(bytes.size()));
  const int sent = uv_try_write(&socket->stream, &all, 1);
  if (sent == static_cast<int>(bytes.size())) return codec.sent_all();
  auto write = std::make_unique<PendingWrite>();
  write->bytes = bytes.substr(sent > 0 ? static_cast<std::size_t>(sent) : 0);
  codec.sent_all();
  write->request.data = write.get();
  const uv_buf_t rest = uv_buf_init(write->bytes.data(), static_cast<unsigned>(write->bytes.size()));
  const int result = uv_write(&write->request, &socket->stream, &rest, 1, [](uv_write_t* request, int) {
    const std::unique_ptr<PendingWrite> done(static_cast<PendingWrite*>(request->data));
  });
  if (result == 0) static_cast<void>(write.release());  // a failure shows up in the next read
}

}  // namespace

// No error can be sent before the handshake. A few connections beyond maxclients are accepted, so that `Clients` can
// admit them or refuse them with an error; any further ones are closed.
void TlsHandshakes::accept(UniqueStream socket) {
  if (clients_.count() + all_.size() >= settings_.values().maxclients + kPastMaxclients) {
    return clients_.sink().count_rejected();
  }
  Handshake& handshake = all_.emplace_back();
  handshake.owner = this;
  handshake.place = std::prev(all_.end());
  handshake.socket = std::move(socket);
  watch(handshake);
}

// The event loop only reports that the socket is readable. The data is read when the handshake is dequeued.
void TlsHandshakes::watch(Handshake& handshake) {
  handshake.socket->handle.data = &handshake;
  const int result = uv_read_start(
      &handshake.socket->stream, [](uv_handle_t*, std::size_t, uv_buf_t* none) { *none = uv_buf_init(nullptr, 0); },
      [](uv_stream_t* stream, ssize_t, const uv_buf_t*) noexcept {
        auto* self = static_cast<Handshake*>(stream->data);
        if (self != nullptr && !self->queued) self->owner->ready(*self);
      });
  ensure(result == 0, "a connected socket can be read");
}

void TlsHandshakes::ready(Handshake& handshake) {
  uv_read_stop(&handshake.socket->stream);
  handshake.queued = true;
  (handshake.codec != nullptr ? begun_ : new_).push_back(&handshake);
  clients_.sink().begin_turn();
}

void TlsHandshakes::run_pending() noexcept {
  if (!has_work()) return;
  const std::uint64_t end_ns = uv_hrtime() + kHandshakeBudget_ns;
  while (has_work() && uv_hrtime() < end_ns) {
    std::deque<Handshake*>& queue = begun_.empty() ? new_ : begun_;
    Handshake& next = *queue.front();
    queue.pop_front();
    next.queued = false;
    advance(next);
  }
}

void TlsHandshakes::advance(Handshake& handshake) {
  const int fd = descriptor_of(handshake.socket);
  const ssize_t size = ::read(fd, input_.data(), input_.size());
  if (size < 0 && (errno == EAGAIN || errno == EINTR)) return watch(handshake);
  if (size <= 0) return drop(handshake);
  if (handshake.codec == nullptr) {
    const tls::Context* context = certificates_.get();  // null if CONFIG SET has turned TLS off since the accept
    if (context == nullptr || has_disconnected(fd)) return drop(handshake);
    tls::UniqueSsl ssl = context->accept(tls::Port::kClient, tls::client_auth_of(settings_));
    if (ssl == nullptr) return drop(handshake);
    handshake.codec = std::make_unique<tls::Codec>(std::move(ssl));
  }
  tls::Codec& codec = *handshake.codec;
  handshake.idle_s = 0;
  codec.feed({input_.data(), static_cast<std::size_t>(size)});
  codec.handshake();
  send_ciphertext(handshake.socket, codec);
  if (codec.state() == tls::Codec::State::kHandshaking) return watch(handshake);
  if (!codec.open()) return fail(handshake, codec.error());
  UniqueStream socket = std::move(handshake.socket);
  socket->handle.data = nullptr;
  std::unique_ptr<tls::Codec> open = std::move(handshake.codec);
  drop(handshake);
  admit_client(std::move(socket), std::move(open));
}

void TlsHandshakes::admit_client(UniqueStream socket, std::unique_ptr<tls::Codec> codec) {
  const auto field = tls::user_field(settings_);
  std::vector<std::string> users = field ? codec->certified(*field) : std::vector<std::string>();
  clients_.accept(std::move(socket), std::move(codec), std::move(users));
}

void TlsHandshakes::fail(const Handshake& handshake, const std::string& why) {
  sockaddr_storage name{};
  int size = sizeof(name);
  const bool known = handshake.socket != nullptr &&
                     uv_tcp_getpeername(&handshake.socket->tcp, reinterpret_cast<sockaddr*>(&name), &size) == 0;
  say::verbose("Error accepting a client connection: {} (addr={})", why, known ? format_address(name) : "?:0");
  drop(handshake);
}

void TlsHandshakes::drop(const Handshake& handshake) {
  all_.erase(handshake.place);
}

void TlsHandshakes::serve_now() noexcept {
  std::vector<pollfd> polled;
  std::vector<Handshake*> watched;
  for (Handshake& one : all_) {
    if (one.queued) continue;
    polled.push_back({.fd = descriptor_of(one.socket), .events = POLLIN, .revents = 0});
    watched.push_back(&one);
  }
  if (!polled.empty() && poll(polled.data(), polled.size(), 0) > 0) {
    for (std::size_t i = 0; i < watched.size(); ++i) {
      if (polled[i].revents != 0) ready(*watched[i]);
    }
  }
  run_pending();
}

void TlsHandshakes::sweep() {
  all_.remove_if([](Handshake& one) { return !one.queued && ++one.idle_s > kHandshakeTimeout_s; });
}

void TlsHandshakes::close_all() {
  begun_.clear();
  new_.clear();
  all_.clear();
}

}  // namespace redraft::net
