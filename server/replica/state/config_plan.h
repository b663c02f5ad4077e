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
  bool changes_users = false;       // one of the changes affects who may log in, or a user's permissions
  bool wants_password = false;      // the configuration keeps unauthenticated clients out
  // Messages for the server log. `reasons` say why each change is made, and `warnings` name the configuration lines
  // that have no effect.
  std::vector<std::string> reasons;
  std::vector<std::string> warnings;
};

// Where the cluster's users come from.
enum class UsersFrom : std::uint8_t {
  kCluster,  // a line takes effect if it was edited, unless the cluster has had that password or those rules already
  kBackup,   // every line for a password or a user takes effect
};

// Plans the changes by a three-way merge of the node's configuration now (`lines`), its configuration at the previous
// start (`previous`, null if unknown), and the cluster's current settings and users.
[[nodiscard]] ConfigPlan plan_config(const ConfigLines& lines, const ConfigRecord* previous, const store::Store& store,
                                     const commands::AclUsers& users, UsersFrom origin = UsersFrom::kCluster);

}  // namespace redraft::replica
