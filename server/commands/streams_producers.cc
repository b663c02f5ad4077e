#include "server/commands/streams_producers.h"

#include <algorithm>

#include "server/store/store.h"

namespace redraft::commands {
namespace {

constexpr std::uint64_t kProducerRetention_ms = 100'000;  // Redis's default for stream-idmp-duration

std::uint64_t wall_clock_ms(const Context& context) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(context.store.to_wall_ms(context.clock_ms), 0));
}

// Returns the hash that identifies a message. IDMPAUTO derives it from the fields and values, regardless of their
// order.
std::uint64_t hash_of_message(const Context& context, const store::Stream& stream, const EntryOptions& options) {
  const std::uint64_t producer = store::hash_of(stream.identity(), options.producer);
  if (!options.message.empty()) return store::hash_of(producer, options.message);
  std::uint64_t sum = 0;
  for (std::size_t i = options.id_at + 1; i + 1 < context.argument_count(); i += 2) {
    sum += store::hash_of(store::hash_of(producer, context.argument(i)), context.argument(i + 1));
  }
  return sum;
}

}  // namespace

bool reply_if_duplicate(Context& context, const store::Stream& stream, const EntryOptions& options) {
  // The source of REPLICAOF has already detected duplicates: it leaves the id as "*" in an XADD that added nothing.
  if (context.store.follows()) {
    if (!options.id_given) context.reply.null();
    return !options.id_given;
  }
  const store::IdempotencyTable& answers = context.store.idempotency_table();
  const std::uint64_t now_ms = wall_clock_ms(context);
  const auto id =
      answers.find(hash_of_message(context, stream, options), now_ms - std::min(now_ms, kProducerRetention_ms));
  store::IdempotencyTable::Answer answer;
  if (!id || answers.look_up(*id, now_ms, answer) != store::IdempotencyTable::Use::kAnswered) return false;
  answer.reply ? context.reply.bulk(*answer.reply) : context.reply.error(store::IdempotencyTable::kReplyNotKept);
  return true;
}

void remember_added(Context& context, store::Stream& stream, const EntryOptions& options, store::StreamId id) {
  if (stream.identity() == 0) stream.set_identity(context.random.next() | 1);
  context.store.idempotency_table().add({wall_clock_ms(context), hash_of_message(context, stream, options)},
                                        context.index, false, id_text(id));
}

}  // namespace redraft::commands
