#pragma once

#include <span>
#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/reads/read_runner.h"
#include "server/replica/clients/reads/reply_order.h"

namespace redraft::replica {

// Assigns a read barrier to each read, and runs the read once that barrier has passed (architecture, "The life of a
// GET").
class Reads {
 public:
  using Arguments = std::span<const std::string_view>;

  Reads(const ClientServices& services, ReadRunner& read_runner, ReplyOrder& reply_order);

  // Makes the read the session's newest pending request. `tries` is true for a script that may turn out to write.
  void add(Session& session, const commands::Command& command, Arguments arguments, bool tries = false);
  // Serves the reads whose ReadIndex round has passed, until the time slice is over.
  void serve_passed_rounds();
  // Called when leadership changes. Redirects the reads that wait for a ReadIndex round, in request order.
  void cancel();

 private:
  void place(Session& session, Pending pending);

  const Settings& settings_;
  Host& host_;
  Group& group_;
  StateMachine& state_;
  Sessions& sessions_;
  ClientOutput& output_;
  ReadRunner& read_runner_;
  ReplyOrder& reply_order_;
};

}  // namespace redraft::replica
