#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/subscribers/count_history.h"
#include "server/replica/subscribers/message_backlog.h"
#include "server/replica/subscribers/pushes.h"

namespace redraft::replica {

// Who listens to what on this node (redis.io/docs/interact/pubsub). Every node has its own; a message reaches the
// others over the peer links (relay.h). Sessions are borrowed: `forget` comes before one goes.
class PubSub {
 public:
  enum class Kind : std::uint8_t { kChannel, kPattern, kShardChannel };

  // Which subscribers a message is for, depending on whether they have a MessageCursor.
  enum class Audience : std::uint8_t { kAll, kWithCursor, kWithoutCursor };
  // A subscriber gets no more messages from the backlog while this many bytes wait to be sent to it.
  static constexpr std::size_t kReplayUnsentMax = std::size_t{256} << 10;

  explicit PubSub(Pushes& pushes) : pushes_(pushes) {}

  // False when it was so already.
  bool subscribe(Session& session, Kind kind, std::string_view name);
  bool unsubscribe(Session& session, Kind kind, std::string_view name);
  // A few hundred at a time: true while there may be more.
  [[nodiscard]] bool forget_some(Session& session);

  // Unsubscribes all clients from the shard channels that `has_moved` accepts, and sends them "sunsubscribe".
  void end_shard_channels(const std::function<bool(std::string_view)>& has_moved);

  // To this node's subscribers; returns how many got it. A client that listens to the channel and to a matching pattern
  // gets it twice and counts twice.
  std::uint64_t publish(std::string_view channel, std::string_view message, bool sharded,
                        Audience audience = Audience::kAll);
  // Like `publish`, but a subscriber with a cursor also gets the position, and only if its cursor is live and not
  // ahead.
  std::uint64_t publish(const LoggedMessage& message, Audience audience);
  // Sends a message of the backlog to the subscribers that are replaying. Those that lag are left behind.
  void replay(const LoggedMessage& message);
  // Publishes only to the subscribers that are connected by TLS, or only to the others.
  void publish_by_transport(std::string_view channel, std::string_view message, bool tls);

  // Names that somebody listens to, in their order.
  [[nodiscard]] std::vector<std::string_view> names(Kind kind) const;
  [[nodiscard]] std::uint64_t subscribers(Kind kind, std::string_view name) const;
  // Returns what `publish` would return, without sending anything.
  [[nodiscard]] std::uint64_t receivers(std::string_view channel, bool sharded);
  [[nodiscard]] bool any() const { return !channels_.empty() || !patterns_.empty() || !shard_channels_.empty(); }
  [[nodiscard]] bool listens(Kind kind) const { return !listeners(kind).empty(); }
  [[nodiscard]] std::size_t pattern_count() const { return patterns_.size(); }
  [[nodiscard]] const CountHistory& history() const { return history_; }

  // Estimates the bytes that one subscription takes, and that all subscriptions on this node take.
  [[nodiscard]] static std::uint64_t memory_of(std::string_view name) { return 2 * name.size() + 200; }
  [[nodiscard]] std::uint64_t memory() const { return memory_; }

  // What a session listens to; no names when it never did.
  [[nodiscard]] static const Subscriptions::Names& names_of(const Session& session, Kind kind);

 private:
  // By id, so that the order of delivery does not depend on addresses.
  using Listeners = std::map<std::string, std::map<std::uint64_t, Session*>, std::less<>>;
  [[nodiscard]] Listeners& listeners(Kind kind);
  [[nodiscard]] const Listeners& listeners(Kind kind) const;
  struct Delivery {
    const LoggedMessage& message;  // the index of its position is 0 if it is not logged
    Audience audience = Audience::kAll;
    MessageCursor::State cursors = MessageCursor::State::kLive;
    std::optional<bool> tls = {};  // selects the subscribers by their transport
  };
  [[nodiscard]] static bool accepts(Session& session, MessageCursor* cursor, const Delivery& delivery);
  std::uint64_t deliver(const Delivery& delivery);
  std::uint64_t send_all(const std::map<std::uint64_t, Session*>& sessions, std::string_view word,
                         std::string_view pattern, const Delivery& delivery);

  Pushes& pushes_;
  Listeners channels_;
  Listeners patterns_;
  Listeners shard_channels_;
  CountHistory history_;
  std::uint64_t memory_ = 0;
};

}  // namespace redraft::replica
