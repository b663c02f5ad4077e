#include "server/net/server_calls.h"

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

// One conversation. Its timer ends it if nothing has been sent or received for too long. A socket must not be destroyed
// in its own callback, so the other ends go through the timer too.
class ServerCalls::Call final : private multiplex::ByteStream::Owner {
 public:
  Call(ServerCalls& calls, ServerCall call);
  void start();
  [[nodiscard]] std::vector<std::string> take_errors() { return std::move(errors_); }
  [[nodiscard]] const std::string& name() const { return name_; }
  // The connection, if it is as it was before the call; null otherwise.
  [[nodiscard]] std::unique_ptr<PolledSocket> take_socket();

 private:
  enum class State : std::uint8_t { kConnecting, kTalking, kAnswered, kMalformedReply, kClosed };

  // A request on a kept connection is copied for a second try. For a longer one, a new connection costs less.
  static constexpr std::size_t kCopiedMax = std::size_t{8} << 20;

  void connect();
  void connected(int status, UniqueStream stream);
  void use(std::unique_ptr<PolledSocket> socket);
  void watch(std::uint64_t first_ms);
  void on_written() override;
  void on_data(std::string_view bytes) override;
  void on_end(multiplex::End /*end*/) override { stop(State::kClosed); }
  void stop(State why);
  // False when what came is no reply.
  [[nodiscard]] bool take_replies();
  void on_timer();
  void end(End how) { calls_.finish(call_.id, how); }  // and that was the last of this object
  [[nodiscard]] bool is_written() const { return socket_->unsent() == 0 && !socket_->write_failed(); }
  [[nodiscard]] End broken() const {
    if (!call_.request.empty()) return End::kNoConnection;  // the TLS handshake has not succeeded
    return is_written() ? End::kNotRead : End::kNotWritten;
  }

  ServerCalls& calls_;
  ServerCall call_;           // its request is empty once the socket has taken it
  std::string name_;          // of the connection, to be kept under
  std::string request_copy_;  // while a kept connection may still turn out to be dead
  State state_ = State::kConnecting;
  std::optional<Connector> connector_;  // until it is connected
  std::unique_ptr<PolledSocket> socket_;
  UniqueHandle<uv_timer_t> timer_;
  std::string input_;
  std::vector<std::string> errors_;  // one for each reply so far
  bool has_progressed_ = false;      // since the timer has last expired
};

ServerCalls::Call::Call(ServerCalls& calls, ServerCall call) : calls_(calls), call_(std::move(call)) {
  // A cached connection is not reused after the certificates or the TLS settings have changed.
  const tls::Context* context = calls_.certificates_();
  const std::string transport = context != nullptr ? "tls" + std::to_string(context->id()) : "tcp";
  name_ = transport + ' ' + call_.host + ' ' + std::to_string(call_.port) + ' ' +
          call_.request.substr(0, call_.login_size);
  timer_ = make_handle<uv_timer_t>(this, [&](uv_timer_t* timer) { return uv_timer_init(calls_.loop_, timer); });
}

void ServerCalls::Call::start() {
  uv_update_time(calls_.loop_);  // serializing the values may have taken longer than the time limit
  std::unique_ptr<PolledSocket> kept = calls_.sockets_.take(name_);
  if (kept == nullptr || call_.request.size() > kCopiedMax) return connect();
  request_copy_ = call_.request;
  use(std::move(kept));
}

void ServerCalls::Call::connect() {
  state_ = State::kConnecting;
  connector_.emplace(calls_.loop_, [this](int status, UniqueStream socket) { connected(status, std::move(socket)); });
  watch(connector_->start(call_.host, call_.port) != 0 ? 0 : call_.patience_ms);
}

void ServerCalls::Call::watch(std::uint64_t first_ms) {
  uv_timer_start(
      timer_.get(),
      [](uv_timer_t* timer) noexcept {
        if (auto* self = static_cast<Call*>(timer->data)) self->on_timer();
      },
      first_ms, call_.patience_ms);
}

// Redis notices only when it writes that nobody listens, and says so.
void ServerCalls::Call::connected(int status, UniqueStream stream) {
  const bool reached = connector_->resolved() || status == 0;
  connector_.reset();
  if (status != 0) return end(reached ? End::kNotWritten : End::kNoConnection);
  uv_tcp_nodelay(&stream->tcp, 1);
  UniqueFd fd = take_descriptor(std::move(stream));
  if (!fd.valid()) return end(End::kNoConnection);
  std::unique_ptr<tls::Codec> codec;
  if (const tls::Context* certificates = calls_.certificates_()) {
    tls::UniqueSsl ssl = certificates->connect(call_.host);
    if (ssl == nullptr) return end(End::kNoConnection);
    codec = std::make_unique<tls::Codec>(std::move(ssl));
  }
  use(std::make_unique<PolledSocket>(*calls_.group_, calls_.loop_, std::move(fd), std::move(codec)));
}

void ServerCalls::Call::use(std::unique_ptr<PolledSocket> socket) {
  state_ = State::kTalking;
  watch(call_.patience_ms);
  socket_ = std::move(socket);
  socket_->set_owner(*this);
  socket_->read(true);
  socket_->write(call_.request);
}

// The socket takes the request only after its handshake.
void ServerCalls::Call::on_written() {
  has_progressed_ = true;
  if (state_ == State::kTalking) socket_->write(call_.request);
}

void ServerCalls::Call::on_data(std::string_view bytes) {
  has_progressed_ = true;
  request_copy_.clear();  // the request has arrived, and must not run twice
  input_ += bytes;
  if (!take_replies()) return stop(State::kMalformedReply);
  if (errors_.size() >= call_.replies) stop(State::kAnswered);
}

void ServerCalls::Call::stop(State why) {
  if (state_ != State::kTalking) return;
  state_ = why;
  socket_->read(false);
  watch(0);
}

std::unique_ptr<PolledSocket> ServerCalls::Call::take_socket() {
  return state_ == State::kAnswered && is_written() && input_.empty() ? std::move(socket_) : nullptr;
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

void ServerCalls::Call::on_timer() {
  switch (state_) {
    case State::kConnecting:
      return end(End::kNoConnection);
    case State::kTalking:
      if (!std::exchange(has_progressed_, false)) end(broken());
      return;
    case State::kAnswered:
      return end(End::kAnswered);
    case State::kMalformedReply:
      return end(End::kNotRead);
    case State::kClosed:
      if (request_copy_.empty()) return end(broken());
      // The other side may have closed the kept connection just now. Try once more on a new one, as Redis does.
      call_.request = std::exchange(request_copy_, {});
      socket_.reset();
      return connect();
  }
}

ServerCalls::ServerCalls(uv_loop_t* loop, Certificates certificates, Done done, std::uint64_t keep_ms)
    : loop_(loop), certificates_(std::move(certificates)), done_(std::move(done)), sockets_(loop, keep_ms) {}

ServerCalls::~ServerCalls() = default;

void ServerCalls::call(ServerCall call) {
  if (!group_) group_.emplace();
  const std::uint64_t id = call.id;
  const auto [place, added] = calls_.emplace(id, std::make_unique<Call>(*this, std::move(call)));
  place->second->start();
}

void ServerCalls::finish(std::uint64_t id, End end) {
  const auto node = calls_.extract(id);
  if (node.empty()) return;
  if (std::unique_ptr<PolledSocket> socket = node.mapped()->take_socket()) {
    sockets_.keep(node.mapped()->name(), std::move(socket));
  }
  done_({.id = id, .end = end, .errors = node.mapped()->take_errors()});
}

}  // namespace redraft::net
