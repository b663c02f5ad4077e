#include "server/replica/clients/proxy/login_tickets.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "resp/number.h"
#include "server/proxy_protocol/notes.h"
#include "server/replica/state/shards/catalog.h"

// A ticket is its kill number, a colon, and a signature for each accepted secret, with a comma between them. One of
// release 0.6.0 is a single signature.

namespace redraft::replica {
namespace {

constexpr std::uint64_t kLevelCheck_us = 500'000;
// After an upgrade, proxied clients have this long to return with a ticket of release 0.6.0.
constexpr std::uint64_t kOldTicketsKept_us = 60'000'000;

}  // namespace

LoginTickets::LoginTickets(const ClientServices& services, const ProxyProofs& proofs, Users& users,
                           const ClientKills& kills, Pushes& pushes, Closer& closer)
    : ClientComponent(services), proofs_(proofs), users_(users), kills_(kills), pushes_(pushes), closer_(closer) {}

std::string LoginTickets::subject_of(const Session& session, std::string_view user) const {
  return fmt::format("login {} {} {}", session.client_id(), home_user_id(*group_.state().store(), user), user);
}

std::string LoginTickets::sign(const std::string& subject, const IssuedTicket& ticket, std::string_view secret) const {
  return proxy_signature(basis_.key,
                         fmt::format("{} {} {:d} {}", subject, ticket.kill_number, ticket.needs_no_password, secret));
}

void LoginTickets::issue(Session& session) {
  if (!session.authenticated || !session.accepts_notes() || basis_.key.empty()) return;
  const commands::AclUser* const user = users_.present().find(session.user);
  if (user == nullptr) return;
  const IssuedTicket issued{basis_number_, kills_.applied().newest(), user->no_password};
  const std::string subject = subject_of(session, session.user);
  std::string ticket;
  if (basis_.has_old_form) {
    ticket = proxy_signature(basis_.key, subject);
  } else {
    for (const std::string_view secret : secrets_of(session).all()) {
      ticket += (ticket.empty() ? std::to_string(issued.kill_number) + ':' : ",") + sign(subject, issued, secret);
    }
  }
  session.proxy.link->login_ticket = issued;
  pushes_.send(session, protocol::encode_note(protocol::note::Login{session.user, ticket}));
}

std::optional<std::uint64_t> LoginTickets::verify(const Session& session, const commands::AclUser& user,
                                                  const protocol::RestoreLogin& request) const {
  if (basis_.key.empty()) return std::nullopt;
  const std::string subject = subject_of(session, request.user);
  const std::size_t colon = request.ticket.find(':');
  if (colon == std::string_view::npos) {
    const bool is_valid = now_.monotonic_us < old_form_until_us_ &&
                          is_same_signature(request.ticket, proxy_signature(basis_.key, subject));
    return is_valid ? std::optional<std::uint64_t>(0) : std::nullopt;
  }
  const std::uint64_t number = resp::parse_uint64(request.ticket.substr(0, colon)).value_or(0);
  for (const std::string_view secret : secrets_of(session).all()) {
    const auto is_signed = [&](bool needs_no_password) {
      return has_signature(request.ticket.substr(colon + 1), sign(subject, {0, number, needs_no_password}, secret));
    };
    if ((user.no_password && is_signed(true)) || is_signed(false)) return number;
  }
  return std::nullopt;
}

// After an error the proxy still repeats the client's AUTH, so the password decides.
void LoginTickets::restore(Session& session, const protocol::RestoreLogin& request, resp::Writer& reply) {
  const commands::AclUser* const user = users_.present().find(request.user);
  const std::optional<std::uint64_t> number = user == nullptr ? std::nullopt : verify(session, *user, request);
  const KillVerdict verdict =
      number ? kills_.judge(ClientKills::login_of(session, request.user), *number) : KillVerdict::kForgotten;
  if (verdict != KillVerdict::kSpared) {
    reply.error("ERR The login cannot be restored");
    if (verdict == KillVerdict::kCertain) closer_.kill(session);
    return;
  }
  users_.log_in(session, request.user);
  if (request.repeats_auth) session.proxy.link->repeated_auth = session.command_number + 1;
  reply.ok();
  issue(session);
}

void LoginTickets::renew(Session& session) {
  if (!session.authenticated || !session.accepts_notes()) return;
  const IssuedTicket& issued = session.proxy.link->login_ticket;
  const commands::AclUser* const user = users_.present().find(session.user);
  const Revocations& kills = kills_.applied();
  const bool holds =
      issued.basis == basis_number_ && user != nullptr && (user->no_password || !issued.needs_no_password) &&
      !kills.is_long_past(issued.kill_number) &&
      kills.judge(ClientKills::login_of(session, session.user), issued.kill_number) == KillVerdict::kSpared;
  if (!holds) issue(session);
}

void LoginTickets::renew_all(bool has_new_kill) {
  Basis present{group_.ticket_key().get(), Secrets::of(settings_, "cluster-secret"),
                Secrets::of(settings_, "proxy-secret"), proofs_.any_shard_lacks(Feature::kRevocations)};
  if (present.has_old_form || group_.state().applied_level() == commands::kFloorLevel) {
    old_form_until_us_ = now_.monotonic_us + kOldTicketsKept_us;
  } else if (present.of_nodes != basis_.of_nodes || present.of_proxies != basis_.of_proxies) {
    old_form_until_us_ = 0;  // those tickets do not name their secret
  }
  const bool has_new_basis = present != basis_;
  if (has_new_basis) {
    basis_ = std::move(present);
    ++basis_number_;
  }
  if (!has_new_basis && !has_new_kill) return;
  for (const auto& [id, session] : sessions_.linked()) renew(*session);
}

// No event reports that the feature level of a member or of another shard has changed.
void LoginTickets::turn() {
  if (now_.monotonic_us < next_check_us_) return;
  next_check_us_ = now_.monotonic_us + kLevelCheck_us;
  renew_all();
}

}  // namespace redraft::replica
