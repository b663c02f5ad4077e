#include "server/net/link.h"

#include <fmt/core.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string_view>
#include <utility>
#include "server/net/tcp_counters.h"

namespace redraft::net {
namespace {

// libuv would read 32 buffers in a row, 8 MB into fresh memory, and clients wait meanwhile.
constexpr std::size_t kBurstMax = std::size_t{256} << 10;

// libuv takes buffers as char*, and only reads what is written.
uv_buf_t buffer_of(std::string_view bytes) {
  return uv_buf_init(const_cast<char*>(bytes.data()), static_cast<unsigned>(bytes.size()));
}

std::size_t size_of(const replica::Frame& frame) {
  std::size_t size = frame.header.size();
  for (const SharedBytes& payload : frame.payloads) size += payload.size();
  return size;
}

// The buffers of all frames but for the first `skip` bytes.
void gather(const std::vector<replica::Frame>& frames, std::size_t skip, std::vector<uv_buf_t>& into) {
  into.clear();
  const auto add = [&](std::string_view bytes) {
    const std::size_t dropped = std::min(skip, bytes.size());
    skip -= dropped;
    if (dropped < bytes.size()) into.push_back(buffer_of(bytes.substr(dropped)));
  };
  for (const replica::Frame& frame : frames) {
    add(frame.header);
    for (const SharedBytes& payload : frame.payloads) add(payload.view());
  }
}

template <class Ask>
std::string host_by(Ask ask, const uv_tcp_t& socket) {
  sockaddr_storage address{};
  int size = sizeof(address);
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (ask(&socket, reinterpret_cast<sockaddr*>(&address), &size) != 0) return {};
  return uv_ip_name(reinterpret_cast<const sockaddr*>(&address), text.data(), text.size()) == 0 ? text.data() : "";
}

}  // namespace

// A write that the kernel did not take at once. Freed in its callback, which may come after the link is gone.
struct Link::Write {
  uv_write_t request{};
  std::vector<replica::Frame> frames;
  std::string sealed;  // by TLS, instead of frames
};

Link::Link(replica::LinkId id, UniqueStream socket, const Scratch& scratch, const FrameReader::Bounds& bounds,
           const Events& events, bool dialled, std::unique_ptr<tls::Codec> tls)
    : id_(id),
      socket_(std::move(socket)),
      scratch_(scratch),
      reader_(bounds),
      events_(events),
      decided_(dialled),
      tls_(std::move(tls)) {
  socket_->handle.data = this;
  ensure(uv_read_start(&socket_->stream, &Link::allocate, &Link::read) == 0, "a connected socket can be read");
  // The owner flushes the first TLS record: a write can fail, and the owner does not know this link yet.
  if (tls_ != nullptr) tls_->handshake();
}

std::string Link::local_host() const {
  return socket_ == nullptr ? std::string() : host_by(uv_tcp_getsockname, socket_->tcp);
}

replica::LinkCounters Link::counters() const {
  uv_os_fd_t fd = -1;
  return socket_ != nullptr && uv_fileno(&socket_->handle, &fd) == 0 ? read_tcp_counters(fd) : replica::LinkCounters{};
}

std::string Link::remote_host() const {
  return socket_ == nullptr ? std::string() : host_by(uv_tcp_getpeername, socket_->tcp);
}

// An empty buffer ends libuv's reading for this run of its loop, with UV_ENOBUFS.
void Link::allocate(uv_handle_t* handle, std::size_t, uv_buf_t* buffer) {
  auto* self = static_cast<Link*>(handle->data);
  if (self != nullptr && !self->decided_) self->decide();
  if (self == nullptr || !self->up_ || !self->objection_.empty() || self->burst_bytes_ >= kBurstMax) {
    *buffer = uv_buf_init(nullptr, 0);
    return;
  }
  const std::span<char> space =
      self->tls_ != nullptr ? self->scratch_.sealed : self->reader_.space(self->scratch_.plain);
  *buffer = uv_buf_init(space.data(), static_cast<unsigned>(space.size()));
}

void Link::read(uv_stream_t* stream, ssize_t size, const uv_buf_t* buffer) {
  auto* self = static_cast<Link*>(stream->data);
  if (self == nullptr) return;
  if (size == UV_ENOBUFS && !self->objection_.empty()) return self->fail(self->objection_);
  if (size == 0 || size == UV_ENOBUFS) {
    self->burst_bytes_ = 0;
    return;
  }
  if (size < 0) {
    self->fail(size == UV_EOF ? "closed by the peer" : uv_strerror(static_cast<int>(size)));
    return;
  }
  const auto bytes = static_cast<std::size_t>(size);
  self->tls_ != nullptr ? self->received_sealed(bytes) : self->received(bytes);
  if (bytes < buffer->len) self->burst_bytes_ = 0;
}

// TLS begins with a record of type 22 and version 3.x; as a length that would be too much for a greeting of ours.
void Link::decide() {
  std::array<char, 3> first{};
  uv_os_fd_t fd = -1;
  static_cast<void>(uv_fileno(&socket_->handle, &fd));
  const ssize_t size = recv(fd, first.data(), first.size(), MSG_PEEK);
  if (size <= 0) return;  // reading tells
  decided_ = true;
  const bool speaks_tls = first[0] == 0x16 && (size < 2 || first[1] == 0x03) && (size < 3 || first[2] != 0);
  objection_ = events_.answer(speaks_tls, tls_);
}

// All of it becomes plain now: other links use the same space.
void Link::received_sealed(std::size_t size) {
  tls_->feed({scratch_.sealed.data(), size});
  tls_->handshake();
  while (up_ && tls_->has_input()) {
    const std::size_t got = tls_->read(reader_.space(scratch_.plain));
    if (got == 0) break;
    received(got);
  }
  if (up_) flush_sealed();
  if (tls_->state() == tls::Codec::State::kFailed) fail("TLS: " + tls_->error());
  if (tls_->state() == tls::Codec::State::kEnded) fail("closed by the peer");
}

void Link::received(std::size_t size) {
  const bool sound = reader_.received(scratch_.plain, size, arrived_);
  heard_ = heard_ || !arrived_.empty();
  for (SharedBytes& frame : arrived_) {
    burst_bytes_ += frame.size();
    events_.frame(*this, std::move(frame));
  }
  arrived_.clear();
  if (sound) return;
  garbled_ = true;
  fail(fmt::format("the peer sent an invalid frame length of {} bytes", reader_.bad_length()));
}

void Link::close() {
  up_ = false;
  socket_.reset();
}

void Link::fail(const std::string& reason) {
  if (!up_) return;
  close();
  events_.down(*this, reason);
}

void Link::queue(replica::Frame frame) {
  const auto length = static_cast<std::uint32_t>(size_of(frame));
  std::array<char, FrameReader::kLengthBytes> prefix{};
  for (std::size_t i = 0; i < prefix.size(); ++i) prefix[i] = static_cast<char>((length >> (8 * i)) & 0xff);
  frame.header.insert(0, prefix.data(), prefix.size());
  queued_bytes_ += prefix.size() + length;
  queued_.push_back(std::move(frame));
}

bool Link::flush() {
  if (tls_ != nullptr) return flush_sealed();
  if (!up_ || queued_.empty() || writing_bytes_ > 0) return false;
  gather(queued_, 0, buffers_);
  const int sent = uv_try_write(&socket_->stream, buffers_.data(), static_cast<unsigned>(buffers_.size()));
  if (sent < 0 && sent != UV_EAGAIN) {
    fail(uv_strerror(sent));
    return false;
  }
  const std::size_t taken = sent < 0 ? 0 : static_cast<std::size_t>(sent);
  if (taken == queued_bytes_) {
    queued_.clear();
    queued_bytes_ = 0;
    return false;
  }
  auto rest = std::make_unique<Write>();
  rest->frames = std::exchange(queued_, {});
  writing_bytes_ = std::exchange(queued_bytes_, 0) - taken;
  gather(rest->frames, taken, buffers_);
  return write(std::move(rest));
}

bool Link::flush_sealed() {
  if (!up_ || writing_bytes_ > 0) return false;
  if (tls_->open() && !queued_.empty()) {
    std::string plain;  // one record for what is small
    plain.reserve(queued_bytes_);
    for (const replica::Frame& frame : std::exchange(queued_, {})) {
      plain += frame.header;
      for (const SharedBytes& payload : frame.payloads) plain += payload.view();
    }
    queued_bytes_ = 0;
    static_cast<void>(tls_->write(plain));  // reading tells of a failure
  }
  std::string& sealed = tls_->unsent();
  if (sealed.empty()) return false;
  const uv_buf_t all = buffer_of(sealed);
  const int sent = uv_try_write(&socket_->stream, &all, 1);
  if (sent < 0 && sent != UV_EAGAIN) {
    fail(uv_strerror(sent));
    return false;
  }
  auto rest = std::make_unique<Write>();
  rest->sealed = sealed.substr(sent < 0 ? 0 : static_cast<std::size_t>(sent));
  tls_->sent_all();
  if (rest->sealed.empty()) return false;
  writing_bytes_ = rest->sealed.size();
  buffers_ = {buffer_of(rest->sealed)};
  return write(std::move(rest));
}

// Leaves `buffers_`, which are parts of `write`, to libuv.
bool Link::write(std::unique_ptr<Write> write) {
  write->request.data = write.get();
  const int result = uv_write(&write->request, &socket_->stream, buffers_.data(),
                              static_cast<unsigned>(buffers_.size()), [](uv_write_t* request, int status) {
                                const std::unique_ptr<Write> done(static_cast<Write*>(request->data));
                                auto* self = static_cast<Link*>(request->handle->data);
                                if (self == nullptr) return;
                                self->writing_bytes_ = 0;
                                if (status < 0) {
                                  self->fail(uv_strerror(status));
                                  return;
                                }
                                if (self->has_queued()) self->events_.writable(*self);
                              });
  if (result < 0) {
    fail(uv_strerror(result));
    return false;
  }
  static_cast<void>(write.release());
  return true;
}

}  // namespace redraft::net
