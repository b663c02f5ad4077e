#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "server/net/ports.h"
#include "server/net/source_link.h"
#include "server/replica/settings/settings.h"

namespace redraft::net {

// Owns the replication link to the source Redis (REPLICAOF), and starts and stops it as the replica asks. Use it only
// on the main loop's thread.
class ReplicaOf {
 public:
  // Both arguments must outlive this object.
  ReplicaOf(const replica::Settings& settings, Ports& ports) : settings_(settings), ports_(ports) {}

  // Installs the replication link. Until it is installed, `follow` has no effect.
  void use_link(std::unique_ptr<SourceLink> link) { link_ = std::move(link); }
  // Replicates from `source`, which is "host port". An empty `source` stops the replication.
  void follow(const std::string& source, std::uint32_t databases);
  [[nodiscard]] replica::local::SourceView view() const {
    return link_ != nullptr ? link_->view() : replica::local::SourceView();
  }

 private:
  const replica::Settings& settings_;
  Ports& ports_;
  std::string internal_socket_;  // the link writes to this node through this socket, which is opened on first use
  std::unique_ptr<SourceLink> link_;
};

}  // namespace redraft::net
