#include "server/proxy/client/handshake.h"

#include <array>
#include <utility>
#include <vector>

#include "resp/request.h"
#include "server/proxy/link/node_protocol.h"

namespace redraft::proxy {
namespace {

// How often to retry a handshake that fails because the client id is in use. The node may not have noticed yet that the
// client's previous connection is closed.
constexpr std::uint32_t kIdConflictsMax = 20;

}  // namespace

std::string Handshake::begin(std::optional<InterruptedWait> wait, std::optional<LinkProof> proof) {
  pending_ = true;
  protocol_ = 0;
  wait_ = wait;
  proof_ = std::move(proof);
  return proof_ ? LinkProof::challenge_request(origin_.local) : full_request();
}

std::string Handshake::full_request() const {
  const std::string id = std::to_string(client_id_);
  const std::string waited = std::to_string(wait_ ? wait_->waited_ms : 0);
  const std::string rank = std::to_string(wait_ ? wait_->rank : 0);
  std::vector<std::string_view> words{"CLIENT", "PROXIED", origin_.local ? "LOCAL" : "REMOTE", id, waited, rank};
  const std::string ticket = std::to_string(ticket_);
  if (origin_.by_tls || ticket_ != 0) words.emplace_back(origin_.by_tls ? "1" : "0");
  if (ticket_ != 0) words.emplace_back(ticket);
  return proof_ ? proof_->handshake(std::move(words)) : resp::encode_request(words);
}

std::string Handshake::basic_request() const {
  return resp::encode_request({"CLIENT", "PROXIED", origin_.local ? "LOCAL" : "REMOTE"});
}

std::string Handshake::address_request() const {
  return resp::encode_request({"CLIENT", "PROXIED", "ADDRESS", origin_.peer, origin_.local_address});
}

Handshake::Outcome Handshake::on_reply(std::string_view reply, const ConnectionState& state, bool still_waits) {
  using Verdict = LinkProof::Verdict;
  const bool is_challenge = proof_ && proof_->awaits_challenge();
  const Verdict verdict = !proof_        ? Verdict::kPassed
                          : is_challenge ? proof_->on_challenge_reply(reply)
                                         : proof_->on_handshake_reply(reply);
  // The node has been upgraded since the proxy asked it for a link.
  if (is_challenge && proof_->offers_link()) {
    pending_ = false;
    return Outcome::kTryAnother;
  }
  // The release e6c4ab9 knows only the basic form.
  if (verdict == Verdict::kPassed && (is_challenge || reply.starts_with("-ERR wrong number of arguments"))) {
    next_request_ = is_challenge ? full_request() : basic_request();
    return Outcome::kSendNext;
  }
  pending_ = false;
  waiting_reason_ = waiting_reason_in(reply);
  if (verdict == Verdict::kMismatch) return Outcome::kTryAnother;
  const bool id_conflict = reply.starts_with("-ERR The client id ");
  if (id_conflict && ++id_conflicts_ > kIdConflictsMax) return Outcome::kClose;
  // The handshake announced an interrupted blocking command. If that command has been answered since, reconnect, or the
  // node would mistake a later command for it.
  const bool outdated = wait_ && !still_waits;
  if (is_redirect(reply) || reply.starts_with("-LOADING ") || id_conflict || outdated) return Outcome::kTryAnother;
  if (reply.front() == '-' && !reply.starts_with("-ERR unknown")) return Outcome::kRejected;
  return accept(reply, state) && state.can_rebuild() ? Outcome::kAccepted : Outcome::kClose;
}

// The reply is "+term id authenticated wall-ms protocol". Releases before 0.4.0 omit the last number, or answer ":term"
// or an error. Returns false if the client's connection cannot continue at this leader.
bool Handshake::accept(std::string_view reply, const ConnectionState& state) {
  std::array<std::uint64_t, 5> numbers{};
  std::string_view rest = reply.substr(1);
  for (std::uint64_t& number : numbers) number = take_number(rest);
  const auto [term, client_id, authenticated, wall_ms, protocol] = numbers;
  const bool kept_id = sends_notes_ && reply.front() == '+';
  is_first_release_ = reply.front() == '-';
  sends_notes_ = reply.front() == '+';
  protocol_ = sends_notes_ ? protocol : 0;
  const bool closed_on_purpose = std::exchange(closed_by_leader_, false) && !is_first_release_ && term == term_;
  term_ = term;
  wall_ms_ = wall_ms;
  id_conflicts_ = 0;
  if (closed_on_purpose || (!kept_id && state.knows_its_id())) return false;
  if (!sends_notes_) return true;
  client_id_ = client_id;
  ticket_ = proof_ ? 0 : take_number(rest);
  // As in Redis, a client that connected while no password was required must stay authenticated when one is set. If the
  // new leader no longer lets such a client in, the client is closed.
  const bool locked_out = needs_no_password_ && authenticated == 0 && !state.logged_in();
  needs_no_password_ = authenticated != 0;
  return !locked_out;
}

}  // namespace redraft::proxy
