#include "server/net/tls/directives.h"

#include <charconv>
#include <string>
#include <string_view>

namespace redraft::net::tls {
namespace {

const std::string& text(const replica::Settings& settings, std::string_view name) {
  const std::string* found = settings.find(name);
  ensure(found != nullptr, "every TLS directive is in the settings table");
  return *found;
}

bool is_on(const replica::Settings& settings, std::string_view name) {
  return text(settings, name) == "yes";
}

// Returns the value of a numeric directive. Parsing cannot fail, because the settings hold only validated numbers.
std::uint32_t number(const replica::Settings& settings, std::string_view name) {
  const std::string& digits = text(settings, name);
  std::uint32_t value = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), value);
  return value;
}

bool has_proxy(const replica::Settings& settings) {
  return number(settings, "proxy-port") != 0 || number(settings, "tls-proxy-port") != 0 ||
         !text(settings, "proxy-unixsocket").empty() || text(settings, "redirect-mode") == "proxy";
}

}  // namespace

Options options_of(const replica::Settings& settings) {
  return {.cert_file = text(settings, "tls-cert-file"),
          .key_file = text(settings, "tls-key-file"),
          .key_file_pass = text(settings, "tls-key-file-pass"),
          .client_cert_file = text(settings, "tls-client-cert-file"),
          .client_key_file = text(settings, "tls-client-key-file"),
          .client_key_file_pass = text(settings, "tls-client-key-file-pass"),
          .ca_cert_file = text(settings, "tls-ca-cert-file"),
          .ca_cert_dir = text(settings, "tls-ca-cert-dir"),
          .dh_params_file = text(settings, "tls-dh-params-file"),
          .protocols = text(settings, "tls-protocols"),
          .ciphers = text(settings, "tls-ciphers"),
          .ciphersuites = text(settings, "tls-ciphersuites"),
          .prefer_server_ciphers = is_on(settings, "tls-prefer-server-ciphers"),
          .session_caching = is_on(settings, "tls-session-caching"),
          .session_cache_size = number(settings, "tls-session-cache-size"),
          .session_cache_timeout_s = number(settings, "tls-session-cache-timeout"),
          .needs_ca = client_auth_of(settings) != ClientAuth::kNone || peers_by_tls(settings) ||
                      (has_proxy(settings) && leaders_by_tls(settings)),
          .accepts = !settings.given("nodes") || has_client_port(settings)};
}

ClientAuth client_auth_of(const replica::Settings& settings) {
  const std::string& asked = text(settings, "tls-auth-clients");
  return asked == "no" ? ClientAuth::kNone : asked == "optional" ? ClientAuth::kOptional : ClientAuth::kRequired;
}

std::optional<Codec::Field> user_field(const replica::Settings& settings) {
  const std::string& field = text(settings, "tls-auth-clients-user");
  if (field == "CN") return Codec::Field::kCommonName;
  if (field == "URI") return Codec::Field::kUri;
  return std::nullopt;
}

std::uint32_t reload_interval_s(const replica::Settings& settings) {
  return number(settings, "tls-auto-reload-interval");
}

bool peers_by_tls(const replica::Settings& settings) {
  return is_on(settings, "tls-cluster") || is_on(settings, "tls-replication");
}

bool leaders_by_tls(const replica::Settings& settings) {
  return settings.values().tls_port != 0 && (settings.values().port == 0 || peers_by_tls(settings));
}

bool has_client_port(const replica::Settings& settings) {
  return settings.values().tls_port != 0 || number(settings, "tls-proxy-port") != 0;
}

std::vector<Role> roles_of(const replica::Settings& settings) {
  const bool dials_leaders = has_proxy(settings) && leaders_by_tls(settings);
  std::vector<Role> roles;
  if (has_client_port(settings)) roles.push_back(Role::kServer);
  if (!settings.given("nodes") && (peers_by_tls(settings) || dials_leaders)) roles.push_back(Role::kNode);
  if (peers_by_tls(settings) || (dials_leaders && client_auth_of(settings) != ClientAuth::kNone)) {
    roles.push_back(Role::kClient);
  }
  return roles;
}

std::string unfit_for_node(const Context& context, const replica::Settings& settings) {
  const replica::Values& values = settings.values();
  if (values.initial_cluster.size() < 2 && values.join.empty() && values.meet.empty()) return {};
  for (const Role role : roles_of(settings)) {
    if (std::string error = try_role(context, role); !error.empty()) return error;
  }
  return {};
}

bool wanted(const replica::Settings& settings) {
  return has_client_port(settings) || peers_by_tls(settings);
}

}  // namespace redraft::net::tls
