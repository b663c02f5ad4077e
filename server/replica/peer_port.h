#pragma once

#include <string>
#include <vector>

#include "server/replica/settings/settings.h"

namespace redraft::replica {

// Returns the addresses of `bind` on which the peer port may listen. Without a cluster-secret these must be loopback
// addresses, and the result is empty if `bind` has others. A node with `initial-slots none` is useless without peers,
// so it gets the loopback addresses that `bind` covers instead.
[[nodiscard]] inline std::vector<std::string> peer_bind_addresses(const Settings& settings) {
  const Values& values = settings.values();
  if (!values.cluster_secret.empty() || settings.loopback_only()) return values.bind;
  std::vector<std::string> loopback;
  if (*settings.find("initial-slots") != "none") return loopback;
  for (const std::string& word : values.bind) {
    const std::string optional = word.starts_with('-') ? "-" : "";
    const std::string host = word.substr(optional.size());
    if (host == "*" || host == "0.0.0.0" || host == "127.0.0.1") loopback.push_back(optional + "127.0.0.1");
    if (host == "::*" || host == "::" || host == "::1") loopback.push_back(optional + "::1");
  }
  return loopback;
}

}  // namespace redraft::replica
