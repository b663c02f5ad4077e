#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "resp/writer.h"
#include "server/replica/clients/client_kills.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/proxy/proxy_proofs.h"
#include "server/replica/subscribers/pushes.h"

namespace redraft::replica {

// As in Redis, a client stays logged in when its password is removed or its user is turned off. A proxied client has a
// ticket for that, which its proxy shows to the next leader (docs/internals/proxy-protocol.md#login-tickets).
//
// A ticket ends with a CLIENT KILL that may have matched its client, with the proxy's secret, and when a user that
// needed no password gets one. The invariant: a client that stays connected through one of these gets a new ticket.
class LoginTickets : private ClientComponent {
 public:
  LoginTickets(const ClientServices& services, const ProxyProofs& proofs, Users& users, const ClientKills& kills,
               Pushes& pushes, Closer& closer);

  // Sends a ticket for the session's present login, if it is a proxied one.
  void issue(Session& session);
  // Serves CLIENT PROXIED LOGIN.
  void restore(Session& session, const protocol::RestoreLogin& request, resp::Writer& reply);
  // Issues a ticket if the session's last one has ended, or soon will.
  void renew(Session& session);
  // Call it when the ticket key or a secret may have changed, or with `has_new_kill` when a kill was applied.
  void renew_all(bool has_new_kill = false);
  void turn();

 private:
  // The inputs that all tickets share.
  struct Basis {
    std::string key = {};
    Secrets of_nodes = {};
    Secrets of_proxies = {};
    bool has_old_form = false;  // a leader of release 0.6.0 may have to check the ticket

    friend bool operator==(const Basis&, const Basis&) = default;
  };

  // Returns the kill number of a ticket that this cluster has issued for this client and user.
  [[nodiscard]] std::optional<std::uint64_t> verify(const Session& session, const commands::AclUser& user,
                                                    const protocol::RestoreLogin& request) const;
  [[nodiscard]] std::string subject_of(const Session& session, std::string_view user) const;
  [[nodiscard]] std::string sign(const std::string& subject, const IssuedTicket& ticket, std::string_view secret) const;
  [[nodiscard]] const Secrets& secrets_of(const Session& session) const {
    return session.on_standalone_link() ? basis_.of_proxies : basis_.of_nodes;
  }

  const ProxyProofs& proofs_;
  Users& users_;
  const ClientKills& kills_;
  Pushes& pushes_;
  Closer& closer_;
  Basis basis_;
  std::uint64_t basis_number_ = 0;
  std::uint64_t next_check_us_ = 0;
  std::uint64_t old_form_until_us_ = 0;
};

}  // namespace redraft::replica
