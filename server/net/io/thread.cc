#include "server/net/io/thread.h"

#include <pthread.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <exception>
#include <utility>

#include "base/grow_buffer.h"

namespace redraft::net::io {
namespace {

// Limits on the bytes transferred for one client per event loop iteration, so that it does not delay the others.
constexpr std::size_t kReadMin = 1024;
constexpr std::size_t kReadMax = std::size_t{256} << 10;
constexpr std::size_t kWriteMax = std::size_t{1} << 20;
// Stop reading sockets while this many bytes are queued for the main loop.
constexpr std::size_t kQueuedEventBytesMax = std::size_t{1} << 20;
// The main loop pauses a client that has this many reply bytes unwritten, so writes of this size are reported at once.
constexpr std::size_t kLargeWrite = std::size_t{16} << 10;
// Small writes are reported together with the client's next request, or after this delay.
constexpr std::uint64_t kReportDelay_ms = 10;
constexpr std::size_t kOutputKept = 16384;
// The limit on output that TLS generates itself, such as key updates, for a client that does not read it.
constexpr std::size_t kTlsControlOutputMax = std::size_t{64} << 10;

}  // namespace

Thread::Thread(const std::string& name, Channel<IoEvent>& events)
    : request_channel_(loop_.get(), [] {}), event_channel_(events) {
  report_timer_ =
      make_handle<uv_timer_t>(this, [this](uv_timer_t* timer) { return uv_timer_init(loop_.get(), timer); });
  loop_.get()->data = this;
  thread_ = std::thread([this] { run(); });
  pthread_setname_np(thread_.native_handle(), name.c_str());
}

Thread::~Thread() {
  request_channel_.close();
  event_channel_.close();
  thread_.join();
  for (Socket* socket : sockets_) socket->poll_.reset();
}

void Thread::run() {
  while (!request_channel_.closed()) {
    uv_run(loop_.get(), request_channel_.fall_asleep() ? UV_RUN_ONCE : UV_RUN_NOWAIT);
    if (has_events_) send_events();  // send events before writing replies, so that the main loop can start on the input
    execute_requests();
    if (has_events_) send_events();
    if (unreported_writes_.empty() || uv_is_active(reinterpret_cast<uv_handle_t*>(report_timer_.get())) != 0) continue;
    uv_timer_start(
        report_timer_.get(), [](uv_timer_t* timer) noexcept { static_cast<Thread*>(timer->data)->report_writes(); },
        kReportDelay_ms, 0);
  }
}

// ---- Requests from the main loop

void Thread::execute_requests() {
  if (!request_channel_.take(requests_)) return;
  while (!requests_.empty()) {
    IoRequest request{};
    const std::string_view bytes = requests_.take(request);
    guard(*request.socket, [&] { execute(request, bytes); });
  }
}

// If an allocation for a client fails, the client is treated as disconnected.
template <class Work>
void Thread::guard(Socket& socket, Work work) noexcept {
  try {
    work();
  } catch (const std::exception&) {
    fail_writes(socket);
    end_input(socket);
  }
}

void Thread::execute(const IoRequest& request, std::string_view bytes) {
  Socket& socket = *request.socket;
  switch (request.kind) {
    case IoRequest::Kind::kAdopt:
      return adopt(socket);
    case IoRequest::Kind::kStartReading:
    case IoRequest::Kind::kStopReading:
      socket.input_wanted_ = request.kind == IoRequest::Kind::kStartReading;
      return watch(socket);
    case IoRequest::Kind::kWrite:
      return write(socket, bytes);
    case IoRequest::Kind::kWriteString:
      return write_string(socket, requests_.take_string());
    case IoRequest::Kind::kNotifyWhenFlushed:
      socket.notify_when_flushed_ = true;
      if (!socket.has_output()) add_event(socket, IoEvent::Kind::kWritten);
      return;
    case IoRequest::Kind::kShrinkBuffers:
      if (socket.tls_ != nullptr) socket.tls_->shrink_buffers();
      return;
    case IoRequest::Kind::kReturn:
      return socket.has_output() ? add_event(socket, IoEvent::Kind::kReturnDeclined)
                                 : release(socket, IoEvent::Kind::kReturned);
    case IoRequest::Kind::kClose:
      return release(socket, IoEvent::Kind::kClosed);
  }
}

void Thread::adopt(Socket& socket) {
  socket.poll_ =
      make_handle<uv_poll_t>(&socket, [&](uv_poll_t* poll) { return uv_poll_init(loop_.get(), poll, socket.fd_); });
  sockets_.insert(&socket);
  if (socket.tls_ != nullptr) ciphertext_input_.resize(kReadMax);
}

void Thread::release(Socket& socket, IoEvent::Kind how) {
  uv_poll_stop(socket.poll_.get());  // remove the file descriptor before it is closed or watched by another loop
  socket.poll_.reset();
  if (how == IoEvent::Kind::kClosed) {
    if (socket.tls_ != nullptr && !socket.has_output() && !socket.write_failed_) {
      socket.tls_->end();
      static_cast<void>(send(socket, socket.tls_->unsent()));
    }
  }
  add_event(socket, how);
  if (socket.listed_as_unreported_) std::erase(unreported_writes_, &socket);
  sockets_.erase(&socket);
}

// ---- Reading

void Thread::watch(Socket& socket) {
  const int events =
      (socket.input_wanted_ && !socket.input_ended_ ? UV_READABLE : 0) | (socket.has_output() ? UV_WRITABLE : 0);
  if (events == socket.watched_) return;
  socket.watched_ = events;
  if (events == 0) {
    uv_poll_stop(socket.poll_.get());
    return;
  }
  const int result = uv_poll_start(socket.poll_.get(), events, [](uv_poll_t* poll, int status, int happened) noexcept {
    auto* ready = static_cast<Socket*>(poll->data);
    if (ready != nullptr) static_cast<Thread*>(poll->loop->data)->ready(*ready, status < 0, happened);
  });
  ensure(result == 0, "a connected socket can be watched");
}

// After a failure libuv stops watching the socket. The following read or write reveals the error.
void Thread::ready(Socket& socket, bool failed, int events) {
  if (failed) events = std::exchange(socket.watched_, 0);
  guard(socket, [&] {
    if ((events & UV_READABLE) != 0) read(socket);
    if ((events & UV_WRITABLE) != 0) write_more(socket);
  });
  watch(socket);
}

void Thread::read(Socket& socket) {
  const std::size_t wanted = socket.read_size_;
  const std::span<char> space =
      socket.tls_ != nullptr ? std::span(ciphertext_input_).first(wanted) : events_.space(wanted);
  const ssize_t size = recv(socket.fd_, space.data(), space.size(), MSG_DONTWAIT);
  if (size < 0) {
    if (errno == EAGAIN || errno == EINTR) return;
    fail_writes(socket);
  }
  if (size <= 0) return end_input(socket);
  if (socket.tls_ == nullptr) {
    add_event(socket, IoEvent::Kind::kInput, static_cast<std::size_t>(size));
  } else {
    socket.tls_->feed({space.data(), static_cast<std::size_t>(size)});
    decrypt(socket);
  }
  if (static_cast<std::size_t>(size) == wanted) {
    // Stop reading until the main loop has checked that there is memory for more input (client-memory-max).
    socket.read_size_ = std::min(wanted * 4, kReadMax);
    socket.input_wanted_ = false;
    add_event(socket, IoEvent::Kind::kReadPaused);
  } else if (static_cast<std::size_t>(size) < wanted / 4) {
    socket.read_size_ = std::max(wanted / 2, kReadMin);
  }
  if (events_.size() > kQueuedEventBytesMax) send_events();
}

void Thread::decrypt(Socket& socket) {
  tls::Codec& tls = *socket.tls_;
  while (tls.has_input()) {
    const std::size_t size = tls.read(events_.space(std::max(tls.input_size(), kReadMin)));
    if (size == 0) break;
    add_event(socket, IoEvent::Kind::kInput, size);
  }
  tls.keep_input();
  if (tls.unsent().size() > kTlsControlOutputMax || tls.state() == tls::Codec::State::kFailed) fail_writes(socket);
  if (!tls.unsent().empty()) write_more(socket);
  if (tls.state() != tls::Codec::State::kOpen || socket.write_failed_) end_input(socket);
}

void Thread::end_input(Socket& socket) {
  if (std::exchange(socket.input_ended_, true)) return;
  add_event(socket, IoEvent::Kind::kEndOfInput);
}

// ---- Writing

void Thread::fail_writes(Socket& socket) {
  if (std::exchange(socket.write_failed_, true)) return;
  add_event(socket, IoEvent::Kind::kWriteFailed);
  socket.output_.clear();
  socket.ciphertext_.clear();
  socket.sent_ = socket.ciphertext_sent_ = socket.plaintext_size_ = 0;
}

void Thread::write(Socket& socket, std::string_view bytes) {
  if (socket.tls_ == nullptr && !socket.has_output() && !socket.write_failed_) {
    const std::size_t size = send(socket, bytes);
    wrote(socket, size);
    bytes.remove_prefix(size);
  }
  if (bytes.empty() || socket.write_failed_) return;
  socket.output_.append(bytes);
  if (socket.tls_ != nullptr && socket.ciphertext_.empty()) write_encrypted(socket);
  watch(socket);
}

void Thread::write_string(Socket& socket, std::string text) {
  if (socket.write_failed_) return;
  socket.has_output() ? void(socket.output_ += text) : void(socket.output_ = std::move(text));
  if (socket.ciphertext_.empty()) write_more(socket);
  watch(socket);
}

void Thread::write_more(Socket& socket) {
  if (socket.write_failed_) return;
  if (socket.tls_ != nullptr) return write_encrypted(socket);
  const std::size_t size = send(socket, socket.unsent());
  socket.sent_ += size;
  wrote(socket, size);
}

// Plaintext counts as written once its TLS records are completely sent.
void Thread::write_encrypted(Socket& socket) {
  tls::Codec& tls = *socket.tls_;
  if (socket.ciphertext_.empty()) {
    socket.plaintext_size_ = std::min(socket.unsent().size(), kWriteMax);
    if (!tls.write(socket.unsent().substr(0, socket.plaintext_size_))) return fail_writes(socket);
    socket.ciphertext_.swap(tls.unsent());
    tls.sent_all();
  }
  socket.ciphertext_sent_ += send(socket, std::string_view(socket.ciphertext_).substr(socket.ciphertext_sent_));
  if (socket.ciphertext_sent_ < socket.ciphertext_.size()) return;
  socket.ciphertext_.clear();
  socket.ciphertext_sent_ = 0;
  const std::size_t size = std::exchange(socket.plaintext_size_, 0);
  socket.sent_ += size;
  wrote(socket, size);
}

std::size_t Thread::send(Socket& socket, std::string_view bytes) {
  if (bytes.empty()) return 0;
  const ssize_t sent = ::send(socket.fd_, bytes.data(), std::min(bytes.size(), kWriteMax), MSG_NOSIGNAL | MSG_DONTWAIT);
  if (sent >= 0) return static_cast<std::size_t>(sent);
  if (errno != EAGAIN && errno != EINTR) fail_writes(socket);
  return 0;
}

void Thread::wrote(Socket& socket, std::size_t size) {
  if (socket.write_failed_) return;
  if (socket.sent_ >= size) release_sent(socket.output_, socket.sent_ - size, socket.sent_);
  if (socket.sent_ == socket.output_.size()) {
    socket.output_.clear();
    socket.sent_ = 0;
    if (socket.output_.capacity() > kOutputKept) socket.output_.shrink_to_fit();
  }
  socket.written_ += size;
  if (socket.written_ >= kLargeWrite || (socket.notify_when_flushed_ && !socket.has_output())) {
    add_event(socket, IoEvent::Kind::kWritten);
  } else if (socket.written_ > 0 && !std::exchange(socket.listed_as_unreported_, true)) {
    unreported_writes_.push_back(&socket);
  }
}

// ---- Events for the main loop

void Thread::add_event(Socket& socket, IoEvent::Kind kind, std::size_t size) {
  events_.add({.socket = &socket,
               .kind = kind,
               .size = static_cast<std::uint32_t>(size),
               .written = std::exchange(socket.written_, 0)});
  has_events_ = true;
}

void Thread::report_writes() {
  for (Socket* socket : unreported_writes_) {
    socket->listed_as_unreported_ = false;
    if (socket->written_ > 0) add_event(*socket, IoEvent::Kind::kWritten);
  }
  unreported_writes_.clear();
}

void Thread::send_events() {
  has_events_ = false;
  if (event_channel_.post(events_) > kQueuedEventBytesMax) event_channel_.wait_until_drained(kQueuedEventBytesMax);
}

}  // namespace redraft::net::io
