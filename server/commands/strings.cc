#include "server/commands/table/strings.h"

#include <optional>

#include "server/commands/arguments.h"
#include "server/commands/keyspace.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/set_options.h"
#include "server/commands/string_condition.h"
#include "server/commands/string_text.h"

// Whole values: GET, SET and their variants. Parts of values are in string_ranges.cc, arithmetic in counters.cc, LCS in
// lcs.cc.

namespace redraft::commands {

namespace {

// Answers the value or null; false after WRONGTYPE.
bool answer_string(Context& context, std::string_view key) {
  StringText text;
  if (!text.find_or_answer(context, key)) return false;
  if (context.applying) context.need_reply(text.size());
  text.answer(context);
  return true;
}

// What SET, SETNX, SETEX and PSETEX have in common.
struct SetPlan {
  std::string_view key;
  std::string_view value;
  SetOptions options;
  std::optional<std::uint64_t> deadline_ms;
  bool is_msetex = false;  // MSETEX raises other events than SET does
};

// False when NX or XX forbids it; then nothing has changed and nothing but GET's value was answered.
bool set_value(Context& context, const SetPlan& plan) {
  const store::Key* present = context.store.find(context.db, plan.key);
  if (plan.options.only_if_absent && present != nullptr) return false;
  if (plan.options.only_if_present && present == nullptr) return false;
  std::uint64_t deadline_ms = plan.deadline_ms.value_or(0);
  if (plan.options.keep_ttl && present != nullptr) deadline_ms = present->deadline_ms();
  const bool due = plan.deadline_ms && is_past(context, static_cast<std::int64_t>(*plan.deadline_ms));
  const bool has_msetex_events = plan.is_msetex && context.has(Feature::kRedis8Strings);
  if (due && !plan.is_msetex && context.has(Feature::kPastExpiryDeletes)) {
    delete_key(context, plan.key);
    context.surroundings.count_expired_key();
    return true;
  }
  notify_overwritten(context, {context.db, plan.key}, type_if_present(present), store::Type::kString);
  // An expiry time in the past leaves no key (redis-semantics, "Time and expiry"). Here the events are those of a key
  // that is set and then expires.
  due ? static_cast<void>(remove_key(context, plan.key))
      : context.store.set_string(context.db, plan.key, plan.value, deadline_ms);
  changed(context, plan.key);
  if (present == nullptr) context.notify(Event::kNew, "new", plan.key);
  if (plan.deadline_ms && has_msetex_events) context.notify(Event::kGeneric, "expire", plan.key);
  context.notify(Event::kString, "set", plan.key);
  if (plan.deadline_ms && !has_msetex_events) context.notify(Event::kGeneric, "expire", plan.key);
  if (due) context.notify(Event::kExpired, "expired", plan.key);
  return true;
}

void set_with_deadline(Context& context, SetOptions::Deadline kind) {
  const std::optional<std::uint64_t> deadline_ms = deadline_argument(context, 2, kind);
  if (!deadline_ms) return;
  set_value(context, {context.argument(1), context.argument(3), {}, deadline_ms});
  context.reply.ok();
}

}  // namespace

void get(Context& context) {
  answer_string(context, context.argument(1));
}

void set_command(Context& context) {
  SetPlan plan{context.argument(1), context.argument(2), {}, std::nullopt};
  if (context.argument_count() > 3) {
    const std::optional<SetOptions> options = parse_set_options(context);
    if (!options) return;
    plan.options = *options;
    if (options->deadline != SetOptions::Deadline::kNone) {
      plan.deadline_ms = deadline_argument(context, options->deadline_argument, options->deadline);
      if (!plan.deadline_ms) return;
    }
    StringText text;
    if ((options->get || options->condition.given()) && !text.find_or_answer(context, plan.key)) return;
    const bool compares = text.present() && !options->only_if_absent;
    if (compares && !check_digest(context, options->condition)) return;
    if (options->get) {
      context.need_reply(text.size());
      text.answer(context);
    }
    if (!holds(context, text, options->condition)) {
      if (!options->get) context.reply.null();
      return;
    }
  }
  const bool done = set_value(context, plan);
  if (plan.options.get) return;
  done ? context.reply.ok() : context.reply.null();
}

void setnx(Context& context) {
  SetPlan plan{context.argument(1), context.argument(2), {}, std::nullopt};
  plan.options.only_if_absent = true;
  context.reply.integer(set_value(context, plan) ? 1 : 0);
}

void setex(Context& context) {
  set_with_deadline(context, SetOptions::Deadline::kEx);
}

void psetex(Context& context) {
  set_with_deadline(context, SetOptions::Deadline::kPx);
}

void getset(Context& context) {
  if (!answer_string(context, context.argument(1))) return;
  set_value(context, {context.argument(1), context.argument(2), {}, std::nullopt});
}

void getdel(Context& context) {
  const std::string_view key = context.argument(1);
  if (!answer_string(context, key)) return;
  delete_key(context, key);
}

void delifeq(Context& context) {
  const std::string_view key = context.argument(1);
  const std::string_view value = context.argument(2);
  StringText text;
  if (!text.find_or_answer(context, key)) return;
  const bool equal = text.present() && equals(context, text, value);
  if (equal) delete_key(context, key);
  context.reply.integer(equal ? 1 : 0);
}

void delex(Context& context) {
  const std::string_view key = context.argument(1);
  if (context.argument_count() == 2) return context.reply.integer(delete_key(context, key) ? 1 : 0);
  if (context.argument_count() != 4) return answer_wrong_arity(context);
  const StringCondition condition{condition_kind(context, context.argument(2)), context.argument(3)};
  StringText text;
  const bool is_string_or_absent = text.find(context, key);
  // Redis looks at the key before the condition.
  const bool checks_condition = text.present() || !context.has(Feature::kRedis8Strings);
  if (checks_condition && !condition.given()) {
    return context.reply.error("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
  }
  if (checks_condition && !check_digest(context, condition)) return;
  if (!is_string_or_absent) return context.reply.error("ERR Key should be of string type if conditions are specified");
  const bool goes = text.present() && holds(context, text, condition);
  if (goes) delete_key(context, key);
  context.reply.integer(goes ? 1 : 0);
}

void digest(Context& context) {
  StringText text;
  if (!text.find_or_answer(context, context.argument(1))) return;
  text.present() ? context.reply.bulk(digest_of(context, text)) : context.reply.null();
}

void getex(Context& context) {
  const std::optional<SetOptions> options = parse_getex_options(context);
  if (!options) return;
  const std::string_view key = context.argument(1);
  StringText text;
  if (!text.find_or_answer(context, key)) return;
  if (!text.present()) return context.reply.null();
  std::optional<std::uint64_t> deadline_ms;
  if (options->deadline != SetOptions::Deadline::kNone) {
    deadline_ms = deadline_argument(context, options->deadline_argument, options->deadline);
    if (!deadline_ms) return;
  }
  context.need_reply(text.size());
  text.answer(context);
  if (deadline_ms && options->absolute() && is_past(context, static_cast<std::int64_t>(*deadline_ms))) {
    delete_key(context, key);
  } else if (deadline_ms) {
    set_deadline(context, key, *deadline_ms);
    changed(context, key);
    context.notify(Event::kGeneric, "expire", key);
  } else if (options->persist && clear_deadline(context, key)) {
    changed(context, key);
    context.notify(Event::kGeneric, "persist", key);
  }
}

void mget(Context& context) {
  const auto keys = context.arguments.subspan(1);
  ReplyBound bound(context);
  context.reply.array(keys.size());
  Breaths breaths(context);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    breaths.step();
    if (!bound.check()) return bound.refuse();
    // Another type counts as nothing here, never as an error.
    StringText text;
    const bool found = text.find(context, keys[i]);
    found ? text.answer(context) : context.reply.null();
  }
}

namespace {

// Keys and values from argument `first` on, before `end`; all with the deadline of `plan`.
void set_pairs(Context& context, std::size_t first, std::size_t end, SetPlan plan = {}) {
  Breaths breaths(context);
  for (std::size_t i = first; i < end; i += 2) {
    plan.key = context.argument(i);
    plan.value = context.argument(i + 1);
    set_value(context, plan);
    breaths.step(plan.value.size());
  }
}

// Whether the keys from argument `first` on, before `end`, are all there, or none of them is.
bool all_keys_are(Context& context, bool present, std::size_t first, std::size_t end) {
  Breaths breaths(context);
  for (std::size_t i = first; i < end; i += 2) {
    if (key_exists(context, context.argument(i)) != present) return false;
    breaths.step();
  }
  return true;
}

}  // namespace

void mset(Context& context) {
  if (context.argument_count() % 2 == 0) return answer_wrong_arity(context);
  set_pairs(context, 1, context.argument_count());
  context.reply.ok();
}

void msetnx(Context& context) {
  if (context.argument_count() % 2 == 0) return answer_wrong_arity(context);
  if (!all_keys_are(context, false, 1, context.argument_count())) return context.reply.integer(0);
  set_pairs(context, 1, context.argument_count());
  context.reply.integer(1);
}

void msetex(Context& context) {
  constexpr std::size_t kFirst = 2;
  const std::int64_t count_max = context.has(Feature::kRedis8Strings) ? INT32_MAX : kInt64Max;
  const auto count = integer_in_range(context, 1, 1, count_max, "ERR invalid numkeys value");
  if (!count) return;
  if (static_cast<std::uint64_t>(*count) > (context.argument_count() - kFirst) / 2) {
    return context.reply.error("ERR wrong number of key-value pairs");
  }
  const std::size_t end = kFirst + 2 * static_cast<std::size_t>(*count);
  const std::optional<SetOptions> options = parse_msetex_options(context, end);
  if (!options) return;
  SetPlan plan;
  plan.is_msetex = true;
  plan.options.keep_ttl = options->keep_ttl;
  if (options->deadline != SetOptions::Deadline::kNone) {
    plan.deadline_ms = deadline_argument(context, options->deadline_argument, options->deadline);
    if (!plan.deadline_ms) return;
  }
  const bool conditional = options->only_if_absent || options->only_if_present;
  if (conditional && !all_keys_are(context, options->only_if_present, kFirst, end)) return context.reply.integer(0);
  set_pairs(context, kFirst, end, plan);
  context.reply.integer(1);
}

}  // namespace redraft::commands
