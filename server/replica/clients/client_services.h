#pragma once

#include "server/replica/clients/client_output.h"
#include "server/replica/group/group.h"
#include "server/replica/host.h"
#include "server/replica/settings/settings.h"
#include "server/replica/statistics.h"
#include "server/replica/subscribers/sessions.h"

namespace redraft::replica {

// The objects that most components of `ClientLayer` need. They must outlive every component.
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

// The base of such a component. It has the services as its own members, so a command's path reaches each of them with
// one load. A component takes the other components that it calls as further arguments.
class ClientComponent {
 protected:
  explicit ClientComponent(const ClientServices& services)
      : settings_(services.settings),
        host_(services.host),
        group_(services.group),
        state_(services.state),
        peers_(services.peers),
        statistics_(services.statistics),
        self_(services.self),
        now_(services.now),
        sessions_(services.sessions),
        output_(services.output) {}

  const Settings& settings_;
  Host& host_;
  Group& group_;
  StateMachine& state_;
  Peers& peers_;
  Statistics& statistics_;
  const Self& self_;
  const Time& now_;
  Sessions& sessions_;
  ClientOutput& output_;
};

}  // namespace redraft::replica
