#include "server/net/polled_socket.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <chrono>

#include "server/multiplex/frames.h"
#include "server/net/peer_close.h"
#include "server/net/say.h"

namespace redraft::net {
namespace {

constexpr int kReadsPerEvent = 4;
constexpr std::size_t kEncryptedAtOnce = std::size_t{256} << 10;
constexpr int kPiecesPerFlush = 4;
constexpr std::size_t kPendingKept = std::size_t{64} << 10;
// A short request waits behind whatever the kernel has queued for a link, so that queue is kept short.
constexpr int kLinkQueueMax = 128 << 10;

// Returns the number of bytes that the kernel has taken, or -1 if the connection has failed.
ssize_t send_some(int fd, std::string_view bytes) {
  const ssize_t sent = ::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  return sent < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : sent;
}

bool has_unread_input(int fd) {
  int size = 0;
  return ioctl(fd, FIONREAD, &size) == 0 && size > 0;
}

}  // namespace

SocketGroup::~SocketGroup() {
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
  }
  stop_.notify_all();
  if (thread_.joinable()) thread_.join();
}

void SocketGroup::start_heartbeats(PolledSocket& socket) {
  const std::lock_guard lock(mutex_);
  beating_.push_back(&socket);
  if (thread_.joinable()) return;
  thread_ = std::thread([this] { send_heartbeats(); });
  pthread_setname_np(thread_.native_handle(), "heartbeat");
}

void SocketGroup::stop_heartbeats(PolledSocket& socket) {
  const std::lock_guard lock(mutex_);
  std::erase(beating_, &socket);
}

void SocketGroup::end_untrusted_links(const tls::Context& context) {
  const std::lock_guard lock(mutex_);
  for (PolledSocket* const socket : beating_) socket->end_if_untrusted(context);
}

void SocketGroup::send_heartbeats() {
  const std::chrono::milliseconds interval(multiplex::Socket::kHeartbeatInterval_ms);
  std::unique_lock lock(mutex_);
  while (!stop_.wait_for(lock, interval, [this] { return stopped_; })) {
    for (PolledSocket* const socket : beating_) socket->send_heartbeat();
  }
}

UniqueFd take_descriptor(UniqueStream socket) {
  uv_os_fd_t fd = -1;
  return UniqueFd(uv_fileno(&socket->handle, &fd) == 0 ? fcntl(fd, F_DUPFD_CLOEXEC, 0) : -1);
}

PolledSocket::PolledSocket(SocketGroup& group, uv_loop_t* loop, UniqueFd fd, std::unique_ptr<tls::Codec> codec)
    : group_(group), fd_(std::move(fd)), codec_(std::move(codec)) {
  poll_ = make_handle<uv_poll_t>(this, [&](uv_poll_t* poll) { return uv_poll_init(loop, poll, fd_.get()); });
  if (codec_ == nullptr) return;
  codec_->handshake();  // the connecting side speaks first
  in_handshake_ = codec_->state() == tls::Codec::State::kHandshaking;
  unsent_ = pending().size();
  watch();
}

// Send close_notify, because TLS clients treat an unannounced close as a truncation attack.
PolledSocket::~PolledSocket() {
  if (has_heartbeats_) group_.stop_heartbeats(*this);
  if (codec_ != nullptr && unsent_ == 0 && sending_ == Sending::kOpen) {
    codec_->end();
    send_pending();
  }
  poll_.reset();
  if (lingers_) group_.lingering.add(std::move(fd_));
}

bool PolledSocket::peer_gave_up() const {
  return has_given_up(fd_.get());
}

std::string PolledSocket::tls_error() const {
  const std::lock_guard lock(mutex_);
  return codec_ != nullptr ? codec_->error() : std::string();
}

bool PolledSocket::write_failed() const {
  const std::lock_guard lock(mutex_);
  return write_failed_;
}

void PolledSocket::end_if_untrusted(const tls::Context& context) {
  const std::lock_guard lock(mutex_);
  if (codec_ == nullptr || write_failed_ || codec_->is_trusted_by(context)) return;
  say::notice("Closing a link between a proxy and a node, because the CA of the other end was removed");
  write_failed_ = true;
  static_cast<void>(::shutdown(fd_.get(), SHUT_RDWR));  // it fails only if the connection has ended already
}

// ---- Events

void PolledSocket::watch() {
  const int while_paused = has_seen_close_ ? 0 : UV_DISCONNECT;
  const int wanted = (reading_ ? UV_READABLE : while_paused) | (unsent_ > 0 ? UV_WRITABLE : 0);
  if (std::exchange(watched_, wanted) == wanted) return;
  uv_poll_start(poll_.get(), wanted, [](uv_poll_t* poll, int status, int events) noexcept {
    auto* const self = static_cast<PolledSocket*>(poll->data);
    if (self == nullptr) return;
    // After an error libuv has stopped polling. The next read or write finds out what has happened.
    self->on_events(status < 0 ? std::exchange(self->watched_, 0) : events);
  });
}

void PolledSocket::on_events(int events) {
  group_.wake_();
  if ((events & UV_WRITABLE) != 0 && unsent_ > 0) {
    flush(std::unique_lock(mutex_));
    owner().on_written();
  }
  if ((events & UV_READABLE) != 0) read_now();
  if ((events & UV_DISCONNECT) != 0 && !std::exchange(has_seen_close_, true)) {
    owner().on_closed_unread(peer_gave_up());
  }
  watch();
}

// ---- Reading

void PolledSocket::read(bool wanted) {
  reading_ = wanted;
  watch();
}

void PolledSocket::read_now() {
  for (int i = 0; i < kReadsPerEvent && reading_; ++i) {
    const std::size_t wanted = std::min(SocketGroup::kReadSize, owner().read_size_max());
    const ssize_t size = ::recv(fd_.get(), group_.input_.get(), wanted, 0);
    if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (size <= 0) return end_input(size == 0 ? multiplex::End::kFinished : multiplex::End::kClosed);
    const std::string_view bytes(group_.input_.get(), static_cast<std::size_t>(size));
    codec_ != nullptr ? decrypt(bytes) : owner().on_data(bytes);
    if (bytes.size() < wanted) return;
  }
}

void PolledSocket::decrypt(std::string_view bytes) {
  using State = tls::Codec::State;
  std::unique_lock lock(mutex_);
  codec_->feed(bytes);
  codec_->handshake();
  const std::size_t size = codec_->has_input() ? codec_->read({group_.plain_.get(), SocketGroup::kPlainSize}) : 0;
  codec_->keep_input();
  const State state = codec_->state();
  const bool was_in_handshake = std::exchange(in_handshake_, state == State::kHandshaking);
  const std::size_t was_unsent = unsent_;
  flush(std::move(lock));
  if (size > 0) owner().on_data({group_.plain_.get(), size});
  if (state == State::kFailed) return end_input(multiplex::End::kClosed);
  if (state == State::kEnded) end_input(multiplex::End::kFinished);
  if (was_in_handshake != in_handshake_ || unsent_ < was_unsent) owner().on_written();
}

void PolledSocket::end_input(multiplex::End end) {
  has_seen_close_ = true;
  read(false);
  owner().on_end(end);
}

// ---- Writing

void PolledSocket::write(std::string& bytes) {
  if (bytes.empty() || unsent_ > 0 || in_handshake_) return;
  std::unique_lock lock(mutex_);
  if (codec_ != nullptr && bytes.size() > 2 * kEncryptedAtOnce) {
    plain_output_ = std::exchange(bytes, {});
  } else if (codec_ != nullptr) {
    write_failed_ = write_failed_ || !codec_->open() || !codec_->write(bytes);
  } else if (!plain_output_.empty()) {  // the kernel has not taken all of a heartbeat
    plain_output_ += bytes;
  } else if (const ssize_t sent = send_some(fd_.get(), bytes); sent < 0) {
    write_failed_ = true;
  } else if (static_cast<std::size_t>(sent) < bytes.size()) {
    plain_output_ = std::exchange(bytes, {});
    sent_ = static_cast<std::size_t>(sent);
  }
  bytes.clear();
  flush(std::move(lock));
}

void PolledSocket::finish() {
  if (sending_ != Sending::kOpen) return;
  sending_ = Sending::kFinishing;
  std::unique_lock lock(mutex_);
  if (codec_ != nullptr && plain_output_.empty()) codec_->end();
  flush(std::move(lock));
}

// The owner learns of a failed write by reading, so that it first gets the requests or replies that have already
// arrived. The shutdown makes sure that the input ends after those.
void PolledSocket::flush(std::unique_lock<std::mutex> lock) {
  send_pending();
  for (int i = 0; i < kPiecesPerFlush && codec_ != nullptr && !plain_output_.empty() && pending().empty(); ++i) {
    encrypt_piece();
    send_pending();
  }
  unsent_ = pending().size() - sent_ + (codec_ != nullptr ? plain_output_.size() - encrypted_ : 0);
  const bool failed = write_failed_;
  lock.unlock();
  watch();
  if (unsent_ == 0 && sending_ == Sending::kFinishing) {
    sending_ = Sending::kFinished;
    ::shutdown(fd_.get(), SHUT_WR);
  }
  if (failed) ::shutdown(fd_.get(), SHUT_RDWR);
}

// A long text is encrypted as the kernel takes it, so that it is not in memory twice.
void PolledSocket::encrypt_piece() {
  const std::string_view piece = std::string_view(plain_output_).substr(encrypted_, kEncryptedAtOnce);
  write_failed_ = write_failed_ || !codec_->open() || !codec_->write(piece);
  encrypted_ += piece.size();
  if (encrypted_ < plain_output_.size() && !write_failed_) return;
  encrypted_ = 0;
  std::string().swap(plain_output_);
  if (sending_ == Sending::kFinishing) codec_->end();
}

void PolledSocket::shrink_buffers() {
  const std::lock_guard lock(mutex_);
  if (plain_output_.empty()) plain_output_.shrink_to_fit();
  if (codec_ != nullptr && !in_handshake_) codec_->shrink_buffers();
}

void PolledSocket::send_pending() {
  std::string& bytes = pending();
  if (bytes.empty()) return;
  const ssize_t sent = write_failed_ ? -1 : send_some(fd_.get(), std::string_view(bytes).substr(sent_));
  write_failed_ = sent < 0;
  sent_ = write_failed_ ? bytes.size() : sent_ + static_cast<std::size_t>(sent);
  if (sent_ < bytes.size()) return;
  sent_ = 0;
  bytes.clear();
  if (bytes.capacity() > kPendingKept) bytes.shrink_to_fit();
}

void PolledSocket::start_heartbeats() {
  static_cast<void>(setsockopt(fd_.get(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kLinkQueueMax, sizeof kLinkQueueMax));
  has_heartbeats_ = true;
  group_.start_heartbeats(*this);
}

void PolledSocket::pause_heartbeats(bool paused) {
  const std::lock_guard lock(mutex_);
  heartbeats_are_paused_ = paused;
}

// Pending bytes show that this process is alive as well as a heartbeat does. Unread input on a paused link may be the
// end of the pause, which a busy event loop has yet to see.
void PolledSocket::send_heartbeat() {
  const std::lock_guard lock(mutex_);
  if (write_failed_ || (heartbeats_are_paused_ && pending().empty() && !has_unread_input(fd_.get()))) return;
  if (pending().empty() && codec_ == nullptr) {
    plain_output_ = multiplex::kHeartbeat;
  } else if (pending().empty() && !plain_output_.empty()) {
    encrypt_piece();
  } else if (pending().empty() && codec_->open()) {
    write_failed_ = !codec_->write(multiplex::kHeartbeat);
  }
  send_pending();
}

}  // namespace redraft::net
