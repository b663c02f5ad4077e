#include "server/net/clients/client.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <exception>
#include <limits>
#include <memory>
#include <string>
#include <utility>

#include "base/grow_buffer.h"
#include "server/net/clock.h"
#include "server/net/peer_close.h"
#include "server/net/say.h"
#include "server/proxy_protocol/requests.h"

namespace redraft::net {
namespace {

// The size of a socket read adapts to the client's recent input, within these bounds, so that idle clients hold little
// memory and busy clients need few system calls.
constexpr std::size_t kReadMin = 1024;
constexpr std::size_t kReadMax = std::size_t{1} << 20;
// The limit on one socket write, so that a fast reader with a large reply does not keep other clients waiting.
constexpr std::size_t kWriteMax = std::size_t{1} << 20;
constexpr std::size_t kOutputKept = 16384;  // every client may keep an emptied output buffer of this size
// The limit on unsent output that TLS generates itself, such as key updates. A client that exceeds it is closed.
constexpr std::size_t kTlsAnswersMax = std::size_t{64} << 10;
// Up to this many reply bytes may be in flight to the I/O thread. Further replies wait in the session, where the output
// limits count them.
constexpr std::size_t kInFlightMax = std::size_t{64} << 10;

}  // namespace

// Output that the kernel did not accept at once. It is freed in libuv's write callback, which may run after the Client
// was destroyed.
struct Client::Write {
  uv_write_t request{};
  std::string bytes;
  std::size_t written = 0;
  std::size_t writing = 0;  // the number of bytes that the current uv_write covers
  std::string sealed;       // with TLS: the unsent ciphertext of the `writing` bytes

  [[nodiscard]] std::size_t left() const { return bytes.size() - written; }
};

Client::Client(ClientOwner& clients, UniqueStream socket, replica::Session& session, std::uint64_t number,
               std::unique_ptr<tls::Codec> tls)
    : clients_(clients),
      socket_(std::move(socket)),
      session_(session),
      number_(number),
      tls_(std::move(tls)),
      read_size_(kReadMin) {
  socket_->handle.data = this;
  read_or_stop();
}

Client::Client(ClientOwner& clients, std::unique_ptr<multiplex::ByteStream> stream, replica::Session& session,
               std::uint64_t number)
    : clients_(clients), stream_(std::move(stream)), session_(session), number_(number), read_size_(kReadMin) {
  stream_->set_owner(*this);
  read_or_stop();
}

void Client::pause(Pause reason) {
  pauses_ = static_cast<std::uint8_t>(pauses_ | static_cast<std::uint8_t>(reason));
  if (socket_ != nullptr && reason != Pause::kScript) clients_.watch_for_close(*this);
  read_or_stop();
}

void Client::resume(Pause reason) {
  pauses_ = static_cast<std::uint8_t>(pauses_ & ~static_cast<std::uint8_t>(reason));
  read_or_stop();
}

void Client::read_or_stop() {
  const bool reading = wants_input();
  if (closed() || allocating_ || reading == reading_) return;
  reading_ = reading;
  if (stream_ != nullptr) {
    stream_->read(reading);
  } else if (on_io_thread()) {
    clients_.threads().request(*io_socket_,
                               reading ? io::IoRequest::Kind::kStartReading : io::IoRequest::Kind::kStopReading);
  } else if (reading) {
    ensure(uv_read_start(&socket_->stream, &Client::allocate, &Client::read) == 0, "a connected socket can be read");
  } else {
    uv_read_stop(&socket_->stream);
  }
}

template <class Work>
void Client::guard(Work work) noexcept {
  try {
    work();
  } catch (const std::exception& error) {
    clients_.give_up(*this, error.what());
  }
}

// Provides libuv with the buffer for a read. libuv may report EOF and errors without calling this function
// (libuv:docs/src/stream.rst). If the buffer is left empty, `read` gets UV_ENOBUFS. libuv always calls `read` next, so
// nothing may stop or close the stream in between.
void Client::allocate(uv_handle_t* handle, std::size_t, uv_buf_t* buffer) noexcept {
  *buffer = uv_buf_init(nullptr, 0);
  auto* self = static_cast<Client*>(handle->data);
  if (self == nullptr) return;
  // Begin the event loop iteration before taking space in the session's input buffer, because nothing may touch the
  // session from then until `read`.
  self->allocating_ = true;
  self->clients_.sink().begin_turn();
  self->allocating_ = false;
  if (!self->wants_input()) return;
  if (self->tls_ != nullptr) {
    const std::span<char> space = self->clients_.sealed_input();
    *buffer = uv_buf_init(space.data(), static_cast<unsigned>(space.size()));
    return;
  }
  try {
    const std::span<char> space = self->clients_.sink().input_space(self->session_, self->read_size_);
    const std::size_t size = std::min<std::size_t>(space.size(), std::numeric_limits<int>::max());
    *buffer = uv_buf_init(space.data(), static_cast<unsigned>(size));
  } catch (const std::exception&) {  // out of memory; `read` gets UV_ENOBUFS and closes the client
  }
}

void Client::read(uv_stream_t* stream, ssize_t size, const uv_buf_t* buffer) noexcept {
  auto* self = static_cast<Client*>(stream->data);
  if (self == nullptr) return;
  self->clients_.sink().begin_turn();
  self->guard([&] { self->received(size, *buffer); });
}

void Client::read_now() {
  uv_buf_t buffer{};
  allocate(&socket_->handle, read_size_, &buffer);
  ssize_t size = UV_ENOBUFS;
  if (buffer.len > 0) size = ::read(descriptor(), buffer.base, buffer.len);
  if (size == 0) size = UV_EOF;
  if (size == -1) size = uv_translate_sys_error(errno);
  guard([&] { received(size, buffer); });
}

void Client::begin() {
  if (on_io_thread()) return;  // a client moves to an I/O thread only if it has no buffered TLS input
  guard([&] { take_sealed(); });
}

void Client::received(ssize_t size, const uv_buf_t& buffer) {
  if (size > 0 && tls_ != nullptr) {
    tls_->feed({buffer.base, static_cast<std::size_t>(size)});
    take_sealed();
  } else if (size > 0) {
    const auto bytes = static_cast<std::size_t>(size);
    if (bytes == buffer.len) {
      read_size_ = std::min(read_size_ * 4, kReadMax);
    } else if (bytes < read_size_ / 4) {
      read_size_ = std::max(read_size_ / 2, kReadMin);
    }
    clients_.sink().client_input(session_, bytes);
    clients_.check_input(*this);
  } else if (size == UV_ENOBUFS) {
    read_or_stop();
    if (reading_) clients_.give_up(*this, "out of memory for its query buffer");
  } else if (size == UV_EOF) {
    hang_up();
  } else if (size != 0 && size != UV_EAGAIN && size != UV_EINTR) {
    lose_reader();
    hang_up();
  }
}

// Decrypts all received TLS data into the session's input buffer. It continues even if that buffer fills up, because
// the bytes have already been read from the socket.
void Client::take_sealed() {
  while (!closed() && takes_input() && tls_->has_input()) {
    const std::span<char> space = clients_.sink().input_space(session_, std::max(tls_->input_size(), kReadMin));
    const std::size_t size = tls_->read(space);
    if (size == 0) break;
    // Copy the remaining ciphertext out of the shared buffer: the commands that run next may read from other clients.
    tls_->keep_input();
    clients_.sink().client_input(session_, size);
    clients_.check_input(*this);
  }
  if (closed()) return;
  if (tls_->unsent().size() > kTlsAnswersMax)
    return clients_.give_up(*this, "it does not read the TLS control messages that it causes");
  if (!tls_->unsent().empty()) clients_.output_ready(*this);
  if (tls_->state() == tls::Codec::State::kFailed) lose_reader();
  if (tls_->state() != tls::Codec::State::kOpen) hang_up();
}

// Handles a half-close: the client sends no more, but may still read its replies, as in `printf ... | nc`. All complete
// requests still run, even if the client no longer reads. As in Redis, commands that could block forever are
// abandoned. So is one that CLIENT PAUSE or an election holds, if its client has waited for it and may send it again.
void Client::hang_up() {
  // A proxy closes a stream with unanswered requests only if their client has given up.
  gave_up_ = gave_up_ || (on_link() && session_.write_failed) ||
             read_monotonic_us() / 1000 > session_.active_ms + protocol::kImmediateClose_ms;
  if (socket_ != nullptr && session_.held(replica::Hold::kClientPause))
    gave_up_ = gave_up_ || has_given_up(descriptor());
  session_.half_closed = session_.notify_host_after_input = true;
  read_or_stop();
  clients_.output_ready(*this);
}

void Client::on_closed_unread(bool gave_up) {
  if (session_.half_closed) return;
  closed_unread_ = session_.notify_host_after_input = true;
  gave_up_ = gave_up_ || gave_up;
  clients_.output_ready(*this);
}

void Client::lose_reader() {
  session_.write_failed = true;
  clients_.output_ready(*this);
}

bool Client::finished() const {
  if (closing_ && session_.write_failed) return true;  // the remaining output cannot be delivered
  // The client has gone, and the start of its pipeline was refused for lack of a leader. The rest must not run either.
  if (session_.write_failed && session_.arrivals.refuses_pipeline() && session_.pending.empty()) return true;
  if (!all_written()) return false;
  if (closing_) return true;
  if (!session_.half_closed) return false;
  if (session_.waits()) return true;
  const bool is_abandoned = gave_up_ && can_abandon();
  return session_.pending.empty() && (is_abandoned || (session_.input_drained && !session_.held()));
}

void Client::close_after_output() {
  if (closed()) return;
  closing_ = true;
  read_or_stop();
}

void Client::close() {
  reading_ = false;
  if (on_io_thread()) return clients_.threads().close(std::move(io_socket_), std::move(socket_));
  if (tls_ != nullptr && !closed() && all_written()) {
    tls_->end();
    const uv_buf_t farewell = uv_buf_init(tls_->unsent().data(), static_cast<unsigned>(tls_->unsent().size()));
    static_cast<void>(uv_try_write(&socket_->stream, &farewell, 1));
  }
  socket_.reset();
  stream_.reset();
}

std::unique_ptr<PassedClient> Client::pass() {
  auto passed = std::make_unique<PassedClient>();
  passed->fd.reset(fcntl(descriptor(), F_DUPFD_CLOEXEC, 0));
  passed->tls = std::move(tls_);
  passed->input = session_.input.unparsed();
  passed->local = session_.address().loopback;
  passed->half_closed = session_.half_closed;
  return passed;
}

void Client::shrink_buffers() {
  if (tls_ != nullptr) tls_->shrink_buffers();
  if (on_io_thread() && session_.address().tls)
    clients_.threads().request(*io_socket_, io::IoRequest::Kind::kShrinkBuffers);
}

void Client::flush() {
  if (closed_unread_) read_or_stop();
  if (stream_ != nullptr) return flush_to_stream();
  if (on_io_thread()) return flush_to_io_thread();
  if (closed() || session_.output_at_host > 0) return;
  std::string& output = session_.output();
  if (session_.write_failed) return empty_output();
  if (tls_ != nullptr) return flush_sealed();
  const std::size_t size = unsent_in_session();
  if (size == 0) return;
  const uv_buf_t buffer{.base = output.data() + session_.output_sent, .len = std::min(size, kWriteMax)};
  const int sent = uv_try_write(&socket_->stream, &buffer, 1);
  if (sent < 0 && sent != UV_EAGAIN) {
    session_.write_failed = true;
    return flush();
  }
  if (sent > 0) wrote(static_cast<std::size_t>(sent));
  session_.output_sent += sent > 0 ? static_cast<std::size_t>(sent) : 0;
  session_.output_sent < output.size() ? write_rest(std::make_unique<Write>()) : empty_output();
}

// Encrypts and writes the session's output. Plaintext counts as written once its TLS records are completely sent.
void Client::flush_sealed() {
  const std::size_t size = std::min(unsent_in_session(), kWriteMax);
  std::string& sealed = tls_->unsent();
  int sent = tls_->write({session_.output().data() + session_.output_sent, size}) ? 0 : UV_EPIPE;
  if (sent == 0 && sealed.empty()) return;
  const uv_buf_t buffer = uv_buf_init(sealed.data(), static_cast<unsigned>(sealed.size()));
  if (sent == 0) sent = uv_try_write(&socket_->stream, &buffer, 1);
  if (sent < 0 && sent != UV_EAGAIN) {
    session_.write_failed = true;
    return flush();
  }
  if (sent < static_cast<int>(sealed.size())) {
    auto rest = std::make_unique<Write>();
    rest->sealed = sealed.substr(sent > 0 ? static_cast<std::size_t>(sent) : 0);
    rest->writing = size;
    tls_->sent_all();
    return write_rest(std::move(rest));
  }
  tls_->sent_all();
  wrote(size);
  session_.output_sent += size;
  unsent_in_session() > 0 ? write_rest(std::make_unique<Write>()) : empty_output();
}

void Client::empty_output() {
  session_.output().clear();
  session_.output_sent = 0;
  keep_output();
}

// Keeps a large, emptied output buffer if `Clients` allows it under the limit for all clients. A client that requests
// long replies usually requests more at once, and growing a new buffer costs about as much as filling it.
void Client::keep_output() {
  std::string& output = session_.output();
  if (output.capacity() > kOutputKept && !clients_.may_keep_output(*this, output.capacity())) output.shrink_to_fit();
}

void Client::give_back_output() {
  kept_bytes = 0;
  std::string& output = session_.output();
  if (output.empty() && output.capacity() > kOutputKept) output.shrink_to_fit();
}

void Client::wrote(std::size_t size) {
  session_.bytes_out += size;
  clients_.sink().count_written(size);
}

// Moves the session's unsent output into `write` and passes it to libuv. The session can then append new replies to its
// own buffer while libuv sends the old ones.
void Client::write_rest(std::unique_ptr<Write> write) {
  write->bytes = std::exchange(session_.output(), {});
  write->written = std::exchange(session_.output_sent, 0);
  write_more(std::move(write));
}

void Client::write_more(std::unique_ptr<Write> write) {
  if (write->sealed.empty()) write->writing = std::min(write->left(), kWriteMax);
  uv_buf_t buffer{.base = write->bytes.data() + write->written, .len = write->writing};
  int result = 0;
  if (tls_ != nullptr) {
    if (write->sealed.empty() && !seal(*write)) result = UV_EPIPE;
    buffer = {.base = write->sealed.data(), .len = write->sealed.size()};
  }
  session_.output_at_host = write->left() + write->sealed.size();
  write->request.data = write.get();
  if (result == 0) result = uv_write(&write->request, &socket_->stream, &buffer, 1, &Client::written);
  if (result < 0) {
    session_.output_at_host = 0;
    session_.write_failed = true;
    return;
  }
  static_cast<void>(write.release());
}

bool Client::seal(Write& write) {
  if (!tls_->write({write.bytes.data() + write.written, write.writing})) return false;
  write.sealed.swap(tls_->unsent());
  tls_->sent_all();
  return true;
}

void Client::written(uv_write_t* request, int status) noexcept {
  std::unique_ptr<Write> done(static_cast<Write*>(request->data));
  auto* self = static_cast<Client*>(request->handle->data);
  if (self == nullptr) return;
  self->clients_.sink().begin_turn();
  self->guard([&] {
    self->clients_.output_ready(*self);  // the next flush updates the count of unsent bytes
    if (status >= 0) {
      self->wrote(done->writing);
      release_sent(done->bytes, done->written, done->written + done->writing);
      done->written += done->writing;
      done->sealed.clear();
      if (done->left() > 0) return self->write_more(std::move(done));
    }
    self->session_.output_at_host = 0;
    self->take_back(done->bytes);
    if (status < 0) self->lose_reader();
  });
}

// Returns the buffer of a completed write to the session, to be reused for the next replies.
void Client::take_back(std::string& bytes) {
  std::string& output = session_.output();
  if (!output.empty() || output.capacity() >= bytes.capacity()) return;
  bytes.clear();
  output.swap(bytes);
  keep_output();
}

bool Client::over_limit(const replica::OutputLimit& limit, std::uint64_t now_us) {
  const std::size_t unsent = unsent_bytes();
  if (limit.hard_bytes != 0 && unsent >= limit.hard_bytes) return true;
  if (limit.soft_bytes == 0 || unsent < limit.soft_bytes) {
    soft_limit_since_us_ = 0;
    return false;
  }
  if (soft_limit_since_us_ == 0) soft_limit_since_us_ = now_us;
  return now_us - soft_limit_since_us_ > limit.soft_seconds * 1'000'000;
}

// ---- On a link

void Client::on_data(std::string_view bytes) {
  guard([&] { take_input(bytes); });
}

// The proxy resends what a lost link has not answered, so none of it may run now.
void Client::on_end(multiplex::End end) {
  if (end != multiplex::End::kFinished && end != multiplex::End::kClosed) return clients_.drop(*this);
  if (end == multiplex::End::kClosed) lose_reader();
  hang_up();
}

void Client::flush_to_stream() {
  std::size_t given = session_.output_at_host;
  if (stream_->unsent() == 0 && !session_.write_failed) {
    given += session_.output().size();
    stream_->write(session_.output());
  }
  if (session_.write_failed || session_.output().empty()) empty_output();
  session_.output_at_host = stream_->unsent();
  wrote(given - session_.output_at_host);
}

// ---- While the socket is on an I/O thread
//
// All policy stays on the main loop: flow control and its time limits are decided as for other clients, based on the
// events from the I/O thread.

void Client::switch_thread() {
  if (on_io_thread()) return clients_.threads().request(*io_socket_, io::IoRequest::Kind::kReturn);
  const bool speaks_tls = tls_ != nullptr && (tls_->has_input() || !tls_->unsent().empty());
  if (closed() || closing_ || session_.half_closed || session_.write_failed || !all_written() || speaks_tls) return;
  if (session_.address().own_process || session_.may_move_to_proxy || on_link()) return;
  if (reading_) uv_read_stop(&socket_->stream);
  reading_ = false;
  io_socket_ = clients_.threads().adopt(*this, descriptor(), std::move(tls_));
  read_or_stop();
}

void Client::return_to_main_loop() {
  tls_ = io_socket_->take_tls();
  clients_.threads().returned(*std::exchange(io_socket_, nullptr));
  reading_ = false;
  read_or_stop();
  clients_.output_ready(*this);
}

void Client::flush_to_io_thread() {
  if (session_.write_failed) return empty_output();
  if (unsent_in_session() > 0 && !io_socket_->return_requested && session_.output_at_host <= kInFlightMax) {
    session_.output_at_host += unsent_in_session();
    clients_.threads().write(*io_socket_, session_.output());
    empty_output();
  }
  if (closing_ || session_.half_closed) request_flush_notice();
}

void Client::request_flush_notice() {
  if (on_io_thread() && session_.output_at_host > 0)
    clients_.threads().request(*io_socket_, io::IoRequest::Kind::kNotifyWhenFlushed);
}

void Client::handle_event(const io::IoEvent& event, std::string_view bytes) {
  if (event.written > 0) take_written(event.written);
  switch (event.kind) {
    case io::IoEvent::Kind::kInput:
      return take_input(bytes);
    case io::IoEvent::Kind::kReadPaused:
      reading_ = false;
      return read_or_stop();
    case io::IoEvent::Kind::kEndOfInput:
      return hang_up();
    case io::IoEvent::Kind::kWriteFailed:
      session_.output_at_host = 0;
      return lose_reader();
    case io::IoEvent::Kind::kReturned:
      return return_to_main_loop();
    case io::IoEvent::Kind::kReturnDeclined:
      io_socket_->return_requested = false;
      // The I/O thread was not told to start or stop reading while kReturn was pending, so force read_or_stop to tell
      // it.
      reading_ = !wants_input();
      read_or_stop();
      return clients_.output_ready(*this);
    case io::IoEvent::Kind::kWritten:
    case io::IoEvent::Kind::kClosed:
      return;
  }
}

// Appends input from the I/O thread or the link to the session's buffer. Accepts all of the bytes even if the buffer is
// full, because they have already been read from the socket.
void Client::take_input(std::string_view bytes) {
  if (closing_) return;
  replica::Input& input = session_.input;
  static_cast<void>(clients_.sink().input_space(session_, bytes.size()));  // grows the buffer as the request requires
  input.reserve(bytes.size());
  std::memcpy(input.space().data(), bytes.data(), bytes.size());
  clients_.sink().client_input(session_, bytes.size());
  clients_.check_input(*this);
}

void Client::take_written(std::size_t size) {
  session_.output_at_host -= size;
  wrote(size);
  if (unsent_in_session() > 0 || closing_ || session_.half_closed || session_.held() || paused(Pause::kFull) ||
      counted_unsent > kInFlightMax) {
    clients_.output_ready(*this);
  } else {
    clients_.count_unsent(*this);
  }
}

bool Client::is_stuck() {
  const replica::ClientLimit& limit = replica::client_limits::kInputOfOne;
  const bool waits = paused(Pause::kFull) && session_.held(replica::Hold::kSlowReader);
  reading_replies_.check(session_.bytes_out, 1, !waits);
  if (!reading_replies_.has_outlasted(limit)) return false;
  say::warning("Closing client id={} addr={}: its query buffer is full and it has read no reply for {} seconds",
               session_.id(), session_.address().peer, limit.patience_s);
  return true;
}

}  // namespace redraft::net
