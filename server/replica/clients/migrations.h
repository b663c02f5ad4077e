#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include "server/commands/command.h"
#include "server/commands/migrate.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/proposer.h"
#include "server/replica/server_call.h"
#include "server/replica/session.h"

namespace redraft::replica {

// MIGRATE's way through a node (commands/migrate.h has its steps): a read behind its barrier, a call of the host, an
// entry. The connection waits, all others go on, and the log has nothing of it before the target has the keys.
class Migrations {
 public:
  // Of one whose last step came to nothing. It did something, so no word that clients send again for.
  static constexpr std::string_view kCopiedOnly =
      "ERR MIGRATE copied the keys to the target but did not delete them here, because the leader changed";

  Migrations(const ClientServices& services, Proposer& proposer);

  // Where a MIGRATE that is executed leaves what it wants sent.
  [[nodiscard]] commands::Migration* wanted() { return &wanted_; }
  // It was the read at the session's front. True when it was answered.
  bool begin(Session& session, Pending& head);
  // Returns the session if its MIGRATE is answered now, so that the caller continues with its later requests.
  [[nodiscard]] Session* call_done(const ServerCallDone& done);

 private:
  // Its target has not answered yet.
  struct Under {
    std::uint64_t session = 0;
    commands::Migration migration;
  };

  void finish(Session& session, std::string_view error);

  Group& group_;
  Host& host_;
  Sessions& sessions_;
  ClientOutput& output_;
  Proposer& proposer_;
  commands::Migration wanted_;
  std::map<std::uint64_t, Under> under_way_;  // by the number of their calls
  std::uint64_t last_call_ = 0;
};

}  // namespace redraft::replica
