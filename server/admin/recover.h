#pragma once

#include "server/admin/command.h"

namespace redraft::admin {

// `recover` without directories: recovers the group of the running node that the common options name.
Handler recover_running_group;

}  // namespace redraft::admin
