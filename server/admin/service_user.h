#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

#include "base/result.h"

namespace redraft::admin {

// The user redraft, as whom the packaged units run.
struct ServiceUser {
  uid_t user = 0;
  gid_t group = 0;

  [[nodiscard]] static std::optional<ServiceUser> find();
  // Returns true if the file or its directory belongs to this user or group.
  [[nodiscard]] bool is_meant_by(const std::string& path) const;
  // Gives up the rights of root for good.
  [[nodiscard]] Status become() const;
};

}  // namespace redraft::admin
