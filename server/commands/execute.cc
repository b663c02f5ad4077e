#include "resp/subnormal.h"
#include "server/commands/context.h"
#include "server/commands/effects.h"
#include "server/commands/read_meter.h"
#include "server/commands/waiters.h"
#include "server/store/store.h"

namespace redraft::commands {
namespace {

// These commands inspect a key without updating its access clock (LOOKUP_NOTOUCH in redis/redis:src/db.c).
constexpr bool is_no_touch(CommandId id) {
  switch (id) {
    case CommandId::kExists:
    case CommandId::kExpiretime:
    case CommandId::kMemoryUsage:
    case CommandId::kObjectEncoding:
    case CommandId::kObjectFreq:
    case CommandId::kObjectIdletime:
    case CommandId::kObjectRefcount:
    case CommandId::kPexpiretime:
    case CommandId::kPttl:
    case CommandId::kTtl:
    case CommandId::kType:
      return true;
    default:
      return false;
  }
}

// Changes to consumer groups and function libraries touch no key, but they count for the `save` directive. XREADGROUP
// counts its own changes, because an idle consumer polls with it.
bool may_change_without_touch(const Command& command) {
  return (command.categories & (kStream | kScripting)) != 0 && command.is(kWrite) &&
         command.id != CommandId::kXreadgroup;
}

[[gnu::noinline]] void run_with_legacy_subnormals(Context& context) {
  const resp::UncorrectedSubnormals as_released;
  context.command->handler(context);
}

}  // namespace

// Runs the command's handler and, if its effects are being replicated to a Redis, reports the command to Effects.
void run_alone(Context& context) {
  Effects* const effects = context.applying ? context.surroundings.effects() : nullptr;
  const std::size_t reply_begin = effects == nullptr ? 0 : context.reply.out().size();
  const std::uint64_t changes_before = context.store.change_count();
  context.has(Feature::kOwnMath) ? context.command->handler(context) : run_with_legacy_subnormals(context);
  if (may_change_without_touch(*context.command) && context.store.change_count() == changes_before) {
    context.store.count_change();
  }
  if (effects != nullptr) effects->ran(context, reply_begin);
}

void execute(Context& context) {
  store::AccessClock& clock = context.store.access_clock();
  const bool touching = clock.touching();
  // TOUCH updates the access clock even on a connection with CLIENT NO-TOUCH.
  clock.set_touching((touching && !is_no_touch(context.command->id)) || context.command->id == CommandId::kTouch);
  context.meter == nullptr ? run_alone(context) : context.meter->run(context);
  clock.set_touching(touching);
  if (context.applying && context.may_block && context.store.waiters().any_ready()) serve_waiters(context);
}

}  // namespace redraft::commands
