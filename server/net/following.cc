
#include <utility>

#include "server/net/say.h"
#include "server/net/server.h"

// Maintains the replication link to the source Redis (REPLICAOF) while this node is the leader.

namespace redraft::net {

void Server::follow_source(const std::string& source, std::uint32_t databases) {
  if (source.empty()) return follower_.follow({});
  if (own_door_.empty()) {
    Result<std::string> door = listen_to_own_threads();
    if (!door) {
      say::warning("REPLICAOF: {}", door.error().message);
      return;
    }
    own_door_ = std::move(*door);
  }
  const std::size_t blank = source.rfind(' ');
  Replication::Options options;
  options.node_door = own_door_;
  options.databases = databases;
  options.source.address = {source.substr(0, blank), source.substr(blank + 1)};
  options.source.user = *settings_.find("masteruser");
  options.source.password = *settings_.find("masterauth");
  options.source.directory = settings_.values().dir;
  options.source.by_tls = *settings_.find("tls-replication") == "yes";
  follower_.follow(std::move(options));
}

}  // namespace redraft::net
