#pragma once

#include <string>
#include <vector>

#include "server/commands/acl.h"
#include "server/replica/state/config_record.h"
#include "server/replica/state/user_changes.h"
#include "server/store/store.h"

namespace redraft::replica {

// The changes that bring a node's configuration into force in its cluster (docs/reference/configuration.md, "Changing a
// cluster setting").
struct ConfigPlan {
  std::vector<UserChange> changes;  // to be logged in this order
  bool changes_users = false;       // one of them affects who may log in, or their rights
  bool wants_password = false;      // the configuration keeps unauthenticated clients out
  // Lines for the server log: why each change is made, and which lines stay without effect.
  std::vector<std::string> reasons;
  std::vector<std::string> warnings;
};

// Merges three versions: the node's lines now, its lines at its previous start (null if unknown), and the cluster's
// settings and users.
[[nodiscard]] ConfigPlan plan_config(const ConfigLines& lines, const ConfigRecord* previous, const store::Store& store,
                                     const commands::AclUsers& users);

}  // namespace redraft::replica
