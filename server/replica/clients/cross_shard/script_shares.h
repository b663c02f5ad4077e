#pragma once

#include "server/replica/clients/cross_shard/cross_shard_plan.h"
#include "server/replica/session.h"
#include "server/replica/state/state_machine.h"

namespace redraft::replica {

// Turns the gather form of a transaction into the split form if each of its scripts can run on the shard of its keys.
// The script can then use all keys with the hash tags of those that it declares, so their slots are locked. Returns
// whether the plan has changed.
//
// The transaction is refused if a script turns out to need other keys. It therefore keeps the gather form if there is a
// sign of that: it has a key without a hash tag or no key, or an argument names a key or tag of another part.
bool split_by_scripts(CrossShardPlan& plan, const Session& session, StateMachine& state);

}  // namespace redraft::replica
