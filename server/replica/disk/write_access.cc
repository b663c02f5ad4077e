#include "server/replica/disk/write_access.h"

#include <fmt/core.h>

#include <cerrno>
#include <cstring>
#include <utility>

namespace redraft::replica {
namespace {

Error advise_drop_in(Error error, const std::string& line) {
  if (error.message.ends_with(std::strerror(EROFS)) || error.message.ends_with(std::strerror(EACCES))) {
    error.message += fmt::format(
        ". The directory must exist and be writable for the server's user. The systemd unit has ProtectSystem=strict: "
        "run 'systemctl edit redraft-server' and add a drop-in with '{}' under [Service]",
        line);
  }
  return error;
}

}  // namespace

Error explain_write_access(Error error, const std::string& directory) {
  return advise_drop_in(std::move(error), "ReadWritePaths=" + directory);
}

Error explain_archive_access(Error error) {
  return advise_drop_in(std::move(error), "ProtectSystem=full");
}

}  // namespace redraft::replica
