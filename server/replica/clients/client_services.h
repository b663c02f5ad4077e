#pragma once

#include "server/replica/clients/client_output.h"
#include "server/replica/group/group.h"
#include "server/replica/host.h"
#include "server/replica/settings.h"
#include "server/replica/statistics.h"
#include "server/replica/subscribers/sessions.h"

namespace redraft::replica {

// The objects that most parts of `Clients` need. Each part's constructor copies the references that it uses, and names
// the other parts that it calls. Everything passed to such a constructor must outlive the part.
struct ClientServices {
  const Settings& settings;
  Host& host;
  Group& group;
  StateMachine& state;
  Peers& peers;
  Statistics& statistics;
  const Self& self;
  const Time& now;
  Sessions& sessions;
  ClientOutput& output;
};

}  // namespace redraft::replica
