#include "server/net/io/thread.h"

#include <pthread.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <exception>
#include <utility>

namespace redraft::net::io {
namespace {

// Limits on the bytes transferred for one client per event loop iteration, so that it does not delay the others.
constexpr std::size_t kReadMin = 1024;
constexpr std::size_t kReadMax = std::size_t{256} << 10;
constexpr std::size_t kWriteMax = std::size_t{1} << 20;
// Stop reading sockets while this many bytes are queued for the main loop.
constexpr std::size_t kNewsMax = std::size_t{1} << 20;
// The main loop pauses a client that has this many reply bytes unwritten, so writes of this size are reported at once.
constexpr std::size_t kLargeWrite = std::size_t{16} << 10;
// Small writes are reported together with the client's next request, or after this delay.
constexpr std::uint64_t kDebtsDue_ms = 10;
constexpr std::size_t kOutputKept = 16384;
// The limit on output that TLS generates itself, such as key updates, for a client that does not read it.
constexpr std::size_t kTlsAnswersMax = std::size_t{64} << 10;

}  // namespace

Thread::Thread(const std::string& name, Mailbox<News>& news) : orders_(loop_.get(), [] {}), news_box_(news) {
  debts_due_ = make_handle<uv_timer_t>(this, [this](uv_timer_t* timer) { return uv_timer_init(loop_.get(), timer); });
  loop_.get()->data = this;
  thread_ = std::thread([this] { run(); });
  pthread_setname_np(thread_.native_handle(), name.c_str());
}

Thread::~Thread() {
  orders_.close();
  news_box_.close();
  thread_.join();
  for (Socket* socket : mine_) socket->poll_.reset();
}

void Thread::run() {
  while (!orders_.closed()) {
    uv_run(loop_.get(), orders_.fall_asleep() ? UV_RUN_ONCE : UV_RUN_NOWAIT);
    if (urgent_) send_news();  // before writing, so that the main loop can start on the input
    carry_out_orders();
    if (urgent_) send_news();
    if (debts_.empty() || uv_is_active(reinterpret_cast<uv_handle_t*>(debts_due_.get())) != 0) continue;
    uv_timer_start(
        debts_due_.get(), [](uv_timer_t* timer) noexcept { static_cast<Thread*>(timer->data)->tell_written(); },
        kDebtsDue_ms, 0);
  }
}

// ---- Requests from the main loop

void Thread::carry_out_orders() {
  if (!orders_.take(taken_)) return;
  while (!taken_.empty()) {
    Order order{};
    const std::string_view bytes = taken_.take(order);
    guard(*order.socket, [&] { carry_out(order, bytes); });
  }
}

// If an allocation for a client fails, the client is treated as disconnected.
template <class Work>
void Thread::guard(Socket& socket, Work work) noexcept {
  try {
    work();
  } catch (const std::exception&) {
    lose_reader(socket);
    end(socket);
  }
}

void Thread::carry_out(const Order& order, std::string_view bytes) {
  Socket& socket = *order.socket;
  switch (order.kind) {
    case Order::Kind::kAdopt:
      return adopt(socket);
    case Order::Kind::kRead:
    case Order::Kind::kStop:
      socket.wanted_ = order.kind == Order::Kind::kRead;
      return watch(socket);
    case Order::Kind::kWrite:
      return write(socket, bytes);
    case Order::Kind::kWriteText:
      return write_text(socket, taken_.take_text());
    case Order::Kind::kTell:
      socket.asked_ = true;
      if (!socket.has_output()) tell(socket, News::Kind::kWritten);
      return;
    case Order::Kind::kRest:
      if (socket.tls_ != nullptr) socket.tls_->rest();
      return;
    case Order::Kind::kGiveBack:
      return socket.has_output() ? tell(socket, News::Kind::kStays) : leave(socket, News::Kind::kGivenBack);
    case Order::Kind::kClose:
      return leave(socket, News::Kind::kClosed);
  }
}

void Thread::adopt(Socket& socket) {
  socket.poll_ =
      make_handle<uv_poll_t>(&socket, [&](uv_poll_t* poll) { return uv_poll_init(loop_.get(), poll, socket.fd_); });
  mine_.insert(&socket);
  if (socket.tls_ != nullptr) sealed_input_.resize(kReadMax);
}

void Thread::leave(Socket& socket, News::Kind how) {
  uv_poll_stop(socket.poll_.get());  // remove the file descriptor before it is closed or watched by another loop
  socket.poll_.reset();
  if (how == News::Kind::kClosed) {
    if (socket.tls_ != nullptr && !socket.has_output() && !socket.deaf_) {
      socket.tls_->end();
      static_cast<void>(send(socket, socket.tls_->unsent()));
    }
  }
  tell(socket, how);
  if (socket.in_debt_) std::erase(debts_, &socket);
  mine_.erase(&socket);
}

// ---- Reading

void Thread::watch(Socket& socket) {
  const int events = (socket.wanted_ && !socket.ended_ ? UV_READABLE : 0) | (socket.has_output() ? UV_WRITABLE : 0);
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
  const std::span<char> space = socket.tls_ != nullptr ? std::span(sealed_input_).first(wanted) : news_.space(wanted);
  const ssize_t size = recv(socket.fd_, space.data(), space.size(), MSG_DONTWAIT);
  if (size < 0) {
    if (errno == EAGAIN || errno == EINTR) return;
    lose_reader(socket);
  }
  if (size <= 0) return end(socket);
  if (socket.tls_ == nullptr) {
    tell(socket, News::Kind::kInput, static_cast<std::size_t>(size));
  } else {
    socket.tls_->feed({space.data(), static_cast<std::size_t>(size)});
    unseal(socket);
  }
  if (static_cast<std::size_t>(size) == wanted) {
    // Stop reading until the main loop has checked that there is memory for more input (client-memory-max).
    socket.read_size_ = std::min(wanted * 4, kReadMax);
    socket.wanted_ = false;
    tell(socket, News::Kind::kMore);
  } else if (static_cast<std::size_t>(size) < wanted / 4) {
    socket.read_size_ = std::max(wanted / 2, kReadMin);
  }
  if (news_.size() > kNewsMax) send_news();
}

void Thread::unseal(Socket& socket) {
  tls::Codec& tls = *socket.tls_;
  while (tls.has_input()) {
    const std::size_t size = tls.read(news_.space(std::max(tls.input_size(), kReadMin)));
    if (size == 0) break;
    tell(socket, News::Kind::kInput, size);
  }
  tls.keep_input();
  if (tls.unsent().size() > kTlsAnswersMax || tls.state() == tls::Codec::State::kFailed) lose_reader(socket);
  if (!tls.unsent().empty()) write_more(socket);
  if (tls.state() != tls::Codec::State::kOpen || socket.deaf_) end(socket);
}

void Thread::end(Socket& socket) {
  if (std::exchange(socket.ended_, true)) return;
  tell(socket, News::Kind::kEnd);
}

// ---- Writing

void Thread::lose_reader(Socket& socket) {
  if (std::exchange(socket.deaf_, true)) return;
  tell(socket, News::Kind::kDeaf);
  socket.output_.clear();
  socket.sealed_.clear();
  socket.sent_ = socket.sealed_sent_ = socket.sealing_ = 0;
}

void Thread::write(Socket& socket, std::string_view bytes) {
  if (socket.tls_ == nullptr && !socket.has_output() && !socket.deaf_) {
    const std::size_t size = send(socket, bytes);
    wrote(socket, size);
    bytes.remove_prefix(size);
  }
  if (bytes.empty() || socket.deaf_) return;
  socket.output_.append(bytes);
  if (socket.tls_ != nullptr && socket.sealed_.empty()) write_sealed(socket);
  watch(socket);
}

void Thread::write_text(Socket& socket, std::string text) {
  if (socket.deaf_) return;
  socket.has_output() ? void(socket.output_ += text) : void(socket.output_ = std::move(text));
  if (socket.sealed_.empty()) write_more(socket);
  watch(socket);
}

void Thread::write_more(Socket& socket) {
  if (socket.deaf_) return;
  if (socket.tls_ != nullptr) return write_sealed(socket);
  const std::size_t size = send(socket, socket.unsent());
  socket.sent_ += size;
  wrote(socket, size);
}

// Plaintext counts as written once its TLS records are completely sent.
void Thread::write_sealed(Socket& socket) {
  tls::Codec& tls = *socket.tls_;
  if (socket.sealed_.empty()) {
    socket.sealing_ = std::min(socket.unsent().size(), kWriteMax);
    if (!tls.write(socket.unsent().substr(0, socket.sealing_))) return lose_reader(socket);
    socket.sealed_.swap(tls.unsent());
    tls.sent_all();
  }
  socket.sealed_sent_ += send(socket, std::string_view(socket.sealed_).substr(socket.sealed_sent_));
  if (socket.sealed_sent_ < socket.sealed_.size()) return;
  socket.sealed_.clear();
  socket.sealed_sent_ = 0;
  const std::size_t size = std::exchange(socket.sealing_, 0);
  socket.sent_ += size;
  wrote(socket, size);
}

std::size_t Thread::send(Socket& socket, std::string_view bytes) {
  if (bytes.empty()) return 0;
  const ssize_t sent = ::send(socket.fd_, bytes.data(), std::min(bytes.size(), kWriteMax), MSG_NOSIGNAL | MSG_DONTWAIT);
  if (sent >= 0) return static_cast<std::size_t>(sent);
  if (errno != EAGAIN && errno != EINTR) lose_reader(socket);
  return 0;
}

void Thread::wrote(Socket& socket, std::size_t size) {
  if (socket.deaf_) return;
  if (socket.sent_ == socket.output_.size()) {
    socket.output_.clear();
    socket.sent_ = 0;
    if (socket.output_.capacity() > kOutputKept) socket.output_.shrink_to_fit();
  }
  socket.written_ += size;
  if (socket.written_ >= kLargeWrite || (socket.asked_ && !socket.has_output())) {
    tell(socket, News::Kind::kWritten);
  } else if (socket.written_ > 0 && !std::exchange(socket.in_debt_, true)) {
    debts_.push_back(&socket);
  }
}

// ---- Events for the main loop

void Thread::tell(Socket& socket, News::Kind kind, std::size_t size) {
  news_.add({.socket = &socket,
             .kind = kind,
             .size = static_cast<std::uint32_t>(size),
             .written = std::exchange(socket.written_, 0)});
  urgent_ = true;
}

void Thread::tell_written() {
  for (Socket* socket : debts_) {
    socket->in_debt_ = false;
    if (socket->written_ > 0) tell(*socket, News::Kind::kWritten);
  }
  debts_.clear();
}

void Thread::send_news() {
  urgent_ = false;
  if (news_box_.post(news_) > kNewsMax) news_box_.wait_for_room(kNewsMax);
}

}  // namespace redraft::net::io
