#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "server/replica/session.h"
#include "server/store/breather.h"

namespace redraft::replica {

// Remembers when this node last saw a message on each channel, in a table of fixed size. A new leader uses it to find
// out whether a proxied subscriber has missed a message on its way from the previous leader.
class RecentChannels {
 public:
  void published(std::string_view channel, std::uint64_t now_us);
  // Keyspace events are counted as one channel, which keeps their names out of the write path.
  void keyspace_event(std::uint64_t now_us) { keyspace_event_us_ = now_us; }
  // Messages on unknown channels were dropped.
  void dropped(std::uint64_t now_us) { unknown_us_ = now_us; }

  // Whether a message for these subscriptions came at or after `since_us`. May be true in error, never false.
  [[nodiscard]] bool any_since(std::uint64_t since_us, const Subscriptions& subscriptions, store::Steps steps) const;

 private:
  struct Slot {
    std::string channel;
    std::uint64_t published_us = 0;
  };

  std::array<Slot, 256> slots_;
  std::uint64_t keyspace_event_us_ = 0;
  std::uint64_t unknown_us_ = 0;  // the newest message whose channel is not in the table
};

}  // namespace redraft::replica
