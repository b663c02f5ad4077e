#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>

#include "server/replica/proxy_link.h"

namespace redraft::replica {

// A published message or keyspace event that every node raises when it applies a log entry.
struct LoggedMessage {
  MessagePosition position = {};
  std::uint64_t clock_ms = 0;  // of the entry
  bool sharded = false;        // the channel is a shard channel
  std::string_view channel;
  std::string_view text;
};

// The newest logged messages, for the proxied subscribers that come from another leader. The backlog is not part of
// snapshots (docs/internals/decisions/0039-message-positions.md).
class MessageBacklog {
 public:
  // Empties the backlog, because a snapshot has taken the place of the entries up to this index and time.
  void reset(std::uint64_t index, std::uint64_t clock_ms = 0);
  // Drops the oldest messages beyond this size, now and later.
  void set_limit(std::size_t bytes);
  // Gives the next message of the entry `message.position.index` the rest of its position, and keeps a copy.
  void add(LoggedMessage& message, bool is_event);
  // Records that messages of this entry are missing, so that no subscriber can continue from an earlier position.
  void add_lost(std::uint64_t index);

  // Returns true if no message at or after this position was dropped.
  [[nodiscard]] bool reaches(const MessagePosition& position) const { return position >= begin_; }
  // Returns true if no message of this time or later was dropped.
  [[nodiscard]] bool reaches_time(std::uint64_t clock_ms) const { return clock_ms > dropped_ms_; }
  // Returns a position between entries from which the backlog has only messages of that time or later.
  [[nodiscard]] MessagePosition first_since(std::uint64_t clock_ms) const;
  // Passes the messages from `from` on to `take`, until it returns false.
  void read(const MessagePosition& from, const std::function<bool(const LoggedMessage&)>& take) const;

  [[nodiscard]] std::size_t limit() const { return bytes_max_; }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  [[nodiscard]] std::uint64_t added_bytes() const { return added_bytes_; }

 private:
  struct Chunk {
    std::string messages;
    MessagePosition last;
    std::uint64_t last_clock_ms = 0;
  };

  void number_next(std::uint64_t index, bool is_event);
  void shrink_to(std::size_t bytes);
  void drop_all();

  std::deque<Chunk> chunks_;
  MessagePosition begin_;
  MessagePosition last_;
  std::uint64_t dropped_ms_ = 0;  // the time of the newest dropped message
  std::size_t bytes_ = 0;         // the capacity of the chunks
  std::size_t bytes_max_ = 0;
  std::uint64_t added_bytes_ = 0;
};

}  // namespace redraft::replica
