#include "server/net/server_calls.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "resp/reply_reader.h"
#include "server/net/connector.h"

namespace redraft::net {

using replica::ServerCall;
using replica::ServerCallDone;
using End = ServerCallDone::End;

// One conversation. A timer looks whether anything has happened since it looked last: a byte more taken by the kernel,
// a byte more read.
class ServerCalls::Call {
 public:
  Call(ServerCalls& calls, ServerCall call);
  void start();
  [[nodiscard]] std::vector<std::string> take_errors() { return std::move(errors_); }
  [[nodiscard]] const std::string& name() const { return name_; }
  // The connection, if it is as it was before the call; null otherwise.
  [[nodiscard]] KeptSocket take_socket(End end);

 private:
  struct Write {
    uv_write_t request{};
    std::shared_ptr<std::string> bytes;
  };
  static constexpr std::size_t kReadSize = std::size_t{16} << 10;

  void connect();
  void connected(int status, UniqueStream socket);
  void use(UniqueStream socket);
  void watch(std::uint64_t first_ms);
  // These are false when the connection has failed.
  [[nodiscard]] bool send();
  [[nodiscard]] bool send_piece();
  [[nodiscard]] bool send_encrypted();
  [[nodiscard]] bool write(std::shared_ptr<std::string> bytes);
  [[nodiscard]] bool decrypt(std::string_view bytes);
  void written(int status);
  void received(ssize_t size);
  // False when what came is no reply.
  [[nodiscard]] bool take_replies();
  void patience_over();
  void broke();
  void end(End how) { calls_.finish(call_.id, how); }  // and that was the last of this object
  [[nodiscard]] End broken() const {
    if (codec_ != nullptr && encrypted_ == 0) return End::kNoConnection;  // the ends did not agree
    return writing_ ? End::kNotWritten : End::kNotRead;
  }

  ServerCalls& calls_;
  ServerCall call_;
  std::string name_;                      // of the connection, to be kept under
  std::shared_ptr<std::string> request_;  // the call's, in case a kept connection turns out to be dead
  bool reused_ = false;                   // the connection is one that was kept
  std::optional<Connector> connector_;    // until it is connected
  UniqueStream socket_;
  std::unique_ptr<tls::Codec> codec_;  // of an encrypted one
  std::size_t encrypted_ = 0;          // so much of the request was sent by it
  UniqueHandle<uv_timer_t> timer_;
  std::array<char, kReadSize> buffer_{};
  std::string input_;
  std::vector<std::string> errors_;  // one for each reply so far
  bool writing_ = false;
  bool read_something_ = false;  // since the timer was looked at last
  std::size_t unsent_ = 0;       // when it was
  int start_error_ = 0;
};

ServerCalls::Call::Call(ServerCalls& calls, ServerCall call) : calls_(calls), call_(std::move(call)) {
  // A cached connection is not reused after the certificates or the TLS settings have changed.
  const tls::Context* context = calls_.certificates_();
  const std::string transport = context != nullptr ? "tls" + std::to_string(context->id()) : "tcp";
  name_ = transport + ' ' + call_.host + ' ' + std::to_string(call_.port) + ' ' +
          call_.request.substr(0, call_.login_size);
  request_ = std::make_shared<std::string>(std::move(call_.request));
  timer_ = make_handle<uv_timer_t>(this, [&](uv_timer_t* timer) { return uv_timer_init(calls_.loop_, timer); });
}

void ServerCalls::Call::start() {
  KeptSocket kept = calls_.sockets_.take(name_);
  reused_ = kept.socket != nullptr;
  if (!reused_) return connect();
  watch(call_.patience_ms);
  codec_ = std::move(kept.codec);
  use(std::move(kept.socket));
}

void ServerCalls::Call::connect() {
  connector_.emplace(calls_.loop_, [this](int status, UniqueStream socket) { connected(status, std::move(socket)); });
  start_error_ = connector_->start(call_.host, call_.port);
  watch(start_error_ != 0 ? 0 : call_.patience_ms);
}

void ServerCalls::Call::watch(std::uint64_t first_ms) {
  uv_timer_start(
      timer_.get(),
      [](uv_timer_t* timer) noexcept {
        if (auto* self = static_cast<Call*>(timer->data)) self->patience_over();
      },
      first_ms, call_.patience_ms);
}

// Redis notices only when it writes that nobody listens, and says so.
void ServerCalls::Call::connected(int status, UniqueStream socket) {
  const bool reached = connector_->resolved() || status == 0;
  connector_.reset();
  if (status != 0) return end(reached ? End::kNotWritten : End::kNoConnection);
  uv_tcp_nodelay(&socket->tcp, 1);
  uv_timer_again(timer_.get());
  if (const tls::Context* certificates = calls_.certificates_()) {
    tls::UniqueSsl ssl = certificates->connect(call_.host);
    if (ssl == nullptr) return end(End::kNoConnection);
    codec_ = std::make_unique<tls::Codec>(std::move(ssl));
  }
  use(std::move(socket));
}

void ServerCalls::Call::use(UniqueStream socket) {
  socket_ = std::move(socket);
  socket_->handle.data = this;
  uv_read_start(
      &socket_->stream,
      [](uv_handle_t* handle, std::size_t, uv_buf_t* buffer) noexcept {
        auto* self = static_cast<Call*>(handle->data);
        *buffer = self == nullptr ? uv_buf_init(nullptr, 0) : uv_buf_init(self->buffer_.data(), kReadSize);
      },
      [](uv_stream_t* stream, ssize_t size, const uv_buf_t*) noexcept {
        auto* self = static_cast<Call*>(stream->data);
        if (self != nullptr && size != 0) self->received(size);
      });
  writing_ = true;
  if (codec_ != nullptr) codec_->handshake();
  if (!send()) end(broken());
}

bool ServerCalls::Call::send() {
  if (codec_ == nullptr) return write(reused_ ? request_ : std::move(request_));
  return codec_->open() ? send_piece() : send_encrypted();
}

// All at once would hold up the loop.
bool ServerCalls::Call::send_piece() {
  constexpr std::size_t kPiece = std::size_t{256} << 10;
  const std::string_view piece = std::string_view(*request_).substr(encrypted_, kPiece);
  if (!codec_->write(piece)) return false;
  encrypted_ += piece.size();
  return send_encrypted();
}

bool ServerCalls::Call::send_encrypted() {
  return codec_->unsent().empty() || write(std::make_shared<std::string>(std::exchange(codec_->unsent(), {})));
}

bool ServerCalls::Call::write(std::shared_ptr<std::string> content) {
  auto flight = std::make_unique<Write>();
  flight->bytes = std::move(content);
  std::string& bytes = *flight->bytes;
  flight->request.data = flight.get();
  unsent_ = bytes.size();
  // One buffer holds at most 4 GiB less one byte.
  std::vector<uv_buf_t> buffers;
  constexpr std::size_t kPiece = std::size_t{1} << 30;
  for (std::size_t at = 0; at < bytes.size(); at += kPiece) {
    const std::size_t size = std::min(kPiece, bytes.size() - at);
    buffers.push_back(uv_buf_init(bytes.data() + at, static_cast<unsigned>(size)));
  }
  const int result = uv_write(&flight->request, &socket_->stream, buffers.data(), static_cast<unsigned>(buffers.size()),
                              [](uv_write_t* request, int status) noexcept {
                                const std::unique_ptr<Write> done(static_cast<Write*>(request->data));
                                auto* self = static_cast<Call*>(request->handle->data);
                                if (self != nullptr) self->written(status);
                              });
  if (result == 0) static_cast<void>(flight.release());
  return result == 0;
}

// What the other server answered before it hung up may still be there to be read.
void ServerCalls::Call::written(int status) {
  if (status != 0) return;
  if (codec_ == nullptr) {
    writing_ = false;
  } else if (codec_->open()) {
    read_something_ = true;  // it goes on
    writing_ = encrypted_ < request_->size();
    if (writing_ && !send_piece()) end(End::kNotWritten);
  }
}

void ServerCalls::Call::received(ssize_t size) {
  if (size < 0) return broke();
  read_something_ = true;
  const std::string_view bytes(buffer_.data(), static_cast<std::size_t>(size));
  if (codec_ == nullptr) {
    input_ += bytes;
  } else if (!decrypt(bytes)) {
    return broke();
  }
  if (!take_replies()) return end(End::kNotRead);
  if (errors_.size() >= call_.replies) end(End::kAnswered);
}

bool ServerCalls::Call::decrypt(std::string_view bytes) {
  codec_->feed(bytes);
  const bool begins = codec_->state() == tls::Codec::State::kHandshaking;
  codec_->handshake();
  if (!send_encrypted() || (begins && codec_->open() && !send_piece())) return false;
  std::array<char, kReadSize> plain{};
  while (codec_->has_input()) {
    const std::size_t size = codec_->read(plain);
    if (size == 0) break;
    input_.append(plain.data(), size);
  }
  codec_->keep_input();
  return codec_->state() != tls::Codec::State::kFailed;
}

// A kept connection may have been closed by the other side just now: once more, on a new one, as in Redis. Not when
// something was answered: then the request has arrived.
void ServerCalls::Call::broke() {
  if (!reused_ || !errors_.empty() || !input_.empty()) return end(broken());
  reused_ = writing_ = false;
  encrypted_ = 0;
  codec_.reset();
  socket_.reset();
  connect();
}

KeptSocket ServerCalls::Call::take_socket(End end) {
  if (end != End::kAnswered || writing_ || !input_.empty()) return {};
  uv_read_stop(&socket_->stream);
  return {std::move(socket_), std::move(codec_)};
}

bool ServerCalls::Call::take_replies() {
  std::size_t begin = 0;
  while (errors_.size() < call_.replies) {
    const resp::ReplyRead read = resp::read_reply(std::string_view(input_).substr(begin));
    if (read.outcome == resp::ReplyRead::Outcome::kError) return false;
    if (read.outcome == resp::ReplyRead::Outcome::kIncomplete) break;
    begin += read.consumed;
    errors_.push_back(read.reply.type == resp::Reply::Type::kError ? read.reply.text : std::string());
  }
  input_.erase(0, begin);
  return true;
}

void ServerCalls::Call::patience_over() {
  if (start_error_ != 0 || connector_) return end(End::kNoConnection);
  const std::size_t unsent = uv_stream_get_write_queue_size(&socket_->stream);
  const bool something = std::exchange(read_something_, false) || unsent < unsent_;
  unsent_ = unsent;
  if (!something) end(broken());
}

ServerCalls::ServerCalls(uv_loop_t* loop, Certificates certificates, Done done, std::uint64_t keep_ms)
    : loop_(loop), certificates_(std::move(certificates)), done_(std::move(done)), sockets_(loop, keep_ms) {}

ServerCalls::~ServerCalls() = default;

void ServerCalls::call(ServerCall call) {
  const std::uint64_t id = call.id;
  const auto [place, added] = calls_.emplace(id, std::make_unique<Call>(*this, std::move(call)));
  place->second->start();
}

void ServerCalls::finish(std::uint64_t id, End end) {
  const auto node = calls_.extract(id);
  if (node.empty()) return;
  if (KeptSocket socket = node.mapped()->take_socket(end); socket.socket != nullptr) {
    sockets_.keep(node.mapped()->name(), std::move(socket));
  }
  done_({.id = id, .end = end, .errors = node.mapped()->take_errors()});
}

}  // namespace redraft::net
