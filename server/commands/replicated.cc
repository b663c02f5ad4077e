#include "server/commands/arguments.h"
#include "server/commands/effects.h"
#include "server/commands/serialization.h"
#include "server/commands/table/cluster.h"
#include "server/store/store.h"

// What the thread that reads another server's stream (REPLICAOF) says beside that server's own commands:
//
//     CLUSTER REPLICATED                              where the cluster is
//     CLUSTER REPLICATED from to db                   begins a batch; StateMachine::run_transaction compares `from`
//     CLUSTER REPLICATED BEGIN                        a dump follows
//     CLUSTER REPLICATED KEY name deadline payload    one of its keys
//     CLUSTER REPLICATED END                          it takes the place of what is here

namespace redraft::commands {
namespace {

void stage_key(Context& context) {
  const std::optional<std::int64_t> wall_ms = integer_argument(context, 4);
  if (!wall_ms) return;
  std::optional<rdb::Loaded> loaded = load_payload(context, context.argument(5));
  if (!loaded) return;
  store::Store& store = context.store;
  const auto deadline_ms = static_cast<std::uint64_t>(*wall_ms == 0 ? 0 : store.from_wall_ms(*wall_ms));
  put_loaded(store, store.staged(context.db), context.argument(3), std::move(*loaded), deadline_ms);
  context.reply.ok();
}

void end_dump(Context& context) {
  context.store.adopt_staged();
  if (Effects* const effects = context.surroundings.effects()) effects->end();  // no command says what changed
}

}  // namespace

void cluster_replicated(Context& context) {
  const std::size_t count = context.argument_count();
  if (count == 2) return context.reply.bulk(context.store.setting(store::Store::kSourcePosition).value_or(""));
  if (!context.store.follows()) return answer_syntax_error(context);
  if (count == 6 && option_is(context, 2, "key")) return stage_key(context);
  if (count == 5) {
    context.store.set_setting(store::Store::kSourcePosition, context.argument(3));
  } else if (option_is(context, 2, "begin")) {
    context.store.drop_staged();
  } else if (option_is(context, 2, "end")) {
    end_dump(context);
  } else {
    return answer_syntax_error(context);
  }
  context.reply.ok();
}

}  // namespace redraft::commands
