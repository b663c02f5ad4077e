#include "server/proxy/leader_probe.h"

#include <fmt/format.h>

#include <utility>

#include "server/net/say.h"

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kProbeInterval_ms = 2000;  // the time between probes, and also the timeout of a probe
constexpr std::size_t kProbeReplyMax = 200;

}  // namespace

LeaderProbe::LeaderProbe(Upstream& upstream)
    : upstream_(upstream),
      dial_(upstream, *this, [this](std::unique_ptr<Stream> stream) { connected(std::move(stream)); }) {}

void LeaderProbe::advance(std::uint64_t now_ms) {
  const std::string leader = upstream_.leader && !upstream_.leader->is_own_node ? upstream_.leader->address : "";
  const bool leader_changed = std::exchange(leader_, leader) != leader;
  const bool due = now_ms >= started_ms_ + kProbeInterval_ms;
  if (leader_changed) {
    finish({});  // the last result was about another node
  } else if (in_flight_ && stream_ == nullptr && !dial_.in_flight()) {
    finish("cannot connect");
  } else if (in_flight_ && due) {
    finish("no reply in time");
  }
  if (!in_flight_) stream_.reset();
  if (leader_.empty() || !(leader_changed || due)) return;
  started_ms_ = now_ms;
  in_flight_ = true;
  reply_.clear();
  dial_.start(leader_);
}

void LeaderProbe::connected(std::unique_ptr<Stream> stream) {
  if (!in_flight_) return;
  proof_ = upstream_.credentials.proof_for(kOwnShard);
  if (!proof_) return;
  stream_ = std::move(stream);
  request_ = LinkProof::challenge_request(true);
  stream_->read(true);
  stream_->write(request_);
}

// Any reply shows that the connection works, except a mismatch and those with which a node rejects a connection.
void LeaderProbe::on_data(Stream& stream, std::string_view bytes) {
  if (!in_flight_) return;
  reply_.append(bytes.substr(0, kProbeReplyMax - reply_.size()));
  if (reply_.find('\n') == std::string::npos && reply_.size() < kProbeReplyMax) return;
  const bool is_challenge = proof_->awaits_challenge();
  const LinkProof::Verdict verdict =
      is_challenge ? proof_->on_challenge_reply(reply_) : proof_->on_handshake_reply(reply_);
  if (is_challenge && verdict == LinkProof::Verdict::kPassed) {
    reply_.clear();
    request_ += proof_->handshake({"CLIENT", "PROXIED", "LOCAL"});
    return stream.write(request_);
  }
  if (upstream_.note_mismatch(*proof_, leader_)) return finish("it " + std::string(proof_->mismatch()));
  if (reply_.starts_with("-DENIED")) return finish("it is in protected mode");
  finish(reply_.starts_with("-ERR max number of clients") ? "it has reached maxclients" : "");
}

void LeaderProbe::failed(Stream& stream) {
  if (!in_flight_) return;
  const std::string tls_error = stream.tls_error();
  finish(tls_error.empty() ? "the connection was closed" : "TLS: " + tls_error);
}

void LeaderProbe::finish(std::string_view reason) {
  in_flight_ = false;
  std::string now;
  if (!reason.empty()) now = fmt::format("cannot reach the leader at {}: {}", leader_, reason);
  if (!now.empty() && error().empty()) say::warning("The proxy port {}", now);
  const std::lock_guard lock(mutex_);
  error_ = std::move(now);
}

std::string LeaderProbe::error() const {
  const std::lock_guard lock(mutex_);
  return error_;
}

}  // namespace redraft::proxy
