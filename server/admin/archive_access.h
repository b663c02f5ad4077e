#pragma once

#include <string>

#include "base/result.h"
#include "server/admin/service_user.h"

namespace redraft::admin {

struct ArchiveAccess {
  std::string directory;  // where the service can write
  bool is_on_root_disk = false;
};

// Lets the service archive into a directory that machines with other user ids share, whose owner therefore stays. The
// user is added to the directory's ACL, or gets a subdirectory if the file system has no POSIX ACLs. Fails if the
// volume is not mounted, or does not answer within a few seconds.
[[nodiscard]] Result<ArchiveAccess> grant_archive_access(const std::string& directory, const ServiceUser& service);

}  // namespace redraft::admin
