#include "server/commands/replicated.h"
#include "server/commands/scripts.h"
#include "server/replica/state/state_machine.h"

// The state machine's side of REPLICAOF: which commands clients may still run, and how replication starts and stops.

namespace redraft::replica {

bool StateMachine::is_read_only(const commands::Command& command) const {
  if (!store_->follows() || replicating_ || command.id == commands::CommandId::kClusterReplicated) return false;
  return command.is(commands::kWrite) || commands::is_script_call(command);
}

// Starts or stops replicating from `source`. Replies with an error and returns false if that would discard the
// cluster's own data.
bool StateMachine::follow(commands::Context& context, std::string_view source) {
  if (source.empty() && store_->follows()) {
    store_->set_setting(store::Store::kSourcePosition, {});
    store_->drop_staged();
    commands::forget_left_out(*store_);
  }
  if (source.empty() || store_->follows()) return true;
  if (store_->has_data() || !store_->scripts().libraries().empty()) {
    context.reply.error(
        "ERR This cluster has data or functions of its own, which another server's would replace. Empty it first: "
        "FLUSHALL and FUNCTION FLUSH");
    replies_.change_came(context, context.reply.out());
    return false;
  }
  store_->flush_all();  // nodes differ in which expired keys they have freed, and from now on none expires
  return true;
}

}  // namespace redraft::replica
