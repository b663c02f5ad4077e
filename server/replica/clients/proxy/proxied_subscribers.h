#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "server/proxy_protocol/requests.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/clients/events.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/subscribers/pubsub.h"

namespace redraft::replica {

// Keeps the proxies informed of their subscribers' positions, and sends a subscriber that comes from another leader the
// messages after its position (docs/internals/decisions/0039-message-positions.md).
class ProxiedSubscribers : private ClientComponent {
 public:
  ProxiedSubscribers(const ClientServices& services, PubSub& pubsub, Pushes& pushes, Events& events, Closer& closer,
                     ReadyQueue& ready);

  // These three functions handle the proxy's requests. `follow` is for BeginSession.
  void follow(Session& session);
  void set_position(Session& session, const protocol::SetPosition& request);
  void replay(Session& session, const protocol::ReplayMessages& request = {});

  // Call it before each command of a proxied client. Holds the session and returns true if the command must wait for
  // older messages: for those of earlier terms to be applied, or for those that the subscriber lacks to be sent.
  [[nodiscard]] bool hold(Session& session, const commands::Command& command);

  // The first entry of a term was applied.
  void term_began() { term_start_ms_ = state_.store()->clock_ms(); }
  // The subscribers may lack messages: a snapshot has taken the place of entries, or another shard has dropped some.
  void messages_skipped();
  // The proxies' positions must not be older than a snapshot, from which this node may restart.
  void snapshot_taken() { next_report_us_ = 0; }
  void turn();
  [[nodiscard]] bool work_is_left() const { return replay_is_unfinished_; }

 private:
  [[nodiscard]] MessagePosition end_of_log() const { return MessagePosition::after_entry(state_.applied().value); }
  [[nodiscard]] bool is_ready_for(const Session& session) const;
  void report_position(Session& session, const MessagePosition& position);
  void report_position(Session& session);
  void report_positions();
  void catch_up();
  [[nodiscard]] std::vector<Session*> begin_replay();
  void end_replay(Session& session);
  void end_pauses();
  void close(Session& session);
  void send_away();

  PubSub& pubsub_;
  Pushes& pushes_;
  Events& events_;
  const MessageBacklog& backlog_;
  Closer& closer_;
  ReadyQueue& ready_;

  std::vector<SessionId> awaiting_term_;
  std::uint64_t term_start_ms_ = 0;
  std::set<SessionId> behind_;  // held until they have caught up
  // The subscribers whose replay is paused, and the time at which it continues.
  std::map<SessionId, std::uint64_t> paused_;
  bool replay_is_unfinished_ = false;

  // When the subscribers' positions were last reported.
  MessagePosition reported_;
  std::uint64_t reported_bytes_ = 0;  // MessageBacklog::added_bytes
  std::uint64_t next_report_us_ = 0;
};

}  // namespace redraft::replica
