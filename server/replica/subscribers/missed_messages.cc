#include "server/replica/subscribers/missed_messages.h"

#include <algorithm>

#include "base/crc32c.h"
#include "server/commands/glob.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kChannelLengthMax = 1024;
constexpr std::uint64_t kLostSubscriberKept_us = 60'000'000;

bool may_match_keyspace_events(std::string_view pattern) {
  const std::string_view literal = pattern.substr(0, pattern.find_first_of("*?[\\"));
  const auto fits = [literal](std::string_view prefix) {
    return literal.starts_with(prefix) || prefix.starts_with(literal);
  };
  return fits("__key") || fits("__subkey");
}

}  // namespace

void MissedMessages::published(std::string_view channel, std::uint64_t now_us) {
  if (channel.size() > kChannelLengthMax) return dropped(now_us);
  Slot& slot = slots_[crc32c(channel) % slots_.size()];
  if (slot.channel != channel) {
    unknown_us_ = std::max(unknown_us_, slot.published_us);
    slot.channel = channel;
  }
  slot.published_us = now_us;
}

void MissedMessages::term_began(std::uint64_t now_us) {
  term_began_us_ = now_us;
  lost_subscribers_.clear();
}

void MissedMessages::subscriber_lost(const Session& session, std::uint64_t now_us) {
  if (now_us >= forget_lost_us_) lost_subscribers_.clear();
  lost_subscribers_[session.client_id()] = {now_us, session.bytes_out + session.unsent()};
  forget_lost_us_ = now_us + kLostSubscriberKept_us;
}

// Any message since the start of this term counts as missed, because it may have reached the previous leader after the
// subscriber had left. If this node wrote no more on the last stream than the proxy has received, only later ones
// count.
bool MissedMessages::any_for(const Session& session, std::uint64_t gap_ms, std::optional<std::uint64_t> bytes_received,
                             store::Steps steps) {
  if (!session.subscribed()) return false;
  const std::uint64_t handshake_us = session.proxy.link->handshake_us;
  std::uint64_t since_us = std::min(gap_ms < handshake_us / 1000 ? handshake_us - gap_ms * 1000 : 0, term_began_us_);
  const auto lost = lost_subscribers_.extract(session.client_id());
  if (lost && bytes_received == lost.mapped().bytes_out) since_us = lost.mapped().time_us;
  return any_since(std::max<std::uint64_t>(since_us, 1), *session.subscriptions, steps);
}

bool MissedMessages::any_since(std::uint64_t since_us, const Subscriptions& subscriptions, store::Steps steps) const {
  if (unknown_us_ >= since_us) return true;
  if (keyspace_event_us_ >= since_us && (std::ranges::any_of(subscriptions.channels, may_match_keyspace_events) ||
                                         std::ranges::any_of(subscriptions.patterns, may_match_keyspace_events))) {
    return true;
  }
  return std::ranges::any_of(slots_, [&](const Slot& slot) {
    if (slot.published_us < since_us) return false;
    const auto matches = [&](std::string_view pattern) {
      steps.step();
      return commands::glob_matches(pattern, slot.channel, steps);
    };
    return subscriptions.channels.contains(slot.channel) || subscriptions.shard_channels.contains(slot.channel) ||
           std::ranges::any_of(subscriptions.patterns, matches);
  });
}

}  // namespace redraft::replica
