#pragma once

#include <cstdint>
#include <string>

#include "server/replica/source_view.h"

namespace redraft::net {

// The interface through which the server controls the replication link of REPLICAOF. server/redis_link implements it.
class SourceLink {
 public:
  struct Source {
    std::string host;
    std::string port;
    std::string user;
    std::string password;
    bool by_tls = false;
    std::string directory;        // directory for the temporary RDB file of a full resync
    std::string internal_socket;  // name of the socket through which the link writes to this node
    std::uint32_t databases = 0;
  };

  virtual ~SourceLink() = default;

  // Starts replicating from `source`, in place of the previous source.
  virtual void start(const Source& source) = 0;
  virtual void stop() = 0;
  [[nodiscard]] virtual replica::local::SourceView view() const = 0;
};

}  // namespace redraft::net
