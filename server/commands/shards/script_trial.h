#pragma once

#include <string>
#include <vector>

#include "server/commands/context.h"

namespace redraft::commands {

// A trial runs a script or function on copies of its keys, and changes nothing. The leader uses it to find out whether
// a proxied client's script reaches beyond this shard, before the script has written anything. The result is a
// prediction: the keys may change before the real run, and large values and the keys of other shards count as missing.

// Returns true if the code or the arguments of the call in `context` name a command for all keys, or if the script
// deletes keys whose names it computes although its first key has no hash tag.
[[nodiscard]] bool needs_trial(Context& context);

// Returns true if the code or the arguments of the call name PUBLISH, SPUBLISH or PUBSUB.
[[nodiscard]] bool may_count_subscribers(Context& context);

struct TrialResult {
  bool needs_all_keys = false;  // the script would call a command such as KEYS or FLUSHDB
  bool too_large = false;       // it may delete keys of other shards, and its values are too large to find out which
  // The undeclared keys of other shards that it would delete. Empty if it would use such a key in any other way.
  std::vector<std::string> deleted_elsewhere = {};
};

// Requires `needs_trial`.
[[nodiscard]] TrialResult run_trial(Context& context);

}  // namespace redraft::commands
