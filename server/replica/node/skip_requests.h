#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "server/replica/apply_record.h"
#include "server/replica/clients/client_layer.h"
#include "server/replica/group/poison/poison_recovery.h"

namespace redraft::replica {

// Holds the clients that have sent CLUSTER POISON SKIP until the cluster has committed the decision to skip the
// command.
class SkipRequests {
 public:
  // Both arguments must outlive this object.
  SkipRequests(PoisonRecovery& recovery, ClientLayer& clients) : recovery_(recovery), clients_(clients) {}

  // Handles CLUSTER POISON SKIP for the command in entry `index`. Replies with an error at once if the request is
  // invalid, and otherwise holds the session until `turn` answers it.
  void begin(Session& session, std::uint64_t index, Time now);
  // Answers the sessions whose command was skipped, or that have waited too long.
  void turn(Time now);

 private:
  struct Request {
    std::uint64_t session = 0;
    CommandPlace place;
    // The reply that the client gets once the command is skipped. It describes the command and what was lost with it.
    std::string loss;
    std::uint64_t until_us = 0;
  };

  PoisonRecovery& recovery_;
  ClientLayer& clients_;
  std::vector<Request> requests_;
};

}  // namespace redraft::replica
