#pragma once

#include <map>
#include <string>
#include <string_view>

#include "server/replica/host.h"
#include "server/replica/local/actions.h"
#include "server/replica/settings/settings.h"
#include "server/store/store.h"

namespace redraft::replica {

// Gives this node the values of the shared settings (settings/shared_setting.h). Each record is adopted once per start,
// so CONFIG SET at the main port can still change one node until it stops.
class SharedSettings {
 public:
  // All arguments must outlive this object.
  SharedSettings(Settings& settings, Host& host, local::Actions& actions)
      : settings_(settings), host_(host), actions_(actions) {}

  // Call it whenever the store's settings may have changed.
  void adopt(const store::Store& store);

 private:
  Settings& settings_;
  Host& host_;
  local::Actions& actions_;
  std::map<std::string_view, std::string> adopted_;  // the records, by directive
};

}  // namespace redraft::replica
