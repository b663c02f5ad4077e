#include "server/replica/disk/write_access.h"

#include <fmt/core.h>

#include <cerrno>
#include <cstring>

namespace redraft::replica {

Error explain_write_access(Error error, const std::string& directory) {
  if (error.message.ends_with(std::strerror(EROFS)) || error.message.ends_with(std::strerror(EACCES))) {
    error.message += fmt::format(
        ". The directory must exist and be writable for the server's user. The systemd unit has ProtectSystem=strict: "
        "run 'systemctl edit redraft-server' and add a drop-in with 'ReadWritePaths={}' under [Service]",
        directory);
  }
  return error;
}

}  // namespace redraft::replica
