#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string_view>
#include <vector>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/clients/proxy/proxied_clients.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/clients/writes/proposer.h"
#include "server/replica/clients/writes/watched_keys.h"
#include "server/store/session_table.h"

namespace redraft::replica {

// Implements the leader's side of proxies' sessions (docs/internals/decisions/0031-proxy-sessions.md): it marks their
// requests in the log, and tells a proxy after a failover which of them have run.
class ProxySessions : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  ProxySessions(const ClientServices& services, ProxiedClients& proxied, Closer& closer, ReadyQueue& ready,
                Proposer& proposer, WatchedKeys& watched_keys);

  // Returns true for the forms of CLIENT PROXIED that `serve` handles. They have no number and wait for no check.
  // Requires that the connection has a ProxyLink.
  [[nodiscard]] static bool is_own(const Session& session, Arguments arguments) {
    return protocol::is_request(arguments) && is_form(session, arguments);
  }
  // Returns true if the request is consumed, and false if the session is held.
  [[nodiscard]] bool serve(Session& session, Arguments arguments);

  // How a proxied client's PUBLISH is dispatched.
  enum class Publish : std::uint8_t { kRelayed, kLogged, kHeld, kDeferred };
  [[nodiscard]] Publish admit_publish(Session& session);

  // Returns true if the request that is being dispatched goes through the log although it is not known to write,
  // because a write follows it. For EXEC, `arguments` are those that would be logged.
  [[nodiscard]] bool logs_read(const Session& session, const commands::Command& command, Arguments arguments) const {
    const ProxySession* const own = session.proxy.session.get();
    return own != nullptr && session.command_number < own->writes_until && may_log_read(session, command, arguments);
  }

  // The next two functions require that the connection has a session.
  //
  // Adds the session's mark to the header of a command that is about to be logged. `may_defer` is false if the proxy or
  // this node could not repeat the command.
  void mark(Session& session, CommandHeader& header, bool may_defer, bool is_measured = false);
  // Writes -DEFERRED as the reply to the oldest unanswered request, and withdraws all later requests.
  void defer(Session& session);

  void closed(const Session& session);
  // Call it in each event loop iteration.
  void turn();

 private:
  using Key = store::SessionTable::Key;
  struct Ending {
    Key key;
    bool is_final = false;  // the proxy will not ask about the session
  };
  struct Question {
    Key key;
    std::uint64_t confirmed = 0;
    std::uint64_t give_up_us = 0;
  };

  [[nodiscard]] static bool is_form(const Session& session, Arguments arguments);
  void begin(Session& session, const protocol::BeginSession& request, const Key& previous);
  [[nodiscard]] static bool end(Session& session);
  void retry(Session& session);
  void uncount(const commands::Command& command);
  void confirm(Session& session, const protocol::Seen& seen);
  [[nodiscard]] bool may_log_read(const Session& session, const commands::Command& command, Arguments arguments) const;
  void log_confirmation(Session& session);
  void ask(Session& session, const Key& key, std::uint64_t confirmed);
  [[nodiscard]] bool answer(Session& session, const Question& question);
  [[nodiscard]] bool awaits_shards(const store::SessionTable::Session& record) const;
  void write_replies(Session& session, const store::SessionTable::Session& record, std::uint64_t confirmed);

  ProxiedClients& proxied_;
  Closer& closer_;
  ReadyQueue& ready_;
  Proposer& proposer_;
  WatchedKeys& watched_keys_;

  std::vector<Ending> endings_;  // not logged yet
  std::map<SessionId, Question> questions_;
  std::uint64_t offered_term_ = 0;  // the last term in which the proxies were told to renew their sessions
};

}  // namespace redraft::replica
