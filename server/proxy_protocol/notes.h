#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "resp/reply_reader.h"
#include "server/proxy_protocol/fields.h"

// A note is a push message from a leader that is meant for the proxy, and never reaches its client
// (docs/internals/proxy-protocol.md#while-a-client-is-served).

namespace redraft::protocol {
namespace note {

// A leadership transfer has begun, and the node will answer all requests.
struct Transfer : NoFields {
  static constexpr std::string_view kName = "transfer";
};

struct Moved {
  static constexpr std::string_view kName = "moved";
  std::string_view leader;  // host:port; a removed node names none
  static auto fields(auto& self) { return std::tie(self.leader); }
};

// The leader can now offer a session, or has begun another term.
struct Renew : NoFields {
  static constexpr std::string_view kName = "renew";
};

// The client is logged in. This follows the reply to the request that has logged it in.
struct Login {
  static constexpr std::string_view kName = "login";
  std::string_view user;
  std::string_view ticket;
  static auto fields(auto& self) { return std::tie(self.user, self.ticket); }
};

// The oldest request has blocked.
struct Blocked : NoFields {
  static constexpr std::string_view kName = "blocked";
};

// CLIENT PAUSE holds the oldest request. It does not run if the stream is closed now.
struct Paused : NoFields {
  static constexpr std::string_view kName = "paused";
};

// The position of the blocking pop that is redirected next, for the handshake with the next leader.
struct Rank {
  static constexpr std::string_view kName = "rank";
  std::uint64_t rank = 0;
  static auto fields(auto& self) { return std::tie(self.rank); }
};

// An XREAD has blocked. The next leader is to get this request, in which each "$" is replaced by a stream id.
struct RetryAs {
  static constexpr std::string_view kName = "retry-as";
  std::string_view request;
  static auto fields(auto& self) { return std::tie(self.request); }
};

// The keys of one WATCH, in a form that only a leader reads.
struct Watches {
  static constexpr std::string_view kName = "watches";
  std::string_view description;
  static auto fields(auto& self) { return std::tie(self.description); }
};

// The watched keys of this shard are unchanged up to this log index.
struct Verified {
  static constexpr std::string_view kName = "verified";
  std::uint64_t index = 0;
  static auto fields(auto& self) { return std::tie(self.index); }
};

// For CheckWatched: WATCH saw a key at this log index, with this expiry time.
struct Watched {
  static constexpr std::string_view kName = "watched";
  std::uint64_t index = 0;
  std::uint64_t expiry_ms = 0;
  static auto fields(auto& self) { return std::tie(self.index, self.expiry_ms); }
};

// Another connection redirects its tracking to this one.
struct Invalidations : NoFields {
  static constexpr std::string_view kName = "invalidations";
};

// The node's backlog no longer has the messages that follow the subscriber's position.
struct Missed : NoFields {
  static constexpr std::string_view kName = "missed";
};

// The request whose reply follows has published a message that the home shard does not have yet.
struct Forwarding : NoFields {
  static constexpr std::string_view kName = "forwarding";
};

// The home shard has all those messages, or has not answered for so long that the client must wait no longer.
struct Forwarded : NoFields {
  static constexpr std::string_view kName = "forwarded";
};

}  // namespace note

inline constexpr std::string_view kNoteTag = "proxy-note";

// Returns the first element of an array or push message of strings, such as "message". `reply` may be incomplete.
[[nodiscard]] inline std::string_view first_element(std::string_view reply) {
  const std::size_t length = reply.find('\n');
  const std::size_t text = length == std::string_view::npos ? length : reply.find('\n', length + 1);
  if (text == std::string_view::npos) return {};
  return reply.substr(text + 1, reply.find('\r', text + 1) - text - 1);
}

[[nodiscard]] inline bool is_note(std::string_view reply) {
  return reply.starts_with('>') && first_element(reply) == kNoteTag;
}

template <class Kind>
[[nodiscard]] std::string encode_note(const Kind& note) {
  return to_aggregate('>', kNoteTag, note);
}

// A received push message for which `is_note` is true.
class Note {
 public:
  explicit Note(std::string_view push) : push_(resp::read_reply(push).reply) {}

  // Returns nothing for a note of another kind. The result is valid as long as this object.
  template <class Kind>
  [[nodiscard]] std::optional<Kind> as() const {
    if (push_.elements.size() < 2 || push_.elements[1].text != Kind::kName) return std::nullopt;
    std::vector<std::string_view> words;
    for (std::size_t i = 2; i < push_.elements.size(); ++i) words.emplace_back(push_.elements[i].text);
    return WordReader(words).next<Kind>();
  }

 private:
  resp::Reply push_;
};

}  // namespace redraft::protocol
