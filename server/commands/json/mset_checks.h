#pragma once

namespace redraft::commands {

class Context;

// The checks of JSON.MSET, for shards that must agree on its outcome before any of them runs it. Both functions change
// no key, and return false after an error reply.

// Checks the syntax of the values. The command does so before it looks at any key.
[[nodiscard]] bool check_json_mset_values(Context& context);
// Checks a JSON.MSET in which all assignments are to one key. At apply, charges its growth to the memory budget.
[[nodiscard]] bool check_json_mset_key(Context& context);

}  // namespace redraft::commands
