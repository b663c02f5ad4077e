#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include "server/commands/command.h"
#include "server/commands/migrate.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/writes/proposer.h"
#include "server/replica/server_call.h"
#include "server/replica/session.h"

namespace redraft::replica {

// Runs MIGRATE in three steps (commands/migrate.h): a linearizable read of the keys, a call to the target server, and a
// log entry that deletes the keys. Only the client's own connection waits, and nothing is logged before the target has
// the keys.
class Migrations : private ClientComponent {
 public:
  // The reply if the deleting entry was lost. The keys were copied, so this must not be an error that clients retry.
  static constexpr std::string_view kCopiedOnly =
      "ERR MIGRATE copied the keys to the target but did not delete them here, because the leader changed";

  Migrations(const ClientServices& services, Proposer& proposer);

  // A running MIGRATE command stores here what is to be sent to the target.
  [[nodiscard]] commands::Migration* wanted() { return &wanted_; }
  // Calls the target for the MIGRATE at the front of the session. Returns true if the command is already answered.
  bool begin(Session& session, Pending& head);
  // Returns the session if its MIGRATE is answered now, so that the caller continues with its later requests.
  [[nodiscard]] Session* call_done(const ServerCallDone& done);

 private:
  // A MIGRATE whose target has not answered yet.
  struct InFlight {
    std::uint64_t session = 0;
    commands::Migration migration;
  };

  void finish(Session& session, std::string_view error);

  Proposer& proposer_;
  commands::Migration wanted_;
  std::map<std::uint64_t, InFlight> in_flight_;  // keyed by the number of the call
  std::uint64_t last_call_ = 0;
};

}  // namespace redraft::replica
