#pragma once

#include <string_view>

namespace redraft::proxy {

// The bytes by which a node speaks to the proxy and not to its client; see server/replica/proxy_link.h.
inline constexpr std::string_view kDismissed = "-CLOSED by the server";
inline constexpr std::string_view kNodeSpeaks = "|0\r\n";

// The first element of an array or push of strings, such as "message". The beginning of the reply is enough.
[[nodiscard]] inline std::string_view kind_of(std::string_view reply) {
  const std::size_t length = reply.find('\n');
  const std::size_t text = length == std::string_view::npos ? length : reply.find('\n', length + 1);
  if (text == std::string_view::npos) return {};
  return reply.substr(text + 1, reply.find('\r', text + 1) - text - 1);
}

[[nodiscard]] inline bool is_note(std::string_view reply) {
  return reply.starts_with('>') && kind_of(reply) == "proxy-note";
}

[[nodiscard]] inline bool is_redirect(std::string_view reply) {
  return reply.starts_with("-MOVED ") || reply.starts_with("-CLUSTERDOWN ");
}

}  // namespace redraft::proxy
