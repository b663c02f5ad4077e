#include "server/net/listen_address.h"

#include <arpa/inet.h>
#include <fmt/core.h>
#include <netdb.h>
#include <uv.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <memory>
#include <optional>
#include <sstream>

#include "base/unique_fd.h"
#include "server/net/name_lookup.h"

namespace redraft::net {

Result<ListenAddress> parse_listen_address(std::string_view word, std::uint16_t port) {
  ListenAddress result;
  if (word.starts_with('-')) {
    result.optional = true;
    word.remove_prefix(1);
  }
  result.text = std::string(word);
  std::string numeric = result.text;
  if (word == "*") numeric = "0.0.0.0";
  if (word == "::*") numeric = "::";
  auto* v4 = reinterpret_cast<sockaddr_in*>(&result.address);
  auto* v6 = reinterpret_cast<sockaddr_in6*>(&result.address);
  if (numeric.find(':') != std::string::npos) {
    if (uv_ip6_addr(numeric.c_str(), port, v6) != 0) {
      return Error{ErrorCode::kInvalid, fmt::format("Cannot bind to '{}': not a valid IPv6 address", result.text)};
    }
    result.bind_flags = UV_TCP_IPV6ONLY;
    return result;
  }
  if (uv_ip4_addr(numeric.c_str(), port, v4) == 0) return result;
  addrinfo hints{};
  hints.ai_family = AF_INET;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int failed = getaddrinfo(numeric.c_str(), nullptr, &hints, &found); failed != 0) {
    return Error{ErrorCode::kInvalid,
                 fmt::format("Cannot resolve the bind address '{}': {}", result.text, gai_strerror(failed))};
  }
  std::memcpy(v4, found->ai_addr, sizeof(sockaddr_in));
  v4->sin_port = htons(port);
  freeaddrinfo(found);
  return result;
}

Result<std::vector<ListenAddress>> parse_listen_addresses(const std::string& words, const std::string& port) {
  std::vector<ListenAddress> addresses;
  std::istringstream stream(port == "0" ? std::string() : words);
  for (std::string word; stream >> word;) {
    Result<ListenAddress> address = parse_listen_address(word, static_cast<std::uint16_t>(std::stoul(port)));
    if (!address.ok()) return address.error();
    addresses.push_back(std::move(address).value());
  }
  return addresses;
}

bool address_is_missing(int uv_error) {
  return uv_error == UV_EADDRNOTAVAIL || uv_error == UV_EAFNOSUPPORT || uv_error == UV_EPROTONOSUPPORT ||
         uv_error == UV_ENOPROTOOPT || uv_error == UV_EINVAL;  // EINVAL: what libuv makes of EAFNOSUPPORT
}

std::string format_address(const sockaddr_storage& address) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (address.ss_family == AF_INET6) {
    const auto* v6 = reinterpret_cast<const sockaddr_in6*>(&address);
    uv_ip6_name(v6, text.data(), text.size());
    return "[" + std::string(text.data()) + "]:" + std::to_string(ntohs(v6->sin6_port));
  }
  const auto* v4 = reinterpret_cast<const sockaddr_in*>(&address);
  uv_ip4_name(v4, text.data(), text.size());
  return std::string(text.data()) + ":" + std::to_string(ntohs(v4->sin_port));
}

bool is_loopback(const sockaddr_storage& address) {
  if (address.ss_family == AF_INET6) {
    return IN6_IS_ADDR_LOOPBACK(&reinterpret_cast<const sockaddr_in6*>(&address)->sin6_addr) != 0;
  }
  return (ntohl(reinterpret_cast<const sockaddr_in*>(&address)->sin_addr.s_addr) >> 24) == IN_LOOPBACKNET;
}

bool is_address_here(const std::string& host) {
  const std::optional<sockaddr_storage> address = numeric_address(host, 0);
  if (!address) return false;
  const UniqueFd fd(socket(address->ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return errno != EAFNOSUPPORT;
  const socklen_t size = address->ss_family == AF_INET6 ? sizeof(sockaddr_in6) : sizeof(sockaddr_in);
  return bind(fd.get(), reinterpret_cast<const sockaddr*>(&*address), size) == 0 || errno != EADDRNOTAVAIL;
}

bool lacks_address(std::string_view word) {
  if (word.starts_with('-')) return false;
  const Result<ListenAddress> parsed = parse_listen_address(word, 0);
  if (!parsed) return word.find(':') == std::string_view::npos;
  const UniqueFd fd(socket(parsed->address.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  const auto* address = reinterpret_cast<const sockaddr*>(&parsed->address);
  return fd.valid() && bind(fd.get(), address, sizeof parsed->address) != 0 && errno == EADDRNOTAVAIL;
}

}  // namespace redraft::net
