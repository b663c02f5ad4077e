#include "server/proxy/link/opening.h"

#include <tuple>

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kLinkConnectMax_ms = 1000;
constexpr std::uint64_t kLinkProofMax_ms = 2000;
constexpr std::size_t kProofReplyMax = 4096;

// OpenSSL's text does not say which side has refused. An alert always comes from the other one.
std::string explain_tls_error(const std::string& error) {
  const auto has = [&error](std::string_view word) { return error.contains(word); };
  if (!has("certificate") && !has("unknown ca")) return "TLS: " + error;
  return "TLS: " + error +
         (has("alert") ? ": the node refuses this proxy's certificate" : ": this proxy refuses the node's certificate");
}

}  // namespace

Opening::Opening(Host& host, const std::string& address, std::optional<LinkProof> proof,
                 protocol::Handshake::Purpose purpose)
    : host_(host), proof_(std::move(proof)), handshake_{.purpose = purpose} {
  connect(address);
}

Opening::Opening(Host& host, Credentials& credentials, const std::string& relay, const std::string& address,
                 std::optional<LinkProof> proof, protocol::Handshake::Purpose purpose)
    : host_(host), proof_(std::move(proof)), handshake_{.purpose = purpose}, is_relayed_(!relay.empty()) {
  if (is_relayed_ && proof_) {
    after_relay_.emplace(std::exchange(*proof_, credentials.proof_for_any_node()), handshake_);
    handshake_.purpose = protocol::OpenRelay{address};
  }
  connect(is_relayed_ ? relay : address);
}

void Opening::connect(const std::string& address) {
  if (address.empty()) {
    connected(host_.connect_to_own_node());
    return;
  }
  auto attempt = proof_ ? host_.connect(address, [this](auto socket) { connected(std::move(socket)); })
                        : Error{ErrorCode::kNotFound, "the identity of its shard is not known"};
  if (attempt.ok()) {
    attempt_ = std::move(attempt).value();
  } else {
    fail({"cannot connect: " + attempt.error().message});
  }
}

void Opening::connected(std::unique_ptr<multiplex::Socket> socket) {
  if (socket == nullptr) return fail({attempt_ != nullptr ? "cannot connect: " + attempt_->error() : "cannot connect"});
  state_ = State::kProving;
  entered_ms_ = host_.now_ms();
  request_ = proof_ ? LinkProof::challenge_request() : handshake();
  socket_ = std::move(socket);
  socket_->set_owner(*this);
  socket_->read(true);
}

Opening::State Opening::step() {
  if (state_ == State::kProving) prove();
  const std::uint64_t age_ms = host_.now_ms() - entered_ms_;
  if (state_ == State::kConnecting && age_ms > kLinkConnectMax_ms) fail({"cannot connect: timed out"});
  if (state_ == State::kProving && age_ms > kLinkProofMax_ms && proof_) {
    fail({socket_->in_handshake() ? "no reply in time to the TLS handshake" : "no reply in time",
          Failure::Kind::kSilent});
  }
  return state_;
}

void Opening::prove() {
  if (const std::size_t end = reply_.find('\n'); end != std::string::npos) {
    const std::string reply = reply_.substr(0, end + 1);
    reply_.erase(0, end + 1);
    take_reply(reply);
  } else if (has_closed_ || reply_.size() > kProofReplyMax) {
    const std::string tls_error = socket_->tls_error();
    if (!tls_error.empty()) return fail({explain_tls_error(tls_error), Failure::Kind::kRefused});
    // A port with TLS closes a connection without it.
    const bool may_need_tls = !is_relayed_ && proof_ && proof_->awaits_challenge() && host_.settings().tls_version == 0;
    fail({may_need_tls ? "the connection was closed at once; a tls-port needs tls-cluster yes"
                       : "the connection was closed"});
  }
  if (state_ == State::kProving) socket_->write(request_);
}

void Opening::take_reply(const std::string& reply) {
  using Verdict = LinkProof::Verdict;
  const bool is_challenge = proof_ && proof_->awaits_challenge();
  Verdict verdict = Verdict::kPassed;
  if (proof_) verdict = is_challenge ? proof_->on_challenge_reply(reply) : proof_->on_handshake_reply(reply);
  if (verdict == Verdict::kMismatch) {
    return fail({.reason = "it " + std::string(proof_->mismatch()),
                 .kind = Failure::Kind::kRefused,
                 .mismatch = proof_->mismatch()});
  }
  const protocol::Refusal refusal = protocol::refusal_in(reply);
  if (refusal == protocol::Refusal::kDenied) return fail({"it is in protected mode", Failure::Kind::kRefused, reply});
  if (refusal == protocol::Refusal::kMaxClients)
    return fail({"it has reached maxclients", Failure::Kind::kRefused, reply});
  if (is_challenge && verdict != Verdict::kPassed) {
    fail({"it is not ready"});
  } else if (is_challenge) {
    request_ = handshake();
  } else if (verdict != Verdict::kPassed || !protocol::parse_simple<protocol::Opened>(reply)) {
    fail({"it refuses the link", Failure::Kind::kRefused});
  } else if (after_relay_) {
    std::tie(proof_, handshake_) = *std::exchange(after_relay_, std::nullopt);
    entered_ms_ = host_.now_ms();
    request_ = LinkProof::challenge_request();
  } else {
    state_ = State::kProven;
  }
}

std::string Opening::handshake() const {
  return proof_ ? proof_->encode(handshake_) : protocol::encode(handshake_);
}

void Opening::fail(Failure failure) {
  if (attempt_ != nullptr) attempt_->avoid_address();
  state_ = State::kFailed;
  // A refusal by the relay says nothing about the final node.
  failure_ = after_relay_ ? Failure{"the relay has failed: " + failure.reason} : std::move(failure);
}

}  // namespace redraft::proxy
