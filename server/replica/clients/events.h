#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "server/commands/context.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/clients/redis_replicas.h"
#include "server/replica/clients/relay.h"
#include "server/replica/clients/running_command.h"
#include "server/replica/session.h"
#include "server/replica/settings/settings.h"
#include "server/replica/statistics.h"
#include "server/replica/subscribers/message_backlog.h"
#include "server/replica/subscribers/missed_messages.h"
#include "server/replica/subscribers/pubsub.h"
#include "server/replica/subscribers/tracking.h"

namespace redraft::replica {

class OtherShards;

// Sends push messages to this node's clients about events on any node: published messages, keyspace events and
// invalidations of client-side caches (redis-semantics, "Pub/sub, keyspace events, tracking"). If this node may have
// missed an event, it tells tracking clients to drop their caches, and disconnects the subscribers that have no
// guarantee (`has_guarantee`).
class Events final : private ClientComponent, public store::Observer {
 public:
  Events(const ClientServices& services, const RunningCommand& running, PubSub& pubsub, Tracking& tracking,
         Closer& closer, RedisReplicas& redis_replicas);

  void reach_other_shards(OtherShards& shards) { other_shards_ = &shards; }

  // Handles PUBLISH without a log entry: sends the message to the subscribers on all nodes, and returns the number of
  // receivers on this node. The connection's earlier writes are already committed, because node-local commands wait for
  // them.
  std::uint64_t publish(std::string_view channel, std::string_view message, bool sharded);
  // Publishes a message from an applied log entry. Every node applies the entry, so each delivers the message only to
  // its own subscribers.
  std::uint64_t publish_applied(std::string_view channel, std::string_view message, bool sharded, MessageRoute route);
  // Returns what `publish_applied` would return, without sending anything.
  [[nodiscard]] std::uint64_t count_receivers(std::string_view channel, bool sharded);
  void relay_ready(std::uint64_t node);
  // Queues a message that another node has published. The frame may arrive while a command yields to Raft, when nothing
  // may be sent to clients. `publish_relayed` delivers the queue, for one time slice per event loop iteration.
  void relay_frame(std::uint64_t from, std::uint64_t boot, SharedBytes frame);
  void keep_relayed(const Relay::Message& message, PubSub::Audience audience = PubSub::Audience::kAll);
  void publish_relayed();
  [[nodiscard]] bool work_is_left() const { return !relayed_.empty(); }

  // Returns true if the messages of proxied clients go through the log.
  [[nodiscard]] bool logs_messages() const { return settings_.values().logs_publish; }
  // Returns true if the client gets every such message, and may miss relayed ones without being told.
  [[nodiscard]] bool has_guarantee(const Session& session) const {
    return session.proxy.cursor() != nullptr && logs_messages();
  }
  [[nodiscard]] MessageBacklog& backlog() { return backlog_; }
  // Follows pubsub-backlog-size and the free memory. Call it in each event loop iteration.
  void limit_backlog();
  [[nodiscard]] MissedMessages& missed_messages() { return missed_messages_; }

  // Whether every node raises an event at the same place in the log, or each node when it notices the cause.
  enum class Cause : std::uint8_t { kLoggedWrite, kThisNode };
  // Publishes a keyspace event, if notify-keyspace-events enables its class.
  void notify(commands::Event event, std::string_view name, std::string_view key, std::uint32_t db, Cause cause);
  [[nodiscard]] bool any_enabled() const { return event_bits_ != 0; }
  [[nodiscard]] bool wants_fields() const { return wants_fields_; }
  void count_expired_key() { ++statistics_.expired_keys; }
  // Publishes a hash event on the subkey channels that notify-keyspace-events enables. Requires `wants_fields`.
  void notify_fields(std::string_view name, std::string_view key, std::uint32_t db, const commands::EventFields& fields,
                     Cause cause);
  // Registers this object's callbacks with the store. Call it at startup and whenever the store has been replaced.
  void attach_store();
  // Tells the store whether to report key changes and key misses. Call it when notify-keyspace-events changes, or when
  // tracking starts or stops being used.
  void observe_keys();

  // store::Observer
  void key_changed(std::uint32_t db, std::string_view name) override;
  void database_changed(std::uint32_t db) override;
  void key_missed(std::uint32_t db, std::string_view name) override;

  // Called before each command is applied, so that a flush sends tracking clients only one invalidation per command.
  void command_begins() { told_to_forget_ = false; }
  // Tells all tracking clients to drop a key whose changes this node may miss. NOLOOP does not apply.
  void invalidate(std::string_view key) { tracking_.changed(key, kNoSession); }
  // Records the keys that `command` has read, so that the client gets an invalidation when one of them changes. The
  // session must have CLIENT TRACKING on.
  void remember_read(Session& session, const commands::Command& command, std::span<const std::string_view> arguments,
                     bool caching);

  // Tells all tracking clients to drop their caches. Called when this node has missed key changes, or may miss them
  // from now on.
  void forget_tracked();
  // Disconnects the subscribers without a guarantee, because this node may have missed published messages. The
  // disconnect tells them of the gap, and they subscribe again.
  void miss_messages();
  // Called when a node has restarted whose last messages may be lost.
  void disconnect_direct_subscribers();
  void heard(std::uint64_t node);
  // Disconnects subscribers and invalidates client-side caches once this node has reached neither a leader nor a
  // majority for leaderless-wait, because it may be missing events. Call it in each event loop iteration.
  void detect_isolation();

 private:
  // Returns the subscribers at the home shard that count for the running transaction of a proxied client.
  [[nodiscard]] std::uint64_t receivers_at_home(std::string_view channel, bool sharded) const;
  std::uint64_t publish_logged(LoggedMessage message, bool is_event, PubSub::Audience audience);
  void publish_event(std::string_view channel, std::string_view text, Cause cause);
  struct Relayed {
    PubSub::Audience audience;
    bool sharded;
    std::string channel;
    std::string text;
    [[nodiscard]] std::size_t memory() const { return sizeof(Relayed) + channel.size() + text.size(); }
  };

  [[nodiscard]] bool quorum_is_reachable() const;

  const RunningCommand& running_;
  PubSub& pubsub_;
  Tracking& tracking_;
  Closer& closer_;
  RedisReplicas& redis_replicas_;
  OtherShards* other_shards_ = nullptr;  // set before the node starts
  Relay relay_;
  MessageBacklog backlog_;
  MissedMessages missed_messages_;
  std::string event_channel_;  // keeps its buffer from one event to the next
  std::deque<Relayed> relayed_;
  std::size_t relayed_memory_ = 0;
  // The event classes that notify-keyspace-events enables, as a bit mask.
  std::uint32_t event_bits_ = 0;
  bool wants_fields_ = false;  // the hash class and at least one subkey channel are enabled
  // True if the running command has already told tracking clients to drop their caches.
  bool told_to_forget_ = false;
  // The time at which each peer's last status message arrived, by node id.
  std::map<std::uint64_t, std::uint64_t> peers_heard_us_;
  // The time since which this node has reached neither a leader nor a majority, or 0 if it reaches one of them.
  std::uint64_t isolated_since_us_ = 0;
  bool isolation_handled_ = false;
};

}  // namespace redraft::replica
