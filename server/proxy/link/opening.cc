#include "server/proxy/link/opening.h"

#include "resp/request.h"

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kLinkConnectMax_ms = 1000;
constexpr std::uint64_t kLinkProofMax_ms = 2000;
constexpr std::size_t kProofReplyMax = 4096;

}  // namespace

Opening::Opening(Host& host, const std::string& address, std::optional<LinkProof> proof,
                 std::vector<std::string> purpose)
    : host_(host), proof_(std::move(proof)), purpose_(std::move(purpose)) {
  if (address.empty()) {
    connected(host_.connect_to_own_node());
    return;
  }
  if (proof_) attempt_ = host_.connect(address, [this](auto socket) { connected(std::move(socket)); });
  if (attempt_ == nullptr) connected(nullptr);
}

void Opening::connected(std::unique_ptr<multiplex::Socket> socket) {
  if (socket == nullptr) return fail({"cannot connect"});
  state_ = State::kProving;
  entered_ms_ = host_.now_ms();
  request_ = proof_ ? LinkProof::challenge_request(true) : handshake();
  socket_ = std::move(socket);
  socket_->set_owner(*this);
  socket_->read(true);
}

Opening::State Opening::step() {
  if (state_ == State::kProving) prove();
  const std::uint64_t age_ms = host_.now_ms() - entered_ms_;
  if (state_ == State::kConnecting && age_ms > kLinkConnectMax_ms) fail({"cannot connect"});
  if (state_ == State::kProving && age_ms > kLinkProofMax_ms && proof_) fail({"no reply in time"});
  return state_;
}

void Opening::prove() {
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

void Opening::take_reply(const std::string& reply) {
  using Verdict = LinkProof::Verdict;
  const bool is_challenge = proof_ && proof_->awaits_challenge();
  Verdict verdict = Verdict::kPassed;
  if (proof_) verdict = is_challenge ? proof_->on_challenge_reply(reply) : proof_->on_handshake_reply(reply);
  if (verdict == Verdict::kMismatch) {
    return fail({.reason = "it " + std::string(proof_->mismatch()), .mismatch = proof_->mismatch()});
  }
  if (reply.starts_with("-DENIED ")) return fail({"it is in protected mode", reply});
  if (reply.starts_with("-ERR max number of clients")) return fail({"it has reached maxclients", reply});
  if (is_challenge && !proof_->offers_link()) {
    if (proof_->is_standalone()) return fail({"it is not ready"});
    state_ = State::kOlderRelease;
  } else if (is_challenge) {
    request_ = handshake();
  } else if (verdict == Verdict::kPassed && reply.starts_with('+' + purpose_.front())) {
    state_ = State::kProven;
  } else {
    fail({"it refuses the link"});
  }
}

std::string Opening::handshake() const {
  std::vector<std::string_view> words{"CLIENT", "PROXIED", "LOCAL"};
  words.insert(words.end(), purpose_.begin(), purpose_.end());
  return proof_ ? proof_->handshake(std::move(words)) : resp::encode_request(words);
}

void Opening::fail(Failure failure) {
  state_ = State::kFailed;
  failure_ = std::move(failure);
}

}  // namespace redraft::proxy
