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
#include "server/replica/settings.h"
#include "server/replica/statistics.h"
#include "server/replica/subscribers/pubsub.h"
#include "server/replica/subscribers/recent_channels.h"
#include "server/replica/subscribers/tracking.h"
#include "server/store/store.h"

namespace redraft::replica {

// What happened, here or on another node, as clients of this node are told unasked: published messages, keyspace
// events, invalidations of their caches (redis-semantics, "Pub/sub, keyspace events, tracking"). Who notices that some
// of it was missed ends what clients rely on.
class Events final : public store::Observer {
 public:
  Events(const ClientServices& services, const RunningCommand& running, PubSub& pubsub, Tracking& tracking,
         Closer& closer, RedisReplicas& redis_replicas);

  // PUBLISH: to the subscribers here and on the other nodes; returns how many got it here. Takes no entry. The
  // connection's earlier writes are committed, since node-local commands wait for them.
  std::uint64_t publish(std::string_view channel, std::string_view message, bool sharded);
  // The same out of an entry, which every node applies.
  std::uint64_t publish_applied(std::string_view channel, std::string_view message, bool sharded);
  void relay_ready(std::uint64_t node);
  // It may come in a breath, so its message waits for `publish_relayed`, which takes a slice of each turn.
  void relay_frame(std::uint64_t from, std::uint64_t boot, SharedBytes frame);
  void publish_relayed();
  [[nodiscard]] bool work_is_left() const { return !relayed_.empty(); }

  [[nodiscard]] const RecentChannels& recent_channels() const { return recent_channels_; }

  // A keyspace event, if notify-keyspace-events wants it.
  void notify(commands::Event event, std::string_view name, std::string_view key, std::uint32_t db);
  // The store is another one.
  void attach_store();
  // What is asked of the store follows from the settings and from who tracks keys.
  void observe_keys();

  // store::Observer
  void key_changed(std::uint32_t db, std::string_view name) override;
  void database_changed(std::uint32_t db) override;
  void key_missed(std::uint32_t db, std::string_view name) override;

  // A command begins.
  void command_begins() { told_to_forget_ = false; }
  // The session tracks keys and read those of this command.
  void remember_read(Session& session, const commands::Command& command, std::span<const std::string_view> arguments,
                     bool caching);

  // This node will not notice changes, or has not.
  void forget_tracked();
  // Subscribers that may wait for what will never come notice by losing their connection, and subscribe anew.
  void miss_messages();
  void heard(std::uint64_t node);
  // Each turn: without leader and majority for a while this node may be cut off from where things happen.
  void detect_isolation();

 private:
  struct Relayed {
    bool sharded;
    std::string channel;
    std::string text;
    [[nodiscard]] std::size_t memory() const { return sizeof(Relayed) + channel.size() + text.size(); }
  };

  void keep_relayed(const Relay::Message& message);
  [[nodiscard]] bool quorum_is_reachable() const;

  Group& group_;
  Peers& peers_;
  const Settings& settings_;
  Host& host_;
  Statistics& statistics_;
  const Self& self_;
  const Time& now_;
  Sessions& sessions_;
  const RunningCommand& running_;
  PubSub& pubsub_;
  Tracking& tracking_;
  Closer& closer_;
  RedisReplicas& redis_replicas_;
  Relay relay_;
  RecentChannels recent_channels_;
  std::deque<Relayed> relayed_;
  std::size_t relayed_memory_ = 0;
  std::uint32_t event_bits_ = 0;                           // notify-keyspace-events
  bool told_to_forget_ = false;                            // by the command that runs
  std::map<std::uint64_t, std::uint64_t> peers_heard_us_;  // by node: its last status
  std::uint64_t isolated_since_us_ = 0;                    // since when no leader is known; 0: one is
  bool isolation_handled_ = false;
};

}  // namespace redraft::replica
