#include "server/commands/replicated.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "server/commands/arguments.h"
#include "server/commands/effects.h"
#include "server/commands/memory/memory_claims.h"
#include "server/commands/serialization.h"
#include "server/commands/table/cluster.h"
#include "server/search/registry.h"
#include "server/store/store.h"

// The replication link (REPLICAOF) sends these in addition to the source's own commands:
//
//     CLUSTER REPLICATED                              returns the position in the source's stream
//     CLUSTER REPLICATED from to db                   begins a batch; StateMachine::run_transaction compares `from`
//     CLUSTER REPLICATED BEGIN                        a dump follows
//     CLUSTER REPLICATED KEY name deadline payload    one of its keys
//     CLUSTER REPLICATED END                          the dump replaces the data
//     CLUSTER REPLICATED LEFT-OUT reason              stands for a key or command that cannot be sent; always fails

namespace redraft::commands {
namespace {

// Internal settings (not directives) that count the keys and commands of the source that could not be replicated.
// kLeftOutOfDump is empty unless the RDB file of a full resync is being loaded.
constexpr std::string_view kLeftOutOfData = "replicaof-left-out";
constexpr std::string_view kLeftOutOfDump = "replicaof-left-out-of-dump";

void set_left_out(store::Store& store, std::string_view name, const std::string& count) {
  if (has(Feature::kSourceFailureCount, store.feature_level()) && store.setting(name).value_or("") != count)
    store.set_setting(name, count);
}

void stage_key(Context& context) {
  const std::optional<std::int64_t> wall_ms = integer_argument(context, 4);
  if (!wall_ms) return;
  std::optional<rdb::Loaded> loaded = load_payload(context, context.argument(5));
  if (!loaded) return;
  const store::Object* const value = loaded->object.get();
  if (!claim_memory(context, value != nullptr ? nominal_size(context, *value) : loaded->string.size(), 0,
                    overhead_of(value)))
    return;
  store::Store& store = context.store;
  const auto deadline_ms = static_cast<std::uint64_t>(*wall_ms == 0 ? 0 : store.from_wall_ms(*wall_ms));
  put_loaded(store, store.staged(context.db), context.argument(3), std::move(*loaded), deadline_ms);
  context.reply.ok();
}

void end_dump(Context& context) {
  context.store.adopt_staged();
  search::drop_indexes(context.store);  // the link sends the indexes of the dump next
  if (const std::string count = context.store.setting(kLeftOutOfDump).value_or(""); !count.empty()) {
    set_left_out(context.store, kLeftOutOfData, count);
    set_left_out(context.store, kLeftOutOfDump, {});
  }
  if (Effects* const effects = context.surroundings.effects()) effects->end();  // no command can describe the new data
}

}  // namespace

std::uint64_t left_out_count(const store::Store& store) {
  return store.setting_number(kLeftOutOfData, 0) + store.setting_number(kLeftOutOfDump, 0);
}

void count_left_out(store::Store& store) {
  const std::string_view name = store.setting(kLeftOutOfDump).value_or("").empty() ? kLeftOutOfData : kLeftOutOfDump;
  set_left_out(store, name, std::to_string(store.setting_number(name, 0) + 1));
}

void forget_left_out(store::Store& store) {
  set_left_out(store, kLeftOutOfData, {});
  set_left_out(store, kLeftOutOfDump, {});
}

void cluster_replicated(Context& context) {
  const std::size_t count = context.argument_count();
  if (count == 2) return context.reply.bulk(context.store.setting(store::Store::kSourcePosition).value_or(""));
  if (!context.store.follows()) return answer_syntax_error(context);
  if (count == 6 && option_is(context, 2, "key")) return stage_key(context);
  if (count == 5) {
    context.store.set_setting(store::Store::kSourcePosition, context.argument(3));
  } else if (option_is(context, 2, "begin")) {
    context.store.drop_staged();
    set_left_out(context.store, kLeftOutOfDump, "0");
  } else if (option_is(context, 2, "end")) {
    end_dump(context);
  } else {
    return answer_syntax_error(context);
  }
  context.reply.ok();
}

}  // namespace redraft::commands
