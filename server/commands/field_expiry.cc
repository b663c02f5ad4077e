#include "server/commands/field_expiry.h"

#include <algorithm>
#include <string>

#include "server/commands/arguments.h"
#include "server/commands/containers.h"
#include "server/commands/expiry_conditions.h"
#include "server/commands/keyspace.h"
#include "server/commands/table/hashes.h"

// The commands that set, read and remove TTLs of hash fields (redis.io/commands/?group=hash).

namespace redraft::commands {

std::optional<std::int64_t> field_expiry_argument(Context& context, std::size_t i, TimeKind kind) {
  // Redis limits a field's expiry time to 46 bits, and Valkey allows 48. Commands from the source of REPLICAOF may use
  // all 48 bits, as its RDB file may.
  const std::int64_t latest = (std::int64_t{1} << (context.from_source ? 48 : 46)) - 1;
  const std::optional<std::int64_t> argument = integer_argument(context, i);
  if (!argument) return std::nullopt;
  if (*argument < 0) {
    context.reply.error("ERR invalid expire time, must be >= 0");
    return std::nullopt;
  }
  const std::int64_t unit = kind.unit == TimeUnit::kSeconds ? 1000 : 1;
  const std::int64_t begin = kind.base == TimeBase::kNow ? static_cast<std::int64_t>(context.clock_ms) : 0;
  if (*argument > (latest - begin) / unit) {
    context.reply.error("ERR invalid expire time in '" + std::string(context.command->name) + "' command");
    return std::nullopt;
  }
  const std::int64_t when = *argument * unit;
  return storable_deadline(context, kind.base == TimeBase::kNow ? begin + when : context.store.from_wall_ms(when));
}

std::optional<std::span<const std::string_view>> fields_argument(Context& context, std::size_t i,
                                                                 std::string_view bad_number) {
  if (i >= context.argument_count() || !option_is(context, i, "fields")) {
    context.reply.error("ERR Mandatory argument FIELDS is missing or not at the right position");
    return std::nullopt;
  }
  if (i + 1 >= context.argument_count()) {
    context.reply.error(bad_number);
    return std::nullopt;
  }
  const std::optional<std::int64_t> count = integer_in_range(context, i + 1, 1, kInt64Max, bad_number);
  if (!count) return std::nullopt;
  const auto fields = context.arguments.subspan(i + 2);
  if (fields.size() == static_cast<std::uint64_t>(*count)) return fields;
  context.reply.error("ERR The `numfields` parameter must match the number of arguments");
  return std::nullopt;
}

void answer_unknown_argument(Context& context, std::size_t i) {
  std::string_view argument = context.argument(i);
  // Redis prints a C string.
  if (context.has(Feature::kRedis8FieldExpiry)) argument = argument.substr(0, argument.find('\0'));
  context.reply.error("ERR unknown argument: " + std::string(argument));
}

std::optional<std::span<const std::string_view>> counted_fields(Context& context, std::size_t& i,
                                                                std::size_t words_each, std::string_view bad_number) {
  if (i + 1 >= context.argument_count()) return answer_wrong_arity(context), std::nullopt;
  const std::optional<std::int64_t> count = integer_in_range(context, i + 1, 1, INT32_MAX, bad_number);
  if (!count) return std::nullopt;
  const std::size_t first = i + 2;
  const std::size_t words = words_each * static_cast<std::size_t>(*count);
  if (words > context.argument_count() - first) {
    context.reply.error("ERR wrong number of arguments");
    return std::nullopt;
  }
  i = first + words - 1;
  return context.arguments.subspan(first, words);
}

void set_field_expiry(Context& context, store::Hash& hash, std::string_view field, std::int64_t deadline_ms,
                      FieldChanges& changes) {
  context.note_field(changes.fields, field);
  if (is_past(context, deadline_ms)) {
    hash.remove(field);
    changes.deleted = true;
  } else {
    hash.set_deadline(field, static_cast<std::uint64_t>(std::max<std::int64_t>(deadline_ms, 1)));
    changes.ttl_set = true;
  }
}

void fields_changed(Context& context, std::string_view key, const store::Hash& hash, const FieldChanges& changes) {
  if (!changes.any()) return;
  if (hash.size() > 0 && hash.expires()) context.store.fields_expire(context.db, key);
  changed(context, key);
  if (changes.deleted) {
    context.notify(Event::kHash, "hdel", key, changes.fields);
  } else {
    context.notify(Event::kHash, changes.ttl_set ? "hexpire" : "hpersist", key, changes.fields);
  }
  remove_if_empty(context, key, hash);
}

namespace {

enum Answer : std::int8_t { kNoField = -2, kNoTtl = -1, kNotMet = 0, kDone = 1, kFieldDeleted = 2 };

// Adds the argument at `i` to `conditions` if it is NX, XX, GT or LT.
bool add_condition(const Context& context, std::size_t i, ExpiryConditions& conditions) {
  if (option_is(context, i, "nx")) return conditions.only_without = true;
  if (option_is(context, i, "xx")) return conditions.only_with = true;
  if (option_is(context, i, "gt")) return conditions.only_later = true;
  if (option_is(context, i, "lt")) return conditions.only_earlier = true;
  return false;
}

// Redis accepts only one condition. Valkey also accepts XX together with GT or LT, as EXPIRE does.
bool conditions_conflict(const ExpiryConditions& conditions) {
  if (conditions.only_without) return conditions.only_with || conditions.only_later || conditions.only_earlier;
  return conditions.only_later && conditions.only_earlier;
}

// Parses the NX, XX, GT and LT conditions and returns the fields. Without kRedis8FieldExpiry, there is at most one
// condition, and it comes before FIELDS.
std::optional<std::span<const std::string_view>> conditions_and_fields(Context& context, ExpiryConditions& conditions) {
  constexpr std::string_view kBadNumber = "ERR Parameter `numFields` should be greater than 0";
  if (!context.has(Feature::kRedis8FieldExpiry)) {
    return fields_argument(context, add_condition(context, 3, conditions) ? 4 : 3, kBadNumber);
  }
  const auto refuse = [&](std::string_view error) {
    context.reply.error(error);
    return std::nullopt;
  };
  std::optional<std::span<const std::string_view>> fields;
  for (std::size_t i = 3; i < context.argument_count(); ++i) {
    if (add_condition(context, i, conditions)) continue;
    if (!option_is(context, i, "fields")) return answer_unknown_argument(context, i), std::nullopt;
    if (fields) return refuse(kRepeatedFields);
    if (i + 2 >= context.argument_count()) {
      return refuse("ERR FIELDS requires at least numfields and one field argument");
    }
    fields = counted_fields(context, i, 1, kBadNumber);
    if (!fields) return std::nullopt;
  }
  if (!fields) return refuse(kMissingFields);
  if (conditions_conflict(conditions)) return refuse("ERR Multiple condition flags specified");
  return fields;
}

// A journal keeps a copy of each field whose expiry time changes.
void need_journaled_values(Context& context, const store::Hash* hash, std::span<const std::string_view> fields) {
  if (hash == nullptr || context.store.journal() == nullptr) return;
  store::NumberText scratch;
  Breaths breaths(context);
  for (const std::string_view field : fields) {
    breaths.step();
    context.need(hash->get(field, scratch).value_or("").size());
  }
}

Answer expire_field(Context& context, store::Hash& hash, std::string_view field, std::int64_t when,
                    const ExpiryConditions& conditions, FieldChanges& changes) {
  const std::optional<std::uint64_t> present = hash.deadline_ms(field);
  if (!present) return kNoField;
  if (!conditions.allow(*present == 0 ? std::nullopt : present, when)) return kNotMet;
  set_field_expiry(context, hash, field, when, changes);
  return is_past(context, when) ? kFieldDeleted : kDone;
}

void expire_fields(Context& context, TimeKind kind) {
  const std::string_view key = context.argument(1);
  store::Hash* hash = nullptr;
  if (!find_for_write(context, key, hash)) return;
  const std::optional<std::int64_t> when = field_expiry_argument(context, 2, kind);
  if (!when) return;
  ExpiryConditions conditions;
  const auto fields = conditions_and_fields(context, conditions);
  if (!fields) return;
  need_journaled_values(context, hash, *fields);
  context.reply.array(fields->size());
  FieldChanges changes;
  Breaths breaths(context);
  for (const std::string_view field : *fields) {
    breaths.step();
    context.reply.integer(hash == nullptr ? kNoField : expire_field(context, *hash, field, *when, conditions, changes));
  }
  if (hash != nullptr) fields_changed(context, key, *hash, changes);
}

// Replies with the TTL or expiry time of each field. Seconds are rounded up.
void reply_with_field_ttls(Context& context, TimeKind kind) {
  const store::Hash* hash = nullptr;
  if (!find_for_read(context, context.argument(1), hash)) return;
  const auto fields = fields_argument(context, 2);
  if (!fields) return;
  context.reply.array(fields->size());
  Breaths breaths(context);
  for (const std::string_view field : *fields) {
    breaths.step();
    const std::optional<std::uint64_t> deadline = hash == nullptr ? std::nullopt : hash->deadline_ms(field);
    if (deadline.value_or(0) == 0) {
      context.reply.integer(deadline ? kNoTtl : kNoField);
      continue;
    }
    const std::int64_t milliseconds = kind.base == TimeBase::kNow
                                          ? static_cast<std::int64_t>(remaining_ms(context, *deadline))
                                          : context.store.to_wall_ms(*deadline);
    context.reply.integer(kind.unit == TimeUnit::kSeconds ? (milliseconds + 999) / 1000 : milliseconds);
  }
}

}  // namespace

void hexpire(Context& context) {
  expire_fields(context, {TimeUnit::kSeconds, TimeBase::kNow});
}

void hpexpire(Context& context) {
  expire_fields(context, {TimeUnit::kMilliseconds, TimeBase::kNow});
}

void hexpireat(Context& context) {
  expire_fields(context, {TimeUnit::kSeconds, TimeBase::kEpoch});
}

void hpexpireat(Context& context) {
  expire_fields(context, {TimeUnit::kMilliseconds, TimeBase::kEpoch});
}

void httl(Context& context) {
  reply_with_field_ttls(context, {TimeUnit::kSeconds, TimeBase::kNow});
}

void hpttl(Context& context) {
  reply_with_field_ttls(context, {TimeUnit::kMilliseconds, TimeBase::kNow});
}

void hexpiretime(Context& context) {
  reply_with_field_ttls(context, {TimeUnit::kSeconds, TimeBase::kEpoch});
}

void hpexpiretime(Context& context) {
  reply_with_field_ttls(context, {TimeUnit::kMilliseconds, TimeBase::kEpoch});
}

void hpersist(Context& context) {
  const std::string_view key = context.argument(1);
  store::Hash* hash = nullptr;
  if (!find_for_write(context, key, hash)) return;
  const auto fields = fields_argument(context, 2);
  if (!fields) return;
  need_journaled_values(context, hash, *fields);
  context.reply.array(fields->size());
  FieldChanges changes;
  Breaths breaths(context);
  for (const std::string_view field : *fields) {
    breaths.step();
    const std::optional<std::uint64_t> deadline = hash == nullptr ? std::nullopt : hash->deadline_ms(field);
    if (deadline.value_or(0) == 0) {
      context.reply.integer(deadline ? kNoTtl : kNoField);
      continue;
    }
    hash->set_deadline(field, 0);
    changes.ttl_removed = true;
    context.note_field(changes.fields, field);
    context.reply.integer(kDone);
  }
  if (hash != nullptr) fields_changed(context, key, *hash, changes);
}

}  // namespace redraft::commands
