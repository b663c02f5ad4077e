#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "server/replica/session.h"

namespace redraft::replica::local {
class Actions;
}

namespace redraft::replica {

class Node;

// Notifies the clients that enabled CLIENT MAINT_NOTIFICATIONS when this node transfers leadership, loses it or shuts
// down. It uses the push messages that redis-py, node-redis, go-redis and Lettuce understand. <n> is the term, so it is
// the same on all connections and is never reused.
//
//     cluster-enabled   before a transfer                    once another node leads
//     no                FAILING_OVER <n> <seconds> <shard>   MOVING <n> <seconds> <host:port>, FAILED_OVER <n> <shard>
//     yes               SMIGRATING <n> <slots>               SMIGRATED <n> [[<from>, <to>, <slots>]]
//
// With cluster-enabled no, clients are not redirected, so a follower that shuts down also sends MOVING. Not
// every client moves, so a former leader closes the connections that remain.
class Maintenance {
 public:
  // Both arguments must outlive this object.
  Maintenance(Node& node, const local::Actions& actions) : node_(node), actions_(actions) {}

  // Call this at the end of each event loop iteration, before a stopping node exits.
  void turn();
  // Returns true while this node is shutting down and clients that were sent MOVING are still connected, for at most
  // two seconds after the notification.
  [[nodiscard]] bool awaits_moves() const;

 private:
  void begin(std::uint64_t term);
  void end(std::uint64_t term, std::uint64_t leader);
  void move(std::uint64_t term, std::uint64_t leader);
  void set_deadlines();
  void close_overdue();
  void notify_clients(const std::function<void(const Session&, resp::Writer&)>& write);

  Node& node_;
  const local::Actions& actions_;
  bool leads_ = false;         // in the previous turn
  bool led_ = false;           // this node was the leader, and no other leader has been known since
  bool transferring_ = false;  // clients were told that a leadership transfer has begun
  bool moved_ = false;         // this node is shutting down, and clients were told where to go
  std::uint64_t moving_until_us_ = 0;
  std::multimap<std::uint64_t, SessionId> deadlines_us_;  // for the clients to leave; empty while this node leads
};

}  // namespace redraft::replica
