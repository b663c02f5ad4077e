#pragma once

#include <map>
#include <string>
#include <string_view>

#include "server/replica/host.h"
#include "server/replica/local/actions.h"
#include "server/replica/settings/settings.h"
#include "server/replica/settings/settings_table.h"
#include "server/replica/state/state_machine.h"

namespace redraft::replica {

// Gives this node the values of the shared settings (settings/shared_setting.h). Each record is adopted once per start,
// so CONFIG SET at the main port can still change one node until it stops. A value that is less durable than the
// configuration's is adopted only if it was set while this process ran.
class SharedSettings {
 public:
  // All arguments must outlive this object.
  SharedSettings(Settings& settings, Host& host, local::Actions& actions, const Time& now)
      : settings_(settings), host_(host), actions_(actions), started_us_(now.wall_ms * 1000) {}

  // Call it whenever the store's settings may have changed.
  void adopt(const StateMachine& state);

 private:
  void use(const Directive& directive, const std::string& record, bool is_replayed);

  Settings& settings_;
  Host& host_;
  local::Actions& actions_;
  const std::uint64_t started_us_;
  std::map<std::string_view, std::string> adopted_;  // the records, by directive
};

}  // namespace redraft::replica
