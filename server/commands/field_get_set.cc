#include <optional>
#include <span>
#include <string_view>

#include "server/commands/arguments.h"
#include "server/commands/containers.h"
#include "server/commands/field_expiry.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/table/hashes.h"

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

// The arguments of HGETEX and HSETEX.
struct FieldAccessOptions {
  bool only_new_key = false;       // NX
  bool only_existing_key = false;  // XX
  bool only_if_absent = false;     // FNX: none of the fields exists
  bool only_if_present = false;    // FXX: all of the fields exist
  bool keep_deadlines = false;     // KEEPTTL
  bool persist = false;
  std::optional<std::int64_t> deadline_ms;
  std::span<const std::string_view> fields;  // for HSETEX, each field is followed by its value
};

// Parses the arguments of HGETEX or HSETEX. The methods return false after replying with an error.
class FieldAccessParser {
 public:
  enum class Access : std::uint8_t { kGet, kSet };
  FieldAccessParser(Context& context, Access access) : context_(context), sets_(access == Access::kSet) {}

  [[nodiscard]] std::optional<FieldAccessOptions> parse() {
    const bool any_order = sets_ || context_.has(Feature::kRedis8FieldExpiry);
    if (!(any_order ? parse_in_any_order() : legacy_parse_hgetex())) return std::nullopt;
    return options_;
  }

 private:
  [[nodiscard]] bool is(std::string_view option) const { return option_is(context_, at_, option); }
  bool fail(std::string_view error) {
    context_.reply.error(error);
    return false;
  }

  bool parse_in_any_order() {
    for (; at_ < context_.argument_count(); ++at_) {
      if (!parse_option()) return false;
    }
    if (!options_.fields.empty()) return true;
    if (context_.has(Feature::kRedis8FieldExpiry)) return fail(kMissingFields);
    answer_wrong_arity(context_);
    return false;
  }

  // Parses the option at `at_` and leaves `at_` at the option's last argument.
  bool parse_option() {
    if (is("fields")) return context_.has(Feature::kRedis8FieldExpiry) ? parse_fields() : legacy_parse_pairs();
    const std::optional<TimeKind> time = time_option(context_, at_);
    if (time || is(sets_ ? "keepttl" : "persist")) return parse_expiry(time);
    if (sets_ && (is("fnx") || is("fxx"))) {
      if (options_.only_if_absent || options_.only_if_present) {
        return fail("ERR Only one of FXX or FNX arguments can be specified");
      }
      (is("fnx") ? options_.only_if_absent : options_.only_if_present) = true;
      return true;
    }
    if (sets_ && context_.has(Feature::kRedis8FieldExpiry) && (is("nx") || is("xx"))) {
      (is("nx") ? options_.only_new_key : options_.only_existing_key) = true;
      return !(options_.only_new_key && options_.only_existing_key) || fail(kSyntaxError);
    }
    answer_unknown_argument(context_, at_);
    return false;
  }

  bool parse_expiry(std::optional<TimeKind> time) {
    if (options_.deadline_ms || options_.keep_deadlines || options_.persist) {
      return fail(sets_ ? "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"
                        : "ERR Only one of EX, PX, EXAT, PXAT or PERSIST arguments can be specified");
    }
    if (!time) {
      (sets_ ? options_.keep_deadlines : options_.persist) = true;
      return true;
    }
    if (++at_ == context_.argument_count()) return fail("ERR missing expire time");
    options_.deadline_ms = field_expiry_argument(context_, at_, *time);
    return options_.deadline_ms.has_value();
  }

  bool parse_fields() {
    if (!options_.fields.empty()) return fail(kRepeatedFields);
    const auto fields = counted_fields(context_, at_, sets_ ? 2 : 1, kInvalidCount);
    if (fields) options_.fields = *fields;
    return fields.has_value();
  }

  // Without kRedis8FieldExpiry, the pairs of HSETEX must end the command.
  bool legacy_parse_pairs() {
    const std::size_t end = context_.argument_count();
    if (at_ + 3 >= end) return answer_wrong_arity(context_), false;
    const std::optional<std::int64_t> count = integer_in_range(context_, at_ + 1, 1, INT32_MAX, kInvalidCount);
    if (!count) return false;
    options_.fields = context_.arguments.subspan(at_ + 2);
    if (options_.fields.size() != 2 * static_cast<std::size_t>(*count)) return answer_wrong_arity(context_), false;
    at_ = end - 1;
    return true;
  }

  // Without kRedis8FieldExpiry, HGETEX has at most one option, which comes before FIELDS.
  bool legacy_parse_hgetex() {
    const std::optional<TimeKind> time = time_option(context_, at_);
    if (time || is("persist")) {
      if (!parse_expiry(time)) return false;
      ++at_;
    }
    const auto fields = fields_argument(context_, at_);
    if (fields) options_.fields = *fields;
    return fields.has_value();
  }

  static constexpr std::string_view kInvalidCount = "ERR invalid number of fields";

  Context& context_;
  bool sets_;
  std::size_t at_ = 2;
  FieldAccessOptions options_;
};

bool conditions_met(Context& context, const store::Hash* hash, const FieldAccessOptions& options) {
  if (hash == nullptr ? options.only_existing_key : options.only_new_key) return false;
  if (!options.only_if_absent && !options.only_if_present) return true;
  Breaths breaths(context);
  for (std::size_t i = 0; i < options.fields.size(); i += 2) {
    breaths.step();
    if ((hash != nullptr && hash->contains(options.fields[i])) != options.only_if_present) return false;
  }
  return true;
}

// Frees the named fields that have expired, so that "hexpired" comes before the command's own event. A hash that a
// lookup has returned has another field, and so stays.
void expire_accessed_fields(Context& context, std::span<const std::string_view> fields) {
  context.store.expire_named_fields(context.db, context.argument(1), fields, 1,
                                    store::LastFieldEvents::kHexpiredAndDel);
}

// As above, for the fields that FNX or FXX tests. This may delete the hash.
void expire_tested_fields(Context& context, const FieldAccessOptions& options) {
  if (!options.only_if_absent && !options.only_if_present) return;
  const bool creates = options.only_if_absent && !options.only_existing_key;
  context.store.expire_named_fields(
      context.db, context.argument(1), options.fields, 2,
      creates ? store::LastFieldEvents::kHexpiredOnly : store::LastFieldEvents::kHexpiredAndDel);
}

void need_fields(Context& context, const store::Hash* hash, std::span<const std::string_view> fields) {
  if (hash == nullptr || content_bytes_max(*hash) < context.memory_left / (fields.size() + 1)) return;
  store::NumberText scratch;
  Breaths breaths(context);
  for (const std::string_view field : fields) {
    breaths.step();
    context.need_reply(hash->get(field, scratch).value_or("").size());
  }
}

}  // namespace

void hgetdel(Context& context) {
  const std::string_view key = context.argument(1);
  store::Hash* hash = nullptr;
  if (!find_for_write(context, key, hash)) return;
  const auto fields = fields_argument(context, 2);
  if (!fields) return;
  need_fields(context, hash, *fields);
  expire_accessed_fields(context, *fields);
  context.reply.array(fields->size());
  FieldChanges changes;
  Breaths breaths(context);
  for (const std::string_view field : *fields) {
    const std::size_t begin = context.reply.size();
    if (answer_field(context, hash, field)) {
      changes.deleted |= hash->remove(field);
      context.note_field(changes.fields, field);
    }
    breaths.step(context.reply.size() - begin);
  }
  if (hash != nullptr) fields_changed(context, key, *hash, changes);
}

void hgetex(Context& context) {
  const std::string_view key = context.argument(1);
  store::Hash* hash = nullptr;
  if (!find_for_write(context, key, hash)) return;
  const auto options = FieldAccessParser(context, FieldAccessParser::Access::kGet).parse();
  if (!options) return;
  need_fields(context, hash, options->fields);
  expire_accessed_fields(context, options->fields);
  ReplyBound bound(context, /*is_announced=*/true);
  context.reply.array(options->fields.size());
  FieldChanges changes;
  Breaths breaths(context);
  for (const std::string_view field : options->fields) {
    bound.check();
    const std::size_t begin = context.reply.size();
    const bool exists = answer_field(context, hash, field);
    breaths.step(context.reply.size() - begin);
    if (exists && options->deadline_ms) set_field_expiry(context, *hash, field, *options->deadline_ms, changes);
    if (!exists || !options->persist || *hash->deadline_ms(field) == 0) continue;
    hash->set_deadline(field, 0);
    changes.ttl_removed = true;
    context.note_field(changes.fields, field);
  }
  bound.replace_if_dropped();
  if (hash != nullptr) fields_changed(context, key, *hash, changes);
}

void hsetex(Context& context) {
  const std::string_view key = context.argument(1);
  const auto options = FieldAccessParser(context, FieldAccessParser::Access::kSet).parse();
  if (!options) return;
  expire_tested_fields(context, *options);
  store::Hash* hash = nullptr;
  if (!find_for_write(context, key, hash)) return;
  if (!conditions_met(context, hash, *options)) return context.reply.integer(0);
  if (hash == nullptr) hash = &create_hash(context, key);
  hash->expect(options->fields.size() / 2);
  const bool past = options->deadline_ms && is_past(context, *options->deadline_ms);
  Breaths breaths(context);
  for (std::size_t i = 0; i < options->fields.size(); i += 2) {
    const std::string_view field = options->fields[i];
    const std::string_view value = options->fields[i + 1];
    breaths.step(value.size());
    if (past) {
      hash->remove(field);
    } else if (options->deadline_ms) {
      hash->set_until(field, value, static_cast<std::uint64_t>(*options->deadline_ms));
    } else {
      options->keep_deadlines ? hash->set_value(field, value) : hash->set(field, value);
    }
  }
  const EventFields fields = context.fields_of_pairs(options->fields);
  context.notify(Event::kHash, "hset", key, fields);
  changed(context, key);
  context.reply.integer(1);
  fields_changed(context, key, *hash, {.ttl_set = options->deadline_ms && !past, .deleted = past, .fields = fields});
}

}  // namespace redraft::commands
