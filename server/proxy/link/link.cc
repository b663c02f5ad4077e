#include "server/proxy/link/link.h"

#include <utility>

#include "resp/request.h"

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kLinkConnectMax_ms = 1000;
constexpr std::uint64_t kLinkProofMax_ms = 2000;
constexpr std::uint64_t kKeepUpEvery_ms = 2000;
constexpr std::uint64_t kOlderReleaseKnown_ms = 1000;  // the node may be upgraded at any time
constexpr std::uint64_t kUnneededMax_ms = 60'000;
constexpr std::size_t kIdleHandshakesMax = 64;
constexpr std::size_t kProofReplyMax = 4096;

}  // namespace

Link::Place Link::join(Waiter& waiter) {
  needed_ms_ = host_.now_ms();
  return waiters_.insert(waiters_.end(), &waiter);
}

void Link::keep_up() {
  needed_ms_ = host_.now_ms();
  const bool is_due = !entered_ms_ || failure_.reason.empty() || needed_ms_ >= *entered_ms_ + kKeepUpEvery_ms;
  if (state_ == State::kDown && is_due) connect();
}

void Link::step() {
  if (streams_ != nullptr && streams_->ended()) {
    was_silent_ = streams_->ended() == multiplex::End::kLinkSilent;
    enter(State::kDown);
  }
  if (state_ == State::kDown && !waiters_.empty()) connect();
  if (state_ == State::kProving) prove();
  if (streams_ != nullptr) streams_->deliver();
  while (admits_idle_waiter()) waiters_.front()->proceed();
}

bool Link::admits_idle_waiter() const {
  return !waiters_.empty() && is_ready() && idle_handshakes_ < kIdleHandshakesMax;
}

void Link::flush() {
  if (streams_ != nullptr) streams_->flush();
}

bool Link::has_work() const {
  if (streams_ != nullptr && streams_->has_work()) return true;
  return admits_idle_waiter() || (state() == State::kDown && !waiters_.empty());
}

bool Link::advance() {
  const std::uint64_t now_ms = host_.now_ms();
  const std::uint64_t age_ms = now_ms - entered_ms_.value_or(now_ms);
  if (state_ == State::kConnecting && age_ms > kLinkConnectMax_ms) fail({"cannot connect"});
  if (state_ == State::kProving && age_ms > kLinkProofMax_ms && !address_.empty()) fail({"no reply in time"});
  if (state_ == State::kOlderRelease && age_ms > kOlderReleaseKnown_ms && waiters_.empty()) enter(State::kDown);
  if (streams_ != nullptr && !address_.empty()) streams_->check_silence(now_ms, host_.settings().election_timeout_ms);
  const bool has_streams = streams_ != nullptr && streams_->stream_count() > 0;
  if (has_streams || !waiters_.empty() || idle_handshakes_ > 0) needed_ms_ = now_ms;
  return now_ms <= needed_ms_ + kUnneededMax_ms;
}

// Clients with requests go first.
void Link::enter(State state) {
  state_ = state;
  entered_ms_ = host_.now_ms();
  attempt_.reset();
  socket_.reset();
  if (state != State::kOpen) streams_.reset();
  if (!is_ready()) return;
  failure_ = {};
  was_silent_ = false;
  for (auto next = waiters_.begin(); next != waiters_.end();) {
    Waiter& waiter = **next++;
    if (!waiter.is_idle()) waiter.proceed();
  }
}

void Link::fail(Failure failure) {
  enter(State::kDown);
  failure_ = std::move(failure);
  while (!waiters_.empty()) waiters_.front()->proceed();
}

void Link::connect() {
  enter(State::kConnecting);
  if (address_.empty()) return connected(host_.connect_to_own_node());
  attempt_ = host_.connect(address_, [this](auto socket) { connected(std::move(socket)); });
  if (attempt_ == nullptr) connected(nullptr);
}

// ---- The proof

void Link::connected(std::unique_ptr<multiplex::Socket> socket) {
  proof_ = address_.empty() ? std::nullopt : credentials_.proof_for(shard_);
  if (socket == nullptr || (!proof_ && !address_.empty())) return fail({"cannot connect"});
  enter(State::kProving);
  request_ =
      proof_ ? LinkProof::challenge_request(true) : resp::encode_request({"CLIENT", "PROXIED", "LOCAL", "LINK", name_});
  reply_.clear();
  has_closed_ = false;
  socket_ = std::move(socket);
  socket_->set_owner(*this);
  socket_->read(true);
}

void Link::prove() {
  if (const std::size_t end = reply_.find('\n'); end != std::string::npos) {
    const std::string reply = reply_.substr(0, end + 1);
    reply_.erase(0, end + 1);
    take_reply(reply);
  } else if (has_closed_ || reply_.size() > kProofReplyMax) {
    const std::string tls_error = socket_->tls_error();
    fail({tls_error.empty() ? "the connection was closed" : "TLS: " + tls_error});
  }
  if (state_ == State::kProving) socket_->write(request_);
}

void Link::take_reply(const std::string& reply) {
  using Verdict = LinkProof::Verdict;
  const bool is_challenge = proof_ && proof_->awaits_challenge();
  Verdict verdict = Verdict::kPassed;
  if (proof_) verdict = is_challenge ? proof_->on_challenge_reply(reply) : proof_->on_handshake_reply(reply);
  if (verdict == Verdict::kMismatch) {
    credentials_.note_mismatch(*proof_, address_);
    return fail({.reason = "it " + std::string(proof_->mismatch()), .mismatch = proof_->mismatch()});
  }
  if (reply.starts_with("-DENIED ")) return fail({"it is in protected mode", reply});
  if (reply.starts_with("-ERR max number of clients")) return fail({"it has reached maxclients", reply});
  if (is_challenge && !proof_->offers_link()) return enter(State::kOlderRelease);
  if (is_challenge) {
    request_ = proof_->handshake({"CLIENT", "PROXIED", "LOCAL", "LINK", name_});
    return;
  }
  if (verdict != Verdict::kPassed || !reply.starts_with("+LINK")) return fail({"it refuses the link"});
  streams_ = std::make_unique<multiplex::Multiplexer>(std::move(socket_), std::move(reply_));
  if (!address_.empty()) streams_->socket().start_heartbeats();
  enter(State::kOpen);
}

}  // namespace redraft::proxy
