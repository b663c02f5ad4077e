#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "server/replica/session.h"
#include "server/store/breather.h"

namespace redraft::replica {

// Remembers when this node last saw a message on each channel, in a table of fixed size. A new leader uses the table to
// find out whether a proxied subscriber missed a message while it was being moved from the previous leader.
class RecentChannels {
 public:
  void published(std::string_view channel, std::uint64_t now_us);
  // Records a keyspace event. All keyspace events share one timestamp, so that writes need not build their channel
  // names.
  void keyspace_event(std::uint64_t now_us) { keyspace_event_us_ = now_us; }
  // Records that messages were dropped and that their channels are unknown.
  void dropped(std::uint64_t now_us) { unknown_us_ = now_us; }

  // Returns true if a message for these subscriptions may have arrived at or after `since_us`. False positives are
  // possible, false negatives are not.
  [[nodiscard]] bool any_since(std::uint64_t since_us, const Subscriptions& subscriptions, store::Steps steps) const;

 private:
  struct Slot {
    std::string channel;
    std::uint64_t published_us = 0;
  };

  std::array<Slot, 256> slots_;
  std::uint64_t keyspace_event_us_ = 0;
  std::uint64_t unknown_us_ = 0;  // the time of the newest message whose channel is not in the table
};

}  // namespace redraft::replica
