#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "server/replica/session.h"
#include "server/store/breather.h"

namespace redraft::replica {

// Guesses by time whether a proxied subscriber has missed a message while it was moved from the previous leader. That
// is needed for messages without a position: with `proxy-publish relay`, and while a disk is full. A table of fixed
// size has the time of the newest message on each channel.
class MissedMessages {
 public:
  void published(std::string_view channel, std::uint64_t now_us);
  // Records a keyspace event. All keyspace events share one timestamp, so that writes need not build their channel
  // names.
  void keyspace_event(std::uint64_t now_us) { keyspace_event_us_ = now_us; }
  // Records that messages were dropped and that their channels are unknown.
  void dropped(std::uint64_t now_us) { unknown_us_ = now_us; }

  void term_began(std::uint64_t now_us);
  // Call it when the link of a subscriber of this leader has ended.
  void subscriber_lost(const Session& session, std::uint64_t now_us);

  // Answers protocol::CheckMissed. False positives are possible, false negatives are not.
  [[nodiscard]] bool any_for(const Session& session, std::uint64_t gap_ms, std::optional<std::uint64_t> bytes_received,
                             store::Steps steps);

 private:
  [[nodiscard]] bool any_since(std::uint64_t since_us, const Subscriptions& subscriptions, store::Steps steps) const;

  struct LostSubscriber {
    std::uint64_t time_us = 0;
    std::uint64_t bytes_out = 0;
  };
  struct Slot {
    std::string channel;
    std::uint64_t published_us = 0;
  };

  std::array<Slot, 256> slots_;
  std::uint64_t keyspace_event_us_ = 0;
  std::uint64_t unknown_us_ = 0;  // the time of the newest message whose channel is not in the table
  std::uint64_t term_began_us_ = 0;
  std::map<std::uint64_t, LostSubscriber> lost_subscribers_;  // of this term, by client id
  std::uint64_t forget_lost_us_ = 0;
};

}  // namespace redraft::replica
