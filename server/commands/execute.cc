#include "server/commands/context.h"
#include "server/commands/effects.h"
#include "server/commands/waiters.h"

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

}  // namespace

// Runs the command's handler and, if its effects are being replicated to a Redis, reports the command to Effects.
void run_alone(Context& context) {
  Effects* const effects = context.applying ? context.surroundings.effects() : nullptr;
  const std::size_t reply_begin = effects == nullptr ? 0 : context.reply.out().size();
  context.command->handler(context);
  if (effects != nullptr) effects->ran(context, reply_begin);
}

void execute(Context& context) {
  store::AccessClock& clock = context.store.access_clock();
  const bool touching = clock.touching();
  // TOUCH updates the access clock even on a connection with CLIENT NO-TOUCH.
  clock.set_touching((touching && !is_no_touch(context.command->id)) || context.command->id == CommandId::kTouch);
  run_alone(context);
  clock.set_touching(touching);
  if (context.applying && context.may_block && context.store.waiters().any_ready()) serve_waiters(context);
}

}  // namespace redraft::commands
