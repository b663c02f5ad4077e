#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>

#include "server/proxy_protocol/fields.h"

// The positions of published messages and keyspace events (docs/internals/proxy-protocol.md#subscribers).

namespace redraft::protocol {

// A message's place in the Raft log, which is the same on every node. Keyspace events are numbered apart from published
// messages, so that a node's notify-keyspace-events cannot shift the positions of those.
struct MessagePosition {
  std::uint64_t index = 0;      // of the log entry
  std::uint64_t published = 0;  // the entry's published messages, up to and including this one
  std::uint64_t event = 0;      // the entry's keyspace events since the last of those

  [[nodiscard]] static MessagePosition after_entry(std::uint64_t index) { return {index + 1, 0, 0}; }
  // Returns true for a position between two entries, which no message has.
  [[nodiscard]] bool is_between_entries() const { return published == 0 && event == 0; }
  [[nodiscard]] MessagePosition next() const { return {index, published, event + 1}; }

  static auto fields(auto& self) { return std::tie(self.index, self.published, self.event); }
  friend auto operator<=>(const MessagePosition&, const MessagePosition&) = default;
};

// The delivery progress of a subscriber. The subscriber has all messages before `position`, and `copies` copies of the
// message at `position`. A message is delivered once for each subscription that matches it.
struct MessageProgress {
  MessagePosition position = {};
  std::uint64_t copies = 0;

  static auto fields(auto& self) { return std::tie(self.position, self.copies); }
};

// A position line begins with this byte, with which no RESP reply begins. The line precedes the message that has its
// position. A position between two entries stands alone, and says that the subscriber has all earlier messages.
inline constexpr char kPositionType = '@';

[[nodiscard]] inline std::string encode_position(const MessagePosition& position) {
  return kPositionType + to_line(position) + "\r\n";
}

// A proxy parses a line for each message of each subscriber, so this function neither allocates nor checks.
[[nodiscard]] inline MessagePosition parse_position(std::string_view line) {
  std::size_t at = 0;
  const auto next_number = [&] {
    std::uint64_t number = 0;
    while (++at < line.size() && line[at] >= '0') number = 10 * number + static_cast<std::uint64_t>(line[at] - '0');
    return number;
  };
  return {next_number(), next_number(), next_number()};
}

}  // namespace redraft::protocol
