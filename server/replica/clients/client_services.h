#pragma once

#include "server/replica/clients/client_output.h"
#include "server/replica/group/group.h"
#include "server/replica/host.h"
#include "server/replica/settings/settings.h"
#include "server/replica/statistics.h"
#include "server/replica/subscribers/sessions.h"

namespace redraft::replica {

// The objects that most components of `ClientLayer` need. A component's constructor copies the references that it uses
// from this struct, and takes the other components that it calls as further arguments. All of these objects must
// outlive the component.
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
