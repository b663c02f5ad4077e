#include <cmath>
#include <optional>
#include <string>
#include <utility>

#include "resp/extended.h"
#include "resp/number.h"
#include "server/commands/arguments.h"
#include "server/commands/effects.h"
#include "server/commands/keyspace.h"
#include "server/commands/set_options.h"
#include "server/commands/string_text.h"
#include "server/commands/table/strings.h"

// INCREX increments a number within bounds and can set a TTL (redis.io/commands/increx).

namespace redraft::commands {

namespace {

// `increment`, `lower` and `upper` are argument positions; 0 means that the option was not given.
struct IncreaseOptions {
  SetOptions expiration;
  std::size_t increment = 0;
  std::size_t lower = 0;
  std::size_t upper = 0;
  bool by_float = false;
  bool saturate = false;
  bool only_without_deadline = false;  // ENX
};

// Checks the increment as soon as it is parsed, because Redis reports it before any later syntax error.
bool check_increment(Context& context, const IncreaseOptions& options) {
  const std::string_view text = context.argument(options.increment);
  std::string_view error;
  if (!options.by_float) {
    if (!resp::parse_int64(text)) error = "ERR Increment is not an integer or out of range";
  } else if (const std::optional<long double> number = resp::parse_long_double(text); !number) {
    error = "ERR Increment is not a valid float";
  } else if (std::isinf(*number)) {
    error = "ERR BYFLOAT increment cannot be Infinity";
  }
  if (!error.empty()) context.reply.error(error);
  return error.empty();
}

bool take_number(const Context& context, std::size_t& i, IncreaseOptions& options) {
  if (i + 1 >= context.argument_count()) return false;
  const bool by_float = option_is(context, i, "byfloat");
  if (by_float || option_is(context, i, "byint")) {
    if (options.increment != 0) return false;
    options.by_float = by_float;
    options.increment = ++i;
    return true;
  }
  std::size_t* const bound = option_is(context, i, "lbound")   ? &options.lower
                             : option_is(context, i, "ubound") ? &options.upper
                                                               : nullptr;
  if (bound == nullptr || *bound != 0) return false;
  *bound = ++i;
  return true;
}

// Parses the option at `i`.
bool take_increase_option(const Context& context, std::size_t& i, IncreaseOptions& options) {
  const bool may_repeat = !context.has(Feature::kRedis8Increx);
  if (option_is(context, i, "saturate")) return !std::exchange(options.saturate, true) || may_repeat;
  if (option_is(context, i, "enx")) return !std::exchange(options.only_without_deadline, true) || may_repeat;
  if (take_number(context, i, options)) return true;
  const bool has_expiration = options.expiration.persist || options.expiration.deadline != SetOptions::Deadline::kNone;
  return (!has_expiration || may_repeat) && take_expiration(context, i, options.expiration);
}

bool check_enx(Context& context, const IncreaseOptions& options) {
  if (!options.only_without_deadline || options.expiration.deadline != SetOptions::Deadline::kNone) return true;
  context.reply.error("ERR ENX flag requires an expiration");
  return false;
}

std::optional<IncreaseOptions> parse_options(Context& context) {
  IncreaseOptions options;
  for (std::size_t i = 2; i < context.argument_count(); ++i) {
    if (!take_increase_option(context, i, options) || (options.only_without_deadline && options.expiration.persist)) {
      return answer_syntax_error(context), std::nullopt;
    }
    if (options.increment == i && context.has(Feature::kRedis8Increx) && !check_increment(context, options)) {
      return std::nullopt;
    }
  }
  if (!context.has(Feature::kRedis8Increx) && !check_enx(context, options)) return std::nullopt;
  return options;
}

struct Integers {
  using Number = std::int64_t;
  static constexpr Number kLeast = kInt64Min;
  static constexpr Number kMost = kInt64Max;
  static constexpr std::string_view kNoNumber = kNotAnInteger;
  static constexpr std::string_view kBadBound = " is not an integer or out of range";
  static constexpr std::string_view kTooFar = "ERR applied increment would overflow";
  static constexpr std::string_view kLegacyTooFar = "ERR increment or decrement would overflow";
  static constexpr std::string_view kEvent = "incrby";

  static std::optional<Number> parse(std::string_view text) { return resp::parse_int64(text); }
  static std::optional<Number> stored(StringText& text) { return text.integer(); }
  static bool is_infinite(Number) { return false; }
  // The arithmetic functions return false on overflow.
  static bool add(Number a, Number b, Number& sum) { return !__builtin_add_overflow(a, b, &sum); }
  static bool subtract(Number a, Number b, Number& rest) { return !__builtin_sub_overflow(a, b, &rest); }
  static std::string to_text(Number number) { return std::to_string(number); }
  static void answer(resp::Writer& reply, Number number) { reply.integer(number); }
};

// Floating-point arithmetic, as in INCRBYFLOAT.
struct Floats {
  using Number = long double;
  static constexpr Number kLeast = -resp::kLargestExtended;
  static constexpr Number kMost = resp::kLargestExtended;
  static constexpr std::string_view kNoNumber = kNotAFloat;
  static constexpr std::string_view kBadBound = " is not a valid float";
  static constexpr std::string_view kTooFar = "ERR applied increment would be Infinity";
  static constexpr std::string_view kLegacyTooFar = "ERR increment would produce NaN or Infinity";
  static constexpr std::string_view kEvent = "incrbyfloat";

  static std::optional<Number> parse(std::string_view text) { return resp::parse_long_double(text); }
  static std::optional<Number> stored(StringText& text) { return text.present() ? parse(text.number_view()) : 0.0L; }
  static bool is_infinite(Number number) { return std::isinf(number); }
  static bool add(Number a, Number b, Number& sum) { return std::isfinite(sum = resp::add_extended(a, b)); }
  static bool subtract(Number a, Number b, Number& rest) { return std::isfinite(rest = resp::add_extended(a, -b)); }
  static std::string to_text(Number number) { return resp::format_human_long_double(number); }
  static void answer(resp::Writer& reply, Number number) { reply.human_long_double(number); }
};

// Stores the key's new value, and sets, keeps or removes its expiry time according to the options.
void store(Context& context, const IncreaseOptions& options, std::optional<std::uint64_t> deadline_ms,
           std::string_view text, std::string_view event) {
  const std::string_view key = context.argument(1);
  const store::Key* const present = context.store.find(context.db, key);
  const std::uint64_t before_ms = present == nullptr ? 0 : present->deadline_ms();
  if (options.only_without_deadline && before_ms != 0) deadline_ms.reset();
  const bool due = deadline_ms && is_past(context, static_cast<std::int64_t>(*deadline_ms));
  if (due && context.has(Feature::kPastExpiryDeletes)) {
    delete_key(context, key);
    context.surroundings.count_expired_key();
    return;
  }
  due ? static_cast<void>(remove_key(context, key))
      : context.store.set_string(context.db, key, text,
                                 options.expiration.persist ? 0 : deadline_ms.value_or(before_ms));
  changed(context, key);
  Effects* const effects = context.surroundings.effects();
  if (effects != nullptr && !deadline_ms && !options.expiration.persist) {
    effects->add_effect(context.db, {"SET", key, text, "KEEPTTL"});
  }
  if (present == nullptr) context.notify(Event::kNew, "new", key);
  context.notify(Event::kString, event, key);
  if (deadline_ms) context.notify(Event::kGeneric, "expire", key);
  if (options.expiration.persist && before_ms != 0) context.notify(Event::kGeneric, "persist", key);
  if (due) context.notify(Event::kExpired, "expired", key);
}

template <class Kind>
void increase(Context& context, const IncreaseOptions& options) {
  using Number = typename Kind::Number;
  const bool is_old = !context.has(Feature::kRedis8Increx);
  const auto number_at = [&](std::size_t i, Number otherwise) {
    const std::optional<Number> number = i == 0 ? std::optional(otherwise) : Kind::parse(context.argument(i));
    return is_old && number && Kind::is_infinite(*number) ? std::nullopt : number;
  };
  const std::optional<Number> by = number_at(options.increment, 1);
  const std::optional<Number> lower = number_at(options.lower, Kind::kLeast);
  const std::optional<Number> upper = number_at(options.upper, Kind::kMost);
  if (!by || !lower || !upper) {
    if (is_old) return context.reply.error(Kind::kNoNumber);
    return context.reply.error(std::string(lower ? "ERR UBOUND" : "ERR LBOUND").append(Kind::kBadBound));
  }
  if (*lower > *upper) return context.reply.error("ERR LBOUND can't be greater than UBOUND");
  if (!check_enx(context, options)) return;
  std::optional<std::uint64_t> deadline_ms;
  if (options.expiration.deadline != SetOptions::Deadline::kNone) {
    deadline_ms = deadline_argument(context, options.expiration.deadline_argument, options.expiration.deadline);
    if (!deadline_ms) return;
  }
  StringText text;
  if (!text.find_or_answer(context, context.argument(1))) return;
  const std::optional<Number> before = Kind::stored(text);
  if (!before) return context.reply.error(Kind::kNoNumber);
  if (Kind::is_infinite(*before)) return context.reply.error(is_old ? Kind::kNoNumber : "ERR value cannot be Infinity");

  Number after = 0;
  const bool fits = Kind::add(*before, *by, after);
  const bool above = fits ? after > *upper : *by > 0;
  const bool below = fits ? after < *lower : *by < 0;
  Number applied = *by;
  if (above || below) after = !options.saturate ? *before : above ? *upper : *lower;
  // Rounding can make the applied increment differ from the requested one even within the bounds.
  if ((above || below || !is_old) && (Kind::is_infinite(after) || !Kind::subtract(after, *before, applied))) {
    return context.reply.error(is_old ? Kind::kLegacyTooFar : Kind::kTooFar);
  }
  if (options.saturate || !(above || below)) store(context, options, deadline_ms, Kind::to_text(after), Kind::kEvent);
  context.reply.array(2);
  Kind::answer(context.reply, after);
  Kind::answer(context.reply, applied);
}

}  // namespace

void increx(Context& context) {
  const std::optional<IncreaseOptions> options = parse_options(context);
  if (!options) return;
  options->by_float ? increase<Floats>(context, *options) : increase<Integers>(context, *options);
}

}  // namespace redraft::commands
