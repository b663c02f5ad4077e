#include <utility>

#include "server/net/say.h"
#include "server/net/server.h"

// Maintains the replication link to the source Redis (REPLICAOF) while this node is the leader.

namespace redraft::net {

void Server::follow_source(const std::string& source, std::uint32_t databases) {
  if (source_link_ == nullptr) return;
  if (source.empty()) return source_link_->stop();
  if (own_door_.empty()) {
    Result<std::string> door = listen_to_own_threads();
    if (!door) {
      say::warning("REPLICAOF: {}", door.error().message);
      return;
    }
    own_door_ = std::move(*door);
  }
  const std::size_t blank = source.rfind(' ');
  source_link_->start({.host = source.substr(0, blank),
                       .port = source.substr(blank + 1),
                       .user = *settings_.find("masteruser"),
                       .password = *settings_.find("masterauth"),
                       .by_tls = *settings_.find("tls-replication") == "yes",
                       .directory = settings_.values().dir,
                       .internal_socket = own_door_,
                       .databases = databases});
}

}  // namespace redraft::net
