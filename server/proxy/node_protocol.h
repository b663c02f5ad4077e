#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "resp/number.h"
#include "resp/reply_reader.h"

namespace redraft::proxy {

// The messages of a node that are meant for the proxy and not for its client; see server/replica/proxy_link.h.
inline constexpr std::string_view kDismissed = "-CLOSED by the server";
inline constexpr std::string_view kNodeSpeaks = "|0\r\n";

// Returns the first element of an array or push message of strings, such as "message". `reply` may be incomplete.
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

// Returns the address of "-MOVED 1234 host:port". Other refusals name no leader.
[[nodiscard]] inline std::optional<std::string> address_in_redirect(std::string_view reply) {
  if (reply.starts_with(kNodeSpeaks)) reply.remove_prefix(kNodeSpeaks.size());
  if (!reply.starts_with("-MOVED ")) return std::nullopt;
  reply = reply.substr(0, reply.find('\r'));
  return std::string(reply.substr(reply.rfind(' ') + 1));
}

// A parsed push message for which `is_note` is true. A missing word is empty, and a missing number is 0.
class Note {
 public:
  explicit Note(std::string_view push) : push_(resp::read_reply(push).reply) {}

  [[nodiscard]] std::string_view kind() const { return word(1); }
  [[nodiscard]] std::string_view word(std::size_t position) const {
    return position < push_.elements.size() ? std::string_view(push_.elements[position].text) : std::string_view();
  }
  [[nodiscard]] std::uint64_t number(std::size_t position) const {
    return resp::parse_uint64(word(position)).value_or(0);
  }

 private:
  resp::Reply push_;
};

}  // namespace redraft::proxy
