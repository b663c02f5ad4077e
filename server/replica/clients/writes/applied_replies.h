#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/clients/blocking/blocked_clients.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/events.h"
#include "server/replica/clients/proxy/proxy_sessions.h"
#include "server/replica/clients/reads/reply_order.h"
#include "server/replica/clients/redis_replicas.h"
#include "server/replica/clients/running_command.h"
#include "server/replica/clients/writes/idempotency.h"
#include "server/replica/subscribers/monitors.h"
#include "server/replica/subscribers/pushes.h"
#include "server/replica/subscribers/tracking.h"

namespace redraft::replica {

// Delivers the replies of applied commands to the clients that wait for them on this node. Each public function
// implements the `GroupClients` function of the same name.
class AppliedReplies : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  AppliedReplies(const ClientServices& services, RunningCommand& running, Pushes& pushes, Tracking& tracking,
                 Monitors& monitors, RedisReplicas& redis_replicas, Events& events, BlockedClients& blocked,
                 Idempotency& idempotency, ReplyOrder& reply_order, ProxySessions& proxy_sessions,
                 ProxiedPublishers& publishers);

  void batch_begins(const Batch& batch);
  void batch_applied(const Batch& batch);
  // Returns the output of the client that sent the command. If that client is on another node or has disconnected, the
  // reply is discarded.
  resp::Writer& open(const Applied& command);
  void close(const Applied& command, const Ran& ran);
  void queued_ran(const commands::Context& transaction, const commands::Command& command, Arguments arguments,
                  std::string_view reply);

 private:
  // The state of the command being applied, from `open` to `close`.
  struct Serving {
    // The sessions that sent the remaining commands of the entry being applied. Empty unless this node proposed the
    // entry.
    std::span<const SessionId> writers;
    Session* session = nullptr;  // the session that gets the reply
    bool gone = false;           // the client's connection is closed
    std::size_t begin = 0;       // offset of the reply in the session's output
    std::uint64_t began_ns = 0;
    std::uint64_t ended_ns = 0;           // not 0 if the next command continues a run
    std::uint32_t untimed = 0;            // see ClientOutput::may_stay_untimed
    std::vector<std::string_view> words;  // the arguments that the client sent, if others were logged
    std::string unread;                   // buffer for replies that no client reads
    resp::Writer discard{unread, resp::Writer::Protocol::kResp2};
    resp::Writer::Deferred empty = discard.defer();
    std::optional<Monitors::Held> lines;  // of a measured read, which may be deferred and run again
  };

  void record_execution(Session& session, const commands::Command& sent_as, const Applied& command, const Ran& ran);
  void end_read(const Applied& command, const Ran& ran);
  void close_deferred(Session& session);

  RunningCommand& running_;
  Pushes& pushes_;
  Tracking& tracking_;
  Monitors& monitors_;
  RedisReplicas& redis_replicas_;
  Events& events_;
  BlockedClients& blocked_;
  Idempotency& idempotency_;
  ReplyOrder& reply_order_;
  ProxySessions& proxy_sessions_;
  ProxiedPublishers& publishers_;

  Serving serving_;
};

}  // namespace redraft::replica
