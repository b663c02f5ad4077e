#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "server/commands/arguments.h"
#include "server/commands/containers.h"
#include "server/commands/field_expiry.h"
#include "server/commands/table/hashes.h"
#include "server/commands/transient_memory.h"

// HGETDEL, HGETEX and HSETEX, which access the values of hash fields and their TTLs in one command.

namespace redraft::commands {
namespace {

// Parses EX, PX, EXAT or PXAT at argument `i`.
std::optional<TimeKind> time_option(const Context& context, std::size_t i) {
  if (option_is(context, i, "ex")) return TimeKind{TimeUnit::kSeconds, TimeBase::kNow};
  if (option_is(context, i, "px")) return TimeKind{TimeUnit::kMilliseconds, TimeBase::kNow};
  if (option_is(context, i, "exat")) return TimeKind{TimeUnit::kSeconds, TimeBase::kEpoch};
  if (option_is(context, i, "pxat")) return TimeKind{TimeUnit::kMilliseconds, TimeBase::kEpoch};
  return std::nullopt;
}

// Replies with the field's value or null. Returns false if the field does not exist.
bool answer_field(Context& context, const store::Hash* hash, std::string_view field) {
  store::NumberText scratch;
  const std::optional<std::string_view> value = hash == nullptr ? std::nullopt : hash->get(field, scratch);
  value ? context.reply.bulk(*value) : context.reply.null();
  return value.has_value();
}

struct SetFieldsOptions {
  bool only_if_absent = false;   // FNX: none of the fields exists
  bool only_if_present = false;  // FXX: all of the fields exist
  bool keep_deadlines = false;
  std::optional<std::int64_t> deadline_ms;
  std::span<const std::string_view> pairs;
};

// Parses FIELDS, the count and that many field-value pairs, and leaves `i` at the last value. Only the source of
// REPLICAOF may send options after the pairs, as Redis 8 does.
bool parse_pairs(Context& context, std::size_t& i, SetFieldsOptions& options) {
  if (i + 3 >= context.argument_count()) {
    answer_wrong_arity(context);
    return false;
  }
  const std::optional<std::int64_t> count =
      integer_in_range(context, i + 1, 1, INT32_MAX, "ERR invalid number of fields");
  if (!count) return false;
  const std::size_t words = 2 * static_cast<std::size_t>(*count);
  const std::size_t left = context.argument_count() - i - 2;
  if (words > left || (words < left && !context.from_source)) {
    answer_wrong_arity(context);
    return false;
  }
  options.pairs = context.arguments.subspan(i + 2, words);
  i += 1 + words;
  return true;
}

// Parses the option at `i` and leaves `i` at the option's last argument. Returns false after replying with an error.
bool parse_option(Context& context, std::size_t& i, SetFieldsOptions& options) {
  const std::optional<TimeKind> time = time_option(context, i);
  const auto refuse = [&](std::string_view error) {
    context.reply.error(error);
    return false;
  };
  if (time || option_is(context, i, "keepttl")) {
    if (options.deadline_ms || options.keep_deadlines) {
      return refuse("ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified");
    }
    options.keep_deadlines = !time;
    if (!time) return true;
    if (++i == context.argument_count()) return refuse("ERR missing expire time");
    options.deadline_ms = field_expiry_argument(context, i, *time);
    return options.deadline_ms.has_value();
  }
  const bool absent = option_is(context, i, "fnx");
  if (!absent && !option_is(context, i, "fxx")) {
    return refuse("ERR unknown argument: " + std::string(context.argument(i)));
  }
  if (options.only_if_absent || options.only_if_present) {
    return refuse("ERR Only one of FXX or FNX arguments can be specified");
  }
  (absent ? options.only_if_absent : options.only_if_present) = true;
  return true;
}

std::optional<SetFieldsOptions> parse_set_fields(Context& context) {
  SetFieldsOptions options;
  for (std::size_t i = 2; i < context.argument_count(); ++i) {
    const bool has_pairs = options.pairs.empty() && option_is(context, i, "fields");
    if (!(has_pairs ? parse_pairs(context, i, options) : parse_option(context, i, options))) return std::nullopt;
  }
  if (!options.pairs.empty()) return options;
  answer_wrong_arity(context);
  return std::nullopt;
}

bool conditions_met(Context& context, const store::Hash* hash, const SetFieldsOptions& options) {
  if (!options.only_if_absent && !options.only_if_present) return true;
  Breaths breaths(context);
  for (std::size_t i = 0; i < options.pairs.size(); i += 2) {
    breaths.step();
    if ((hash != nullptr && hash->contains(options.pairs[i])) != options.only_if_present) return false;
  }
  return true;
}

}  // namespace

void hgetdel(Context& context) {
  const std::string_view key = context.argument(1);
  store::Hash* hash = nullptr;
  if (!find_for_write(context, key, hash)) return;
  const auto fields = fields_argument(context, 2);
  if (!fields) return;
  context.reply.array(fields->size());
  FieldChanges changes;
  Breaths breaths(context);
  for (const std::string_view field : *fields) {
    const std::size_t begin = context.reply.out().size();
    if (answer_field(context, hash, field)) changes.deleted |= hash->remove(field);
    breaths.step(context.reply.out().size() - begin);
  }
  if (hash != nullptr) fields_changed(context, key, *hash, changes);
}

void hgetex(Context& context) {
  const std::string_view key = context.argument(1);
  store::Hash* hash = nullptr;
  if (!find_for_write(context, key, hash)) return;
  const std::optional<TimeKind> time = time_option(context, 2);
  const bool persist = option_is(context, 2, "persist");
  std::optional<std::int64_t> deadline;
  if (time) {
    deadline = field_expiry_argument(context, 3, *time);
    if (!deadline) return;
  }
  const auto fields = fields_argument(context, time ? 4 : persist ? 3 : 2);
  if (!fields) return;
  ReplyBound bound(context);
  context.reply.array(fields->size());
  FieldChanges changes;
  Breaths breaths(context);
  for (const std::string_view field : *fields) {
    bound.check();
    const std::size_t begin = context.reply.out().size();
    const bool exists = answer_field(context, hash, field);
    breaths.step(context.reply.out().size() - begin);
    if (exists && deadline) set_field_expiry(context, *hash, field, *deadline, changes);
    if (!exists || !persist || *hash->deadline_ms(field) == 0) continue;
    hash->set_deadline(field, 0);
    changes.ttl_removed = true;
  }
  bound.replace_if_dropped();
  if (hash != nullptr) fields_changed(context, key, *hash, changes);
}

void hsetex(Context& context) {
  const std::string_view key = context.argument(1);
  const std::optional<SetFieldsOptions> options = parse_set_fields(context);
  if (!options) return;
  store::Hash* hash = nullptr;
  if (!find_for_write(context, key, hash)) return;
  if (!conditions_met(context, hash, *options)) return context.reply.integer(0);
  if (hash == nullptr) hash = &create_hash(context, key);
  hash->expect(options->pairs.size() / 2);
  const bool past = options->deadline_ms && is_past(context, *options->deadline_ms);
  Breaths breaths(context);
  for (std::size_t i = 0; i < options->pairs.size(); i += 2) {
    const std::string_view field = options->pairs[i];
    const std::string_view value = options->pairs[i + 1];
    breaths.step(value.size());
    if (past) {
      hash->remove(field);
    } else if (options->deadline_ms) {
      hash->set_until(field, value, static_cast<std::uint64_t>(*options->deadline_ms));
    } else {
      options->keep_deadlines ? hash->set_value(field, value) : hash->set(field, value);
    }
  }
  context.notify(Event::kHash, "hset", key);
  changed(context, key);
  context.reply.integer(1);
  fields_changed(context, key, *hash, {.ttl_set = options->deadline_ms && !past, .deleted = past});
}

}  // namespace redraft::commands
