// The JSON commands that change or delete existing values.
#include <algorithm>
#include <charconv>
#include <cmath>
#include <utility>

#include "server/commands/arguments.h"
#include "server/commands/json/call.h"
#include "server/commands/keyspace.h"
#include "server/commands/refusal.h"
#include "server/commands/table/json.h"
#include "server/json/long_text.h"
#include "server/json/print.h"

namespace redraft::commands {
namespace {

// Collects the edits for all matches of a path, and applies them only if none has failed.
class JsonWrite {
 public:
  // The result for one match: a number, a JSON text, or null if it has neither.
  struct Outcome {
    std::optional<std::size_t> number = {};
    std::string_view text = {};
  };
  using Accepts = bool (json::Value::*)() const;

  explicit JsonWrite(Context& context) : call(context) {}

  // Looks up the key and selects the path at argument `i`. Returns false after a reply.
  [[nodiscard]] bool open(std::size_t i, bool needs_key = true) {
    std::optional<JsonPath> parsed = call.path(i);
    if (!parsed || !call.find_for_change(call.context.argument(1), document_)) return false;
    if (!document_) {
      return needs_key ? call.context.reply.error(kNoSuchDocument) : call.context.reply.integer(0), false;
    }
    path = std::move(*parsed);
    edits.emplace(document_->root(), call.budget, call.memory_max());
    return call.select(path, *document_, matches);
  }
  [[nodiscard]] bool commit(bool deletes_empty = false) {
    return call.commit(call.context.argument(1), *document_, path, *edits, deletes_empty);
  }

  // Calls `change`, which returns a Result<Outcome>, for each match of the accepted kind, and commits. A legacy path
  // must have such a match, and keeps only the outcome of the last. Returns false after an error reply.
  template <class Change>
  [[nodiscard]] bool change_all(Accepts accepts, std::string_view otherwise, Change change) {
    for (auto match = matches.begin(); match != matches.end() && !edits->failed(); ++match) {
      if (!((*match).*accepts)()) {
        if (!path.legacy()) outcomes.emplace_back();
        continue;
      }
      const Result<Outcome> outcome = change(*match);
      if (!outcome) return call.check(outcome.error());
      if (path.legacy()) outcomes.clear();
      outcomes.push_back(*outcome);
    }
    if (path.legacy() && outcomes.empty() && !edits->failed()) {
      return call.context.reply.error(path.missing(otherwise)), false;
    }
    return commit();
  }
  template <class Change>
  void change_arrays(Change change) {
    const auto with_size = [&](const json::Value& array) { return change(array, array.size(&call.budget)); };
    if (change_all(&json::Value::is_array, " or not an array", with_size)) answer();
  }

  void answer() {
    resp::Writer& reply = call.context.reply;
    if (!path.legacy()) reply.array(outcomes.size());
    for (const auto& [number, text] : outcomes) {
      call.budget.spend_on_text(text.size());
      number ? reply.integer(static_cast<std::int64_t>(*number)) : text.empty() ? reply.null() : call.reply_bulk(text);
    }
  }

  JsonCall call;
  JsonPath path;
  std::vector<json::Value> matches;
  std::optional<json::Edits> edits;
  std::vector<Outcome> outcomes;

 private:
  OptionalDocument document_;
};

using JsonOutcome = Result<JsonWrite::Outcome>;

Error json_overflow() {
  return {ErrorCode::kUnsupported, "numeric overflow"};
}

bool is_json_integer_text(std::string_view number) {
  return number.find_first_of(".eE") == std::string_view::npos;
}

// Computes with two integers from -2^63 to 2^64 - 1. The result must lie in that range too.
Result<std::string> wide_json_arithmetic(std::string_view a, std::string_view b, bool multiplies) {
  const auto magnitude_of = [](std::string_view digits) {
    std::uint64_t magnitude = 0;
    std::from_chars(digits.data() + (digits.starts_with('-') ? 1 : 0), digits.data() + digits.size(), magnitude);
    return magnitude;
  };
  const std::uint64_t x = magnitude_of(a);
  const std::uint64_t y = magnitude_of(b);
  const bool signs_differ = a.starts_with('-') != b.starts_with('-');
  const bool is_negative = multiplies ? signs_differ : (x >= y ? a : b).starts_with('-');
  std::uint64_t result = 0;
  if (!multiplies && signs_differ) {
    result = std::max(x, y) - std::min(x, y);
  } else if (multiplies ? __builtin_mul_overflow(x, y, &result) : __builtin_add_overflow(x, y, &result)) {
    return json_overflow();
  }
  if (is_negative && result > std::uint64_t{1} << 63) return json_overflow();
  return std::string(is_negative && result != 0 ? "-" : "").append(std::to_string(result));
}

// Integers stay integers. A double is the result of one IEEE operation, which is the same on every processor. Without
// `exact_unsigned`, an integer above 2^63 - 1 counts as a double.
Result<std::string> json_arithmetic(const json::Value& a, const json::Value& b, bool multiplies, bool exact_unsigned) {
  std::string text;
  if (a.kind() == json::Kind::kInteger && b.kind() == json::Kind::kInteger) {
    std::int64_t result = 0;
    if (multiplies ? __builtin_mul_overflow(a.integer(), b.integer(), &result)
                   : __builtin_add_overflow(a.integer(), b.integer(), &result)) {
      return json_overflow();
    }
    json::print_integer(result, text);
    return text;
  }
  if (exact_unsigned && is_json_integer_text(a.token()) && is_json_integer_text(b.token())) {
    return wide_json_arithmetic(a.token(), b.token(), multiplies);
  }
  const double result = multiplies ? a.number() * b.number() : a.number() + b.number();
  if (!std::isfinite(result)) return Error{ErrorCode::kInvalid, "result is not a number"};
  json::print_double(result, text);
  return text;
}

void change_json_numbers(Context& context, bool multiplies) {
  JsonWrite write(context);
  const std::optional<json::Parsed> parsed = write.call.value(3);
  if (!parsed) return;
  const json::Value operand(parsed->text);
  if (!operand.is_number()) return context.reply.error("ERR bad input number");
  const bool is_exact = context.has(Feature::kExactJsonIntegers);
  // The parser turns an integer beyond 64 bits into a double.
  const bool is_rounded =
      is_json_integer_text(context.argument(3)) && !is_json_integer_text(parsed->text) && operand.number() != 0;
  bool uses_unsigned = false;
  const auto is_unsigned = [](const json::Value& number) {
    return number.kind() == json::Kind::kDouble && is_json_integer_text(number.token());
  };
  const auto change = [&](const json::Value& number) -> JsonOutcome {
    if (is_exact && is_rounded && is_json_integer_text(number.token())) return json_overflow();
    Result<std::string> result = json_arithmetic(number, operand, multiplies, is_exact);
    if (!result) return result.error();
    uses_unsigned = uses_unsigned || is_unsigned(number) || is_unsigned(operand);
    const std::string_view text = write.edits->keep(std::move(*result));
    write.edits->replace(number, text);
    return JsonWrite::Outcome{.text = text};
  };
  if (!write.open(2) || !write.change_all(&json::Value::is_number, " or does not contains a number", change)) return;
  if (uses_unsigned) write.call.send_value(context.argument(1));  // a Redis replica might round
  if (context.reply.resp3()) {
    context.reply.array(write.outcomes.size());
    for (const JsonWrite::Outcome& outcome : write.outcomes) {
      write.call.budget.spend(10);
      if (outcome.text.empty()) {
        context.reply.null();
        continue;
      }
      const json::Value number(outcome.text);
      if (is_unsigned(number)) {
        context.reply.big_number(outcome.text);
      } else if (number.kind() == json::Kind::kInteger) {
        context.reply.integer(number.integer());
      } else {
        context.reply.number(number.number());
      }
    }
    return;
  }
  if (write.path.legacy()) return write.answer();
  std::string text = "[";
  for (const JsonWrite::Outcome& outcome : write.outcomes) {
    write.call.budget.spend(2);
    text.append(text.size() > 1 ? "," : "").append(outcome.text.empty() ? "null" : outcome.text);
  }
  context.reply.bulk(text.append("]"));
}

// JSON.ARRAPPEND, and JSON.ARRINSERT with an index.
void insert_json_elements(Context& context, std::size_t first_value, std::optional<std::int64_t> index) {
  JsonWrite write(context);
  std::string joined = ",";  // the elements with a comma before and after each
  std::size_t depth = 0;
  for (std::size_t i = first_value; i < context.argument_count(); ++i) {
    const std::optional<json::Parsed> value = write.call.value(i);
    if (!value) return;
    if (joined.size() + value->text.size() > json::kTextMax) {
      return refuse_command(context, std::string("ERR ").append(json::kTooLarge));
    }
    json::append_long(joined, value->text, &write.call.budget);
    joined += ',';
    depth = std::max(depth, value->depth);
  }
  if (!write.open(2)) return;
  write.change_arrays([&](const json::Value& array, std::size_t size) -> JsonOutcome {
    if (Status fits = check_json_depth(array.depth() + 1, depth); !fits) return fits.error();
    const auto end = static_cast<std::int64_t>(size);
    const std::int64_t place = !index ? end : *index < 0 ? *index + end : *index;
    if (place < 0 || place > end) return Error{ErrorCode::kInvalid, "index out of bounds"};
    const std::string_view text = joined;
    if (place < end) {
      write.edits->insert_before(*array.at(static_cast<std::size_t>(place), &write.call.budget), text.substr(1));
    } else {
      write.edits->append(array, text.substr(0, text.size() - 1).substr(size == 0 ? 1 : 0));
    }
    return JsonWrite::Outcome{.number = size + context.argument_count() - first_value};
  });
}

// Counts a negative index from the end, and moves an index outside a non-empty array to its nearest element.
std::size_t nearest_json_index(std::int64_t index, std::size_t size) {
  const auto end = static_cast<std::int64_t>(size);
  return static_cast<std::size_t>(std::clamp<std::int64_t>(index < 0 ? index + end : index, 0, end - 1));
}

}  // namespace

void json_del(Context& context) {
  JsonWrite write(context);
  if (!write.call.has_at_most(3) || !write.open(2, false)) return;
  if (write.path.is_root()) {
    remove_key(context, context.argument(1));
    write.call.notify_change(context.argument(1));
    return context.reply.integer(1);
  }
  for (auto match = write.matches.begin(); match != write.matches.end() && !write.edits->failed(); ++match) {
    write.edits->remove(*match, *match);
  }
  if (write.commit(context.has(Feature::kJsonDelEmptyRoot)))
    context.reply.integer(static_cast<std::int64_t>(write.edits->count()));
}

void json_clear(Context& context) {
  JsonWrite write(context);
  if (!write.call.has_at_most(3) || !write.open(2)) return;
  for (auto match = write.matches.begin(); match != write.matches.end() && !write.edits->failed(); ++match) {
    write.call.budget.spend(4);
    if (match->is_container() && !match->empty()) write.edits->replace(*match, match->is_array() ? "[]" : "{}");
    if (match->is_number() && match->number() != 0) write.edits->replace(*match, "0");
  }
  if (write.commit()) context.reply.integer(static_cast<std::int64_t>(write.edits->count()));
}

void json_toggle(Context& context) {
  JsonWrite write(context);
  const auto change = [&](const json::Value& value) -> JsonOutcome {
    const std::string_view text = value.boolean() ? "false" : "true";
    write.edits->replace(value, text);
    if (write.path.legacy()) return JsonWrite::Outcome{.text = text};
    return JsonWrite::Outcome{.number = value.boolean() ? 0u : 1u};
  };
  if (write.open(2) && write.change_all(&json::Value::is_boolean, " or not a bool", change)) write.answer();
}

void json_numincrby(Context& context) {
  change_json_numbers(context, false);
}

void json_nummultby(Context& context) {
  change_json_numbers(context, true);
}

void json_strappend(Context& context) {
  JsonWrite write(context);
  if (!write.call.has_at_most(4)) return;
  const std::optional<json::Parsed> parsed = write.call.value(context.argument_count() - 1);
  if (!parsed) return;
  const json::Value suffix(parsed->text);
  if (!suffix.is_string()) return context.reply.error(wrong_json_type("string", suffix));
  std::string scratch;
  const std::size_t added = suffix.string(scratch, &write.call.budget).size();
  const auto change = [&](const json::Value& value) -> JsonOutcome {
    write.edits->append(value, parsed->text.substr(1, parsed->text.size() - 2));
    const std::size_t size = value.string(scratch, &write.call.budget).size();
    write.call.budget.spend_on_text(size);
    return JsonWrite::Outcome{.number = size + added};
  };
  const std::size_t path_argument = context.argument_count() == 4 ? 2 : context.argument_count();
  if (write.open(path_argument) && write.change_all(&json::Value::is_string, " or not a string", change))
    write.answer();
}

void json_arrappend(Context& context) {
  insert_json_elements(context, 3, std::nullopt);
}

void json_arrinsert(Context& context) {
  if (const std::optional<std::int64_t> index = integer_argument(context, 3)) insert_json_elements(context, 4, index);
}

void json_arrpop(Context& context) {
  JsonWrite write(context);
  if (!write.call.has_at_most(4)) return;
  const std::optional<std::int64_t> index = context.argument_count() == 4 ? integer_argument(context, 3) : -1;
  if (!index || !write.open(2)) return;
  write.change_arrays([&](const json::Value& array, std::size_t size) -> JsonOutcome {
    if (size == 0) return JsonWrite::Outcome{};
    const json::Value element = *array.at(nearest_json_index(*index, size), &write.call.budget);
    write.edits->remove(element, element);
    std::string text;
    element.append_text(text, &write.call.budget);
    context.need_reply(2 * text.size());
    return JsonWrite::Outcome{.text = write.edits->keep(std::move(text))};
  });
}

void json_arrtrim(Context& context) {
  JsonWrite write(context);
  const std::optional<std::int64_t> start = integer_argument(context, 3);
  if (!start) return;
  const std::optional<std::int64_t> stop = integer_argument(context, 4);
  if (!stop || !write.open(2)) return;
  write.change_arrays([&](const json::Value& array, std::size_t size) -> JsonOutcome {
    if (size == 0) return JsonWrite::Outcome{.number = 0};
    const auto remove = [&](std::size_t from, std::size_t to) {
      if (from < to) write.edits->remove(*array.at(from, &write.call.budget), *array.at(to - 1, &write.call.budget));
    };
    const std::size_t first = std::cmp_less(*start, size) ? nearest_json_index(*start, size) : size;
    const std::size_t end = std::max(first, nearest_json_index(*stop, size) + 1);
    remove(0, first);
    remove(end, size);
    return JsonWrite::Outcome{.number = end - first};
  });
}

}  // namespace redraft::commands
