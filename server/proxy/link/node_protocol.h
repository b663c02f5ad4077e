#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "resp/number.h"
#include "resp/reply_reader.h"

namespace redraft::proxy {

// The messages of a node that are meant for the proxy and not for its client
// (docs/internals/proxy-protocol.md).
inline constexpr std::string_view kDismissed = "-CLOSED by the server";
inline constexpr std::string_view kNodeSpeaks = "|0\r\n";
inline constexpr std::string_view kDeferred = "|0\r\n-DEFERRED\r\n";
// The text after the time in a CLIENT ONCE id that the proxy has made.
inline constexpr std::string_view kProxyIdTag = "-\001proxy:";
// The end of such an id if the leader must store it even for a script that only reads.
inline constexpr std::string_view kPipelinedIdEnd = ":pipelined";

// Returns the first element of an array or push message of strings, such as "message". `reply` may be incomplete.
[[nodiscard]] inline std::string_view kind_of(std::string_view reply) {
  const std::size_t length = reply.find('\n');
  const std::size_t text = length == std::string_view::npos ? length : reply.find('\n', length + 1);
  if (text == std::string_view::npos) return {};
  return reply.substr(text + 1, reply.find('\r', text + 1) - text - 1);
}

// Returns true for a published message. `reply` may be incomplete.
[[nodiscard]] inline bool is_message(std::string_view reply) {
  return (reply.starts_with('*') || reply.starts_with('>')) && kind_of(reply).ends_with("message");
}

[[nodiscard]] inline bool is_note(std::string_view reply) {
  return reply.starts_with('>') && kind_of(reply) == "proxy-note";
}

// Returns the reply without the mark of the node's own errors.
[[nodiscard]] inline std::string_view without_mark(std::string_view reply) {
  return reply.starts_with('|') && reply.starts_with(kNodeSpeaks) ? reply.substr(kNodeSpeaks.size()) : reply;
}

// Returns true if the node refuses a request because it is not the leader. An error about a slot, a shard or a
// whole group is final, because the next leader would repeat it.
[[nodiscard]] inline bool is_redirect(std::string_view reply) {
  constexpr std::string_view kDown = "-CLUSTERDOWN ";
  if (!reply.starts_with(kDown)) return reply.starts_with("-MOVED ");
  reply.remove_prefix(kDown.size());
  constexpr std::array<std::string_view, 5> kFinal{"Hash slot", "A shard", "The shard", "The home shard", "The group"};
  return std::ranges::none_of(kFinal, [reply](std::string_view text) { return reply.starts_with(text); });
}

[[nodiscard]] inline bool is_in_doubt(std::string_view reply) {
  return reply.starts_with("-INDOUBT ");
}

// Returns the text of the error with which a node that waits for its cluster refuses, or an empty string.
[[nodiscard]] inline std::string_view waiting_reason_in(std::string_view reply) {
  constexpr std::string_view kDown = "-CLUSTERDOWN ";
  if (!reply.starts_with(kDown) || reply.find("'bootstrap no'") == std::string_view::npos) return {};
  return reply.substr(kDown.size(), reply.find('\r') - kDown.size());
}

// Removes the first word of a line, and returns it.
inline std::string_view take_word(std::string_view& text) {
  const std::string_view word = text.substr(0, text.find_first_of(" \r"));
  text.remove_prefix(std::min(word.size() + 1, text.size()));
  return word;
}

// Like `take_word`, but returns the word's value, or 0 if it is not a number.
inline std::uint64_t take_number(std::string_view& text) {
  return resp::parse_uint64(take_word(text)).value_or(0);
}

// Returns true if the leader has not run a request because it, or an earlier one, is for another shard.
[[nodiscard]] inline bool is_misrouted(std::string_view reply) {
  return reply.starts_with('|') && reply.starts_with("|0\r\n-MISROUTED");  // the first test is inlined
}

struct Misrouted {
  std::uint32_t slot = 0;
  std::uint32_t shard = 0;
};

// Returns the slot and its owner if the reply names them. The requests after a misrouted one get neither.
[[nodiscard]] inline std::optional<Misrouted> parse_misrouted(std::string_view reply) {
  constexpr std::string_view kPrefix = "|0\r\n-MISROUTED ";
  if (!reply.starts_with(kPrefix)) return std::nullopt;
  reply.remove_prefix(kPrefix.size());
  return Misrouted{static_cast<std::uint32_t>(take_number(reply)), static_cast<std::uint32_t>(take_number(reply))};
}

// The ids of proxied clients are at least 2^48 and mean the same on all shards. Each node counts the other ids itself.
[[nodiscard]] inline bool is_proxied_id(std::uint64_t client_id) {
  return client_id >> 48 != 0;
}

// Returns true for the channels on which each shard publishes only its own events.
[[nodiscard]] inline bool is_event_channel(std::string_view channel) {
  return channel.starts_with("__key") || channel.starts_with("__subkey") || channel == "__redis__:invalidate";
}

// Returns the address of "-MOVED 1234 host:port". Other refusals name no leader.
[[nodiscard]] inline std::optional<std::string> address_in_redirect(std::string_view reply) {
  reply = without_mark(reply);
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
