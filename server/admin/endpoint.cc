#include "server/admin/endpoint.h"

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <string>

#include "resp/number.h"

namespace redraft::admin {
namespace {

std::string percent_decoded(std::string_view text) {
  std::string decoded;
  for (std::size_t i = 0; i < text.size(); ++i) {
    unsigned char byte = 0;
    const char* const digits = text.data() + i + 1;
    const bool is_escape =
        text[i] == '%' && i + 2 < text.size() && std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2;
    decoded += is_escape ? static_cast<char>(byte) : text[i];
    if (is_escape) i += 2;
  }
  return decoded;
}

// Reads HOST, HOST:PORT or [IPV6]:PORT. A part that is missing keeps its value.
void read_host_and_port(std::string_view text, client::ServerAddress& address) {
  const std::size_t colon = text.rfind(':');
  if (colon != std::string_view::npos && !text.ends_with(']')) {
    address.port = text.substr(colon + 1);
    text = text.substr(0, colon);
  }
  if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  if (!text.empty()) address.host = text;
}

// Returns whether the URL asks for TLS. The error does not quote the URL, which may contain a password.
Result<bool> read_url(std::string_view url, Endpoint& endpoint) {
  const std::size_t separator = url.find("://");
  const std::string_view scheme = url.substr(0, separator);
  const bool uses_tls = scheme == "rediss" || scheme == "valkeys";
  if (separator == std::string_view::npos || (!uses_tls && scheme != "redis" && scheme != "valkey")) {
    return refusal("A URL must begin with redis:// or rediss://");
  }
  url.remove_prefix(separator + 3);
  if (const std::size_t at = url.rfind('@'); at != std::string_view::npos) {
    const std::string_view login = url.substr(0, at);
    const std::size_t colon = login.find(':');
    if (colon != std::string_view::npos) endpoint.login.user = percent_decoded(login.substr(0, colon));
    endpoint.login.password = percent_decoded(login.substr(colon + 1));
    url.remove_prefix(at + 1);
  }
  read_host_and_port(url.substr(0, url.find('/')), endpoint.address);
  return uses_tls;
}

Status check_port(std::string_view text) {
  const std::int64_t port = resp::parse_int64(text).value_or(0);
  if (port >= 1 && port <= 65535) return Done{};
  return refusal("The port must be a number from 1 to 65535");
}

Result<Endpoint> complete(Endpoint endpoint, const Arguments& arguments, bool uses_tls) {
  if (const Status valid = check_port(endpoint.address.port); !valid) return valid.error();
  endpoint.query_timeout = std::chrono::seconds(std::max<std::uint64_t>(arguments.number("--connect-timeout", 3), 1));
  endpoint.change_timeout = std::chrono::seconds(arguments.number("--timeout", 60));
  if (!uses_tls) return endpoint;
  auto context = net::tls::Context::read_for_client(
      {.cert_file = arguments.text("--cert"),
       .key_file = arguments.text("--key"),
       .ca_cert_file = arguments.text("--cacert"),
       .ca_cert_dir = arguments.text("--cacertdir"),
       .ciphers = arguments.text("--tls-ciphers"),
       .ciphersuites = arguments.text("--tls-ciphersuites")},
      {.server_name = arguments.text("--sni"), .insecure = arguments.has("--insecure")});
  if (!context) return context.error();
  endpoint.login.tls = std::move(*context);
  return endpoint;
}

}  // namespace

Status check_endpoint_syntax(const Arguments& arguments) {
  Endpoint endpoint;
  const Result<bool> read = arguments.has("--url") ? read_url(arguments.text("--url"), endpoint) : false;
  return read ? check_port(arguments.text("--port", endpoint.address.port)) : read.error();
}

Result<Endpoint> endpoint_of_node(const Arguments& arguments) {
  Endpoint endpoint;
  if (const char* password = std::getenv("REDISCLI_AUTH")) endpoint.login.password = password;
  const Result<bool> url_uses_tls = arguments.has("--url") ? read_url(arguments.text("--url"), endpoint) : false;
  if (!url_uses_tls) return url_uses_tls.error();
  endpoint.address = {arguments.text("--host", endpoint.address.host), arguments.text("--port", endpoint.address.port)};
  endpoint.login.user = arguments.text("--user", endpoint.login.user);
  endpoint.login.password = arguments.text("--pass", endpoint.login.password);
  Result<Endpoint> result = complete(std::move(endpoint), arguments, *url_uses_tls || arguments.has("--tls"));
  if (result && arguments.has("--socket")) result->address = {arguments.text("--socket"), ""};
  return result;
}

Result<Endpoint> endpoint_of_source(const Arguments& arguments, std::string_view text) {
  Endpoint endpoint;
  if (const char* password = std::getenv("REDRAFT_SOURCE_AUTH")) endpoint.login.password = password;
  const bool is_url = text.contains("://");
  const Result<bool> uses_tls = read_url(is_url ? std::string(text) : "redis://" + std::string(text), endpoint);
  if (!uses_tls) return uses_tls.error();
  return complete(std::move(endpoint), arguments, *uses_tls);
}

client::Login restored_login(const Arguments& arguments, client::Login login) {
  const char* const password = std::getenv("REDRAFT_RESTORED_AUTH");
  login.user = arguments.text("--restored-user");
  login.password = arguments.text("--restored-pass", password == nullptr ? "" : password);
  return login;
}

}  // namespace redraft::admin
