#include "server/replica/peers/member_address.h"

#include <charconv>

namespace redraft::replica {
namespace {

std::optional<std::uint16_t> parse_port(std::string_view text) {
  std::uint16_t port = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
  if (error != std::errc() || end != text.data() + text.size() || text.empty()) return std::nullopt;
  return port;
}

}  // namespace

std::optional<MemberAddress> parse_member_address(std::string_view text) {
  const std::size_t at = text.rfind('@');
  if (at == std::string_view::npos) return std::nullopt;
  const std::size_t colon = text.substr(0, at).rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const std::optional<std::uint16_t> port = parse_port(text.substr(colon + 1, at - colon - 1));
  const std::optional<std::uint16_t> peer_port = parse_port(text.substr(at + 1));
  if (!port || !peer_port) return std::nullopt;
  return MemberAddress{std::string(text.substr(0, colon)), *port, *peer_port};
}

std::string to_text(const MemberAddress& address) {
  return address.host + ":" + std::to_string(address.port) + "@" + std::to_string(address.peer_port);
}

std::string bound_host(const Values& values) {
  std::string loopback;
  for (std::string_view word : values.bind_at_start.empty() ? values.bind : values.bind_at_start) {
    if (word.starts_with('-')) word.remove_prefix(1);  // "-" marks an address that this machine may lack
    if (word == "*" || word == "0.0.0.0" || word == "::*" || word == "::") return {};
    if (!is_loopback_host(word)) return std::string(word);
    if (loopback.empty()) loopback = word;
  }
  return loopback;
}

bool is_loopback_host(std::string_view host) {
  return host.starts_with("127.") || host == "::1" || host == "localhost";
}

bool is_hostname(std::string_view host) {
  return !host.contains(':') && host.find_first_not_of("0123456789.") != std::string_view::npos;
}

std::string peer_port_hint(const MemberAddress& address, std::string_view reason) {
  const auto says = [reason](std::string_view words) { return reason.contains(words); };
  if (address.peer_port != address.port + kPeerPortOffset || !(says("connection refused") || says("no leader answers")))
    return {};
  return ". If that node has a peer-port, or " + std::to_string(address.port) +
         " is its tls-port, name its peer port too";
}

}  // namespace redraft::replica
