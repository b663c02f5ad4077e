#include "server/proxy/client/handshake.h"

#include <utility>

#include "server/proxy_protocol/refusals.h"
#include "server/proxy_protocol/requests.h"

namespace redraft::proxy {
namespace {

// How often to retry a handshake that fails because the client id is in use. The node may not have noticed yet that the
// client's previous connection is closed.
constexpr std::uint32_t kIdConflictsMax = 20;

}  // namespace

std::string Handshake::begin(std::optional<InterruptedWait> wait) {
  pending_ = true;
  wait_ = wait;
  const auto [waited_ms, rank] = wait.value_or(InterruptedWait{});
  protocol::AttachClient client{.client_id = client_id_, .waited_ms = waited_ms, .rank = rank};
  if (origin_.by_tls || ticket_ != 0) client.uses_tls = origin_.by_tls;
  if (ticket_ != 0) client.ticket = ticket_;
  return protocol::encode(protocol::Handshake{origin_.local, client});
}

std::string Handshake::address_request() const {
  return protocol::encode(protocol::SetAddress{origin_.peer, origin_.local_address});
}

Handshake::Outcome Handshake::on_reply(std::string_view reply, const ConnectionState& state, bool still_waits) {
  pending_ = false;
  const protocol::Refusal refusal = protocol::refusal_in(reply);
  const bool is_down = refusal == protocol::Refusal::kClusterDown;
  down_reason_ =
      is_down && protocol::explanation_in(reply) != protocol::kNoLeaderKnown ? protocol::explanation_in(reply) : "";
  const bool id_conflict = refusal == protocol::Refusal::kIdTaken;
  if (id_conflict && ++id_conflicts_ > kIdConflictsMax) return Outcome::kStateLost;
  // The handshake announced an interrupted blocking command. If that command has been answered since, reconnect, or the
  // node would mistake a later command for it.
  const bool outdated = wait_ && !still_waits;
  const bool is_redirect = is_down || refusal == protocol::Refusal::kMoved;
  if (is_redirect || refusal == protocol::Refusal::kLoading || id_conflict || outdated) return Outcome::kTryAnother;
  if (reply.front() == '-') return Outcome::kRejected;
  const std::optional<protocol::Attached> attached = protocol::parse_simple<protocol::Attached>(reply);
  if (attached && attached->version >= protocol::Attached::kVersion) return accept(*attached, state);
  down_reason_ = "The leader does not speak the proxy protocol of release 0.6.0";
  return Outcome::kTryAnother;
}

Handshake::Outcome Handshake::accept(const protocol::Attached& attached, const ConnectionState& state) {
  const bool closed_on_purpose = std::exchange(closed_by_leader_, false) && attached.term == term_;
  term_ = attached.term;
  id_conflicts_ = 0;
  if (closed_on_purpose) return Outcome::kDismissed;
  if (!state.can_rebuild()) return Outcome::kStateLost;
  client_id_ = attached.client_id;
  ticket_ = resp::parse_uint64(attached.credential.value_or("")).value_or(0);
  // As in Redis, a client that connected while no password was required must stay authenticated when one is set.
  // If its leaders gave out no tickets for that, the client is closed.
  const bool is_let_in = attached.authenticated || (state.has_login_ticket() && !state.logged_in());
  const bool locked_out = needs_no_password_ && !is_let_in && !state.logged_in() && !state.gets_login_tickets();
  needs_no_password_ = is_let_in;
  return locked_out ? Outcome::kStateLost : Outcome::kAccepted;
}

}  // namespace redraft::proxy
