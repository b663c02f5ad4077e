#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "server/net/tls/codec.h"
#include "server/net/tls/context.h"
#include "server/net/tls/roles.h"
#include "server/replica/settings/settings.h"

namespace redraft::net::tls {

// Returns the current values of the tls-* directives.
[[nodiscard]] Options options_of(const replica::Settings& settings);
[[nodiscard]] ClientAuth client_auth_of(const replica::Settings& settings);
// Returns the field of a client's certificate that names its user, or nullopt if certificates do not identify users.
[[nodiscard]] std::optional<Codec::Field> user_field(const replica::Settings& settings);
// Returns tls-auto-reload-interval. 0 disables reloading.
[[nodiscard]] std::uint32_t reload_interval_s(const replica::Settings& settings);
// Returns whether nodes use TLS with each other. Replication uses the same links as all other traffic between nodes, so
// tls-replication implies tls-cluster.
[[nodiscard]] bool peers_by_tls(const replica::Settings& settings);
// Whether the proxy connects to the leader's tls-port instead of its plain port.
[[nodiscard]] bool leaders_by_tls(const replica::Settings& settings);
// Whether tls-port or tls-proxy-port is set.
[[nodiscard]] bool has_client_port(const replica::Settings& settings);
// Returns the roles in which this process may use its certificates.
[[nodiscard]] std::vector<Role> roles_of(const replica::Settings& settings);
// Returns why a node cannot work with these certificates, or an empty string. Whether a standalone proxy or a single
// node needs all of its roles depends on the other end, so they are not judged.
[[nodiscard]] std::string unfit_for_node(const Context& context, const replica::Settings& settings);
// Returns whether any connection uses TLS, so that certificates are needed.
[[nodiscard]] bool wanted(const replica::Settings& settings);

}  // namespace redraft::net::tls
