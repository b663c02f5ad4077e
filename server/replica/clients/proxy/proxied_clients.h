#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string_view>

#include "resp/writer.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/clients/events.h"
#include "server/replica/clients/proxy/cluster_view.h"
#include "server/replica/clients/proxy/login_tickets.h"
#include "server/replica/clients/proxy/proxied_publishers.h"
#include "server/replica/clients/proxy/proxied_subscribers.h"
#include "server/replica/clients/proxy/proxy_proofs.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/clients/users.h"
#include "server/replica/session.h"
#include "server/replica/shards/link/shard_network.h"
#include "server/replica/subscribers/pushes.h"

namespace redraft::replica {

// Implements the node's side of moving proxied connections from one leader to the next
// (docs/internals/decisions/0018-proxy-connections.md). The old leader sends the proxies the connection state that only
// it knows. The new leader restores that state, and briefly holds commands whose result would be affected by
// connections that have not moved yet.
class ProxiedClients : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  ProxiedClients(const ClientServices& services, const ShardNetwork& shard_network, Users& users,
                 const ClientKills& kills, PubSub& pubsub, Pushes& pushes, Events& events, Closer& closer,
                 ReadyQueue& ready);

  [[nodiscard]] ProxyProofs& proofs() { return proofs_; }
  [[nodiscard]] LoginTickets& tickets() { return tickets_; }
  [[nodiscard]] ProxiedPublishers& publishers() { return publishers_; }
  [[nodiscard]] ProxiedSubscribers& subscribers() { return subscribers_; }
  [[nodiscard]] const ProxyReports& reports() const { return reports_; }
  [[nodiscard]] ProxyReports& reports() { return reports_; }
  // Runs the forms of CLIENT PROXIED that have to do with shards or a change of leader.
  void serve(Session& session, Arguments arguments, resp::Writer& reply);
  // Handles CLIENT PROXIED CONFIRM, which has no reply. Returns false for any other form, and unless a proxy asks for
  // the view on this connection.
  [[nodiscard]] bool confirm_mark(const Session& session, Arguments arguments);
  // Holds the session and returns true if its next command must wait until the other proxied connections have moved to
  // this new leader.
  [[nodiscard]] bool hold(Session& session, const commands::Command& command, Arguments arguments);
  // Returns false if `hold` holds no command at this time.
  [[nodiscard]] bool may_hold() const;
  // Returns true while proxied subscribers may still be moving to this new leader.
  [[nodiscard]] bool awaits_subscribers() const;
  // Returns true if the subscriber counts are to be logged before a PUBLISH, for its reply after a failover.
  [[nodiscard]] bool may_log_subscribers() const;

  // These functions report an event to the session's proxy in a note (a push message), if the proxy accepts notes.
  // `pop_blocked` also records the client's rank among the blocked clients, which `pop_interrupted` reports later,
  // together with the `count` of the proxied clients that were blocked.
  void pop_interrupted(Session& session, std::uint64_t count);
  void read_blocked(Session& session, Arguments resolved);
  void key_watched(Session& session);  // for a proxy of release 0.6.0, which may repeat the WATCH
  void describe_watches(Session& session, std::string_view description);
  void watches_verified(Session& session);
  void tracking_redirected(Session& receiver);
  void pop_blocked(Session& session);
  void report_blocked(Session& session);
  void report_paused(Session& session);
  void offer_session(Session& session);

  void closed(const Session& session);
  void term_began();
  void turn();
  [[nodiscard]] bool work_is_left() const { return subscribers_.work_is_left(); }
  [[nodiscard]] std::uint64_t next_step_us() const;
  // Returns true while proxies still have connections to move away from this node, for a short time after a leadership
  // transfer.
  [[nodiscard]] bool awaits_moves() const;

 private:
  void attach(Session& session, const protocol::AttachClient& request, resp::Writer& reply);
  static void introduce(Session& session, const protocol::SetAddress& address, resp::Writer& reply);
  void serve_watcher(const Session& session, Arguments arguments, resp::Writer& reply);
  [[nodiscard]] std::uint64_t new_client_id();
  [[nodiscard]] bool missed_messages(const Session& session, const protocol::CheckMissed& request);
  [[nodiscard]] bool concerns_other_connections(const Session& session, const commands::Command& command,
                                                Arguments arguments) const;
  [[nodiscard]] protocol::WatchCheck check_watched(Session& session, const protocol::CheckWatched& request) const;
  [[nodiscard]] bool watched_keys_changed(const Session& session, std::uint64_t index, std::uint64_t expiry_ms) const;
  template <class Note>
  void note(Session& session, const Note& note);
  [[nodiscard]] std::uint64_t returns_end_us() const;
  void release();

  const PubSub& pubsub_;
  Pushes& pushes_;
  Events& events_;
  Closer& closer_;
  ReadyQueue& ready_;
  ProxyReports reports_;
  ProxyProofs proofs_;
  ClusterView view_;
  LoginTickets tickets_;
  ProxiedPublishers publishers_;
  ProxiedSubscribers subscribers_;
  std::uint64_t next_client_id_ = 0;
  std::uint64_t last_rank_ = 0;

  // The state that this node uses as the new leader.
  std::uint64_t term_began_us_ = 0;
  std::uint64_t last_return_us_ = 0;  // when the newest connection from an earlier leader arrived
  std::uint64_t expected_pops_ = 0;   // that were blocked on the previous leader
  std::uint64_t returned_pops_ = 0;
  // The held sessions, ordered by their rank among the previous leader's blocked clients. Sessions that were not
  // blocked come last.
  std::multimap<std::uint64_t, SessionId> held_;
  std::uint64_t release_us_ = 0;

  // The state that this node uses as the old leader.
  bool transferring_ = false;
  bool must_name_successor_ = false;
  std::uint64_t moves_until_us_ = 0;
};

}  // namespace redraft::replica
