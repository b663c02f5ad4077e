#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "server/proxy/routing/request_groups.h"
#include "server/proxy/routing/routed_connection.h"
#include "server/proxy/routing/shard_directory.h"

namespace redraft::proxy {

// One client's connections to the leaders of the shards that it uses. The class opens them on demand, keeps their state
// (user, protocol, database, tracking) equal, and matches their replies with the groups that were sent.
class ShardConnections {
 public:
  // Provides the connections and their sockets.
  class Sockets {
   public:
    virtual ~Sockets() = default;
    // The connection stays valid until `disconnect`.
    [[nodiscard]] virtual ProxiedConnection& connect(ShardId shard) = 0;
    virtual void disconnect(ShardId shard) = 0;
  };
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void on_reply(RequestGroup& group, ShardId shard, std::string reply) = 0;
    virtual void on_reply_part(RequestGroup& group, std::string part) = 0;
    virtual void on_push(std::string_view message) = 0;
  };

  // `own` is the connection to the shard of the proxy's node.
  ShardConnections(ProxiedConnection& own, Sockets& sockets, const ShardDirectory& routes);

  // Opens the connection if necessary. Nothing may be sent while `syncing` is true.
  ProxiedConnection& connection(ShardId shard);
  [[nodiscard]] const ConnectionState& state(ShardId shard) const { return peers_.at(shard).state(); }
  // Returns how many bytes of requests the connection has not passed to its socket yet.
  [[nodiscard]] std::size_t backlog(ShardId shard) const { return peers_.at(shard).routed.backlog(); }
  // Returns true while a shard lacks the client's state, or the home shard one of its messages.
  [[nodiscard]] bool syncing() const { return syncs_pending_ > 0 || awaits_forwarding_; }
  void send(ShardId shard, RequestGroup& group, std::string_view requests, std::size_t count);
  // Tells a leader that has refused a misrouted request to accept requests again.
  void resume(ShardId shard);
  // Has the requests refused that wait for a shard without a reachable leader, if the routes now name another owner.
  void misroute_moved();
  // Lets the last reply of this group be passed on as it arrives, and no other. `group` may be null.
  void allow_parts_for(const RequestGroup* group);
  // Passes everything that has arrived to the listener.
  void collect(Listener& listener);

  // Gives all other connections the state of the connection to `source`.
  void spread_state(ShardId source);
  // Moves the subscriptions that a transaction has made on another shard to the home shard, where they are counted.
  void move_subscriptions_home() { moves_subscriptions_ = true; }
  // Closes all connections but the own shard's.
  void reset();
  // Closes the connections to shards that have left, and opens those to new shards if the client needs their events.
  void follow_routes();

  // Returns why the client must be closed, if a connection has ended or could not take the client's state.
  [[nodiscard]] std::optional<CloseReason> failure() const { return failure_; }
  [[nodiscard]] ShardId shard_of_channels() const { return subscriber_.value_or(routes_.home()); }
  [[nodiscard]] bool subscribed() const { return subscriber_.has_value(); }
  [[nodiscard]] std::optional<ShardId> shard_of_watches() const;
  // Returns the shard whose connection is in a transaction, or has CLIENT ONCE or CLIENT CACHING pending.
  [[nodiscard]] std::optional<ShardId> prepared_shard() const;
  // Returns true if the client has closed, and a request that a connection holds for it must not run any more.
  [[nodiscard]] bool are_abandoned_by(const ClientSide& client) const;
  void note_gave_up();

 private:
  struct Awaited {
    RequestGroup* group = nullptr;  // null for the proxy's own requests
    std::size_t replies = 0;
    bool is_sync = false;

    [[nodiscard]] bool is_for_client() const { return group != nullptr || is_sync; }
  };
  struct Peer {
    ProxiedConnection* proxied = nullptr;
    RoutedConnection routed{*proxied};
    std::deque<Awaited> awaited = {};

    [[nodiscard]] const ConnectionState& state() const { return proxied->state().answered(); }
  };

  void sync(ShardId shard, Peer& peer, const ConnectionState& wanted);
  void send_sync(Peer& peer, const std::vector<std::string>& requests);
  void forget_syncs(Peer& peer);
  void continue_moving_subscriptions();
  void take_reply(ShardId shard, Peer& peer, std::string reply, Listener& listener);
  [[nodiscard]] bool is_wanted_message(std::string_view push) const;

  Sockets& sockets_;
  const ShardDirectory& routes_;
  std::map<ShardId, Peer> peers_;
  // The shard that has all subscriptions. The others have only those that can match keyspace events.
  std::optional<ShardId> subscriber_;
  std::size_t syncs_pending_ = 0;
  bool awaits_forwarding_ = false;
  bool moves_subscriptions_ = false;
  bool follows_all_shards_ = false;  // the client gets the events of all shards that the routes have named so far
  std::optional<CloseReason> failure_;
};

}  // namespace redraft::proxy
