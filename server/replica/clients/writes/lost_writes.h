#pragma once

#include <span>
#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/reads/reply_order.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/clients/writes/proposer.h"

namespace redraft::replica {

// Answers proposed writes whose log entry was lost or whose outcome is unknown. A lost write gets a redirect, and a
// write with an unknown outcome gets -INDOUBT (architecture, "Outcome of a proposed write").
class LostWrites : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;
  using Outcome = GroupClients::Outcome;

  LostWrites(const ClientServices& services, Redirects& redirects, Proposer& proposer, ReplyOrder& reply_order);

  // Answers the writes of a lost batch, keeping each client's replies in request order, and cancels the reads that
  // waited for the batch.
  void batch_lost(const Batch& batch, Outcome outcome);
  // Answers the commands whose last fragment was not proposed, which have certainly not run. Called when leadership
  // changes.
  void cancel_fragments();

 private:
  void lose_write(Session& session, const CommandHeader& header, Arguments arguments, Outcome outcome);

  Redirects& redirects_;
  Proposer& proposer_;
  ReplyOrder& reply_order_;
};

}  // namespace redraft::replica
