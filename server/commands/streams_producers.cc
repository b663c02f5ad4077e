#include "server/commands/streams_producers.h"

#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <optional>

#include "base/little_endian.h"
#include "server/commands/arguments.h"
#include "server/commands/effects.h"
#include "server/commands/keyspace.h"
#include "server/commands/table/streams.h"
#include "server/store/store.h"

namespace redraft::commands {
namespace {

using ProducerLimits = store::StreamProducers::Limits;

// ---- Without kStreamProducers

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

bool reply_from_idempotency_table(Context& context, const store::Stream& stream, const EntryOptions& options) {
  const store::IdempotencyTable& answers = context.store.idempotency_table();
  const std::uint64_t now_ms = wall_clock_ms(context);
  const auto id =
      answers.find(hash_of_message(context, stream, options), now_ms - std::min(now_ms, kProducerRetention_ms));
  store::IdempotencyTable::Answer answer;
  if (!id || answers.look_up(*id, now_ms, answer) != store::IdempotencyTable::Use::kAnswered) return false;
  answer.reply ? context.reply.bulk(*answer.reply) : context.reply.error(store::IdempotencyTable::kReplyNotKept);
  return true;
}

void add_to_idempotency_table(Context& context, store::Stream& stream, const EntryOptions& options,
                              store::StreamId id) {
  if (stream.identity() == 0) stream.set_identity(context.random.next() | 1);
  context.store.idempotency_table().add({wall_clock_ms(context), hash_of_message(context, stream, options)},
                                        context.index, false, id_text(id));
}

// ---- With kStreamProducers

// Returns IDMPAUTO's name for the fields and values, which does not depend on their order. The name is stored in RDB
// payloads, so it must be the one that Redis 8.8 computes.
std::string name_of_content(Context& context, store::Stream::Fields fields) {
  XXH128_hash_t sum{};
  XXH128_hash_t parity{};
  std::string pair;
  Breaths breaths(context);
  for (std::size_t i = 0; i + 1 < fields.size(); i += 2) {
    pair = fields[i];
    append_little(pair, std::uint64_t{fields[i].size()});
    pair += fields[i + 1];
    const XXH128_hash_t hash = XXH3_128bits(pair.data(), pair.size());
    sum = {sum.low64 + hash.low64, sum.high64 + hash.high64};
    parity = {parity.low64 ^ hash.low64, parity.high64 ^ hash.high64};
    breaths.step(pair.size());
  }
  std::string name;
  append_little(name, std::uint64_t{sum.low64 ^ std::rotl(parity.high64, 1)});
  append_little(name, std::uint64_t{sum.high64 ^ std::rotl(parity.low64, 1)});
  return name;
}

// Redis looks for expired messages once a second, so even a message with an old id is remembered for a moment.
void remember_message(Context& context, store::StreamProducers& producers, std::string_view producer,
                      std::string_view name, store::StreamId id) {
  constexpr std::uint64_t kShortestLife_ms = 1000;
  store::Steps steps(context.breather);
  producers.add(producer, name, id,
                std::max(message_expiry_ms(context.store, producers, id), context.clock_ms + kShortestLife_ms), steps);
  ++producers.totals.added;
}

// Reads the value of XCFGSET's option at `i`.
bool read_producer_limit(Context& context, std::size_t i, const std::string& option, std::uint64_t most,
                         std::string_view unit, std::optional<std::uint64_t>& limit) {
  if (limit) return context.reply.error("ERR " + option + " specified multiple times"), false;
  const std::optional<std::int64_t> value = integer_argument(context, i + 1);
  if (!value) return false;
  if (*value < 1 || static_cast<std::uint64_t>(*value) > most) {
    context.reply.error("ERR " + option + " must be between 1 and " + std::to_string(most) + " " + std::string(unit));
    return false;
  }
  limit = static_cast<std::uint64_t>(*value);
  return true;
}

}  // namespace

ProducerLimits default_producer_limits(const store::Store& store) {
  const ProducerLimits usual;
  const ProducerLimits limits{store.setting_number("stream-idmp-duration", usual.duration_s),
                              store.setting_number("stream-idmp-maxsize", usual.messages)};
  return limits.valid() ? limits : usual;
}

std::uint64_t message_expiry_ms(const store::Store& store, const store::StreamProducers& producers,
                                store::StreamId id) {
  const auto wall_ms = static_cast<std::int64_t>(std::min<std::uint64_t>(id.ms, kInt64Max));
  return static_cast<std::uint64_t>(store.from_wall_ms(wall_ms)) + producers.limits.duration_s * 1000;
}

std::string message_name(Context& context, const EntryOptions& options) {
  if (!options.message.empty() || !context.has(Feature::kStreamProducers)) return std::string(options.message);
  return name_of_content(context, context.arguments.subspan(options.id_at + 1));
}

bool reply_if_duplicate(Context& context, store::Stream& stream, const EntryOptions& options, std::string_view name) {
  store::StreamProducers& producers = stream.producers();
  // The source of REPLICAOF has already detected duplicates: it leaves the id as "*" in an XADD that added nothing.
  if (context.store.follows()) {
    if (options.id_given) return false;
    context.reply.null();
  } else if (!context.has(Feature::kStreamProducers)) {
    return reply_from_idempotency_table(context, stream, options);
  } else if (const auto* const known = producers.find(options.producer, name, context.clock_ms)) {
    answer_id(context, known->id);
  } else if (stream.identity() == 0 || !reply_from_idempotency_table(context, stream, options)) {
    return false;  // the table has the messages from just before the feature level rose
  }
  if (context.has(Feature::kStreamProducers)) ++producers.totals.duplicates;
  return true;
}

void remember_added(Context& context, store::Stream& stream, const EntryOptions& options, std::string_view name,
                    store::StreamId id) {
  if (!context.has(Feature::kStreamProducers)) return add_to_idempotency_table(context, stream, options, id);
  remember_message(context, stream.producers(), options.producer, name, id);
}

void xcfgset(Context& context) {
  store::Stream* stream = nullptr;
  if (!find_stream_for_change(context, context.argument(1), stream)) return;
  if (stream == nullptr) return context.reply.error(kNoSuchKey);
  if (context.argument_count() == 2) return context.reply.error("ERR At least one parameter must be specified");
  std::optional<std::uint64_t> duration_s;
  std::optional<std::uint64_t> messages;
  for (std::size_t i = 2; i < context.argument_count(); i += 2) {
    const bool more = i + 1 < context.argument_count();
    if (more && option_is(context, i, "idmp-duration")) {
      if (!read_producer_limit(context, i, "IDMP-DURATION", ProducerLimits::kDurationMax_s, "seconds", duration_s))
        return;
    } else if (more && option_is(context, i, "idmp-maxsize")) {
      if (!read_producer_limit(context, i, "IDMP-MAXSIZE", ProducerLimits::kMessagesMax, "entries", messages)) return;
    } else {
      return answer_syntax_error(context);
    }
  }
  store::StreamProducers& producers = stream->producers();
  const ProducerLimits limits{duration_s.value_or(producers.limits.duration_s),
                              messages.value_or(producers.limits.messages)};
  if (limits != producers.limits) {
    store::Steps steps(context.breather);
    producers.clear(steps);
    producers.limits = limits;
    stream->set_identity(0);
    if (Effects* const effects = context.applying ? context.surroundings.effects() : nullptr) {
      effects->add_newer_effect(context.db,
                                {"XCFGSET", context.argument(1), "IDMP-DURATION", std::to_string(limits.duration_s),
                                 "IDMP-MAXSIZE", std::to_string(limits.messages)});
    }
  }
  context.reply.ok();
}

void xidmprecord(Context& context) {
  const std::string_view producer = context.argument(2);
  const std::string_view name = context.argument(3);
  const std::optional<store::StreamId> id = id_argument(context, 4);
  if (!id) return;
  if (producer.empty()) return context.reply.error("ERR producer ID must be non-empty");
  if (name.empty()) return context.reply.error("ERR idempotent ID must be non-empty");
  store::Stream* stream = nullptr;
  if (!find_stream_for_change(context, context.argument(1), stream)) return;
  if (stream == nullptr) return context.reply.error(kNoSuchKey);
  if (!stream->contains(*id)) return context.reply.error("ERR No such message in stream");
  const auto* const known = stream->producers().find(producer, name, context.clock_ms);
  if (known != nullptr && known->id != *id) {
    return context.reply.error("ERR IID already exists for this producer with a different stream ID");
  }
  if (known == nullptr) remember_message(context, stream->producers(), producer, name, *id);
  if (Effects* const effects = context.applying ? context.surroundings.effects() : nullptr) {
    effects->add_newer_effect(context.db, {"XIDMPRECORD", context.argument(1), producer, name, id_text(*id)});
  }
  context.reply.ok();
}

}  // namespace redraft::commands
