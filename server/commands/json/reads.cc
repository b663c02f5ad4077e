// The JSON commands that reply with a property of each match.
#include <algorithm>

#include "server/commands/arguments.h"
#include "server/commands/json/call.h"
#include "server/commands/table/json.h"
#include "server/json/long_text.h"

namespace redraft::commands {
namespace {

// Writes the replies for the matches of a path, and replaces them with an error if they take too many steps or bytes.
class JsonRead {
 public:
  explicit JsonRead(Context& context)
      : call(context), reply(context.reply), start_(reply.defer()), begin_(reply.size()) {}

  // Looks up the key at argument `i` and selects the path after it. Returns false after an error reply.
  [[nodiscard]] bool open(std::size_t i, std::size_t arguments_max) {
    if (!call.has_at_most(arguments_max)) return false;
    std::optional<JsonPath> parsed = call.path(i + 1);
    if (!parsed || !call.find(call.context.argument(i), document)) return false;
    path = std::move(*parsed);
    size_max_ = call.reply_max();
    return !document || call.select(path, *document, matches);
  }

  // Writes an array that has an array of matches for each path.
  void answer_expanded(store::JsonView root, std::span<const JsonPath> paths, bool expands);

  [[nodiscard]] bool within_limits() const { return !call.budget.exhausted() && !too_large(); }

  // Calls `write` for the first match of a legacy path, which must have one, or for all matches in an array.
  template <class Write>
  void answer(Write write) {
    if (path.legacy()) matches.resize(1);
    if (!path.legacy()) reply.array(matches.size());
    for (auto match = matches.begin(); match != matches.end() && within_limits(); ++match) {
      call.budget.spend(2);
      write(*match);
    }
    finish();
  }
  // Replaces the reply with an error if it has exceeded a limit.
  void finish() {
    if (within_limits()) return;
    const bool is_too_large = too_large();
    reply.rollback(start_);
    is_too_large ? call.refuse_reply() : static_cast<void>(call.check(json::too_many_steps()));
  }
  // As `answer`, but a match of another kind gets null, or an error if the path is legacy.
  template <class Write>
  void answer_kind(json::Kind kind, std::string_view name, Write write) {
    if (path.legacy() && matches.front().kind() != kind) return reply.error(wrong_json_type(name, matches.front()));
    answer([&](const json::Value& match) { match.kind() == kind ? write(match) : reply.null(); });
  }

  void integer(std::size_t value) { reply.integer(static_cast<std::int64_t>(value)); }
  void bulk(std::string_view bytes) {
    call.budget.spend_on_text(bytes.size());
    call.reply_bulk(bytes);
  }

  JsonCall call;
  resp::Writer& reply;
  JsonPath path;
  OptionalDocument document;
  std::vector<json::Value> matches;
  std::string scratch;

 private:
  [[nodiscard]] bool too_large() const { return reply.size() - begin_ > size_max_; }

  resp::Writer::Deferred start_;
  std::size_t begin_;
  std::size_t size_max_ = 0;
};

// With `expands`, arrays and objects become RESP arrays and maps. Otherwise they and strings stay JSON text.
void answer_as_resp3(JsonRead& read, const json::Value& value, bool expands) {
  json::Budget& budget = read.call.budget;
  json::reserve_more(read.reply.out(), 0, &budget);
  budget.spend(10);
  if (value.is_null()) return read.reply.null();
  if (value.is_boolean()) return read.reply.boolean(value.boolean());
  if (value.kind() == json::Kind::kInteger) return read.reply.integer(value.integer());
  if (value.is_number()) return read.reply.number(value.number());
  if (!expands) {
    read.scratch.clear();
    value.append_text(read.scratch, &budget);
    return read.bulk(read.scratch);
  }
  if (value.is_string()) return read.bulk(value.string(read.scratch, &budget));
  value.is_object() ? read.reply.map(value.size(&budget)) : read.reply.array(value.size(&budget));
  for (auto child = value.first(); child && read.within_limits(); child = child->next(&budget)) {
    if (value.is_object()) read.bulk(child->name(read.scratch, &budget));
    answer_as_resp3(read, *child, true);
  }
}

void answer_as_resp(JsonRead& read, const json::Value& value) {
  json::reserve_more(read.reply.out(), 0, &read.call.budget);  // so that a long reply does not grow without a yield
  switch (value.kind()) {
    case json::Kind::kNull:
      return read.reply.null();
    case json::Kind::kBoolean:
      return read.reply.simple(value.token());
    case json::Kind::kInteger:
      return read.reply.integer(value.integer());
    case json::Kind::kDouble:
      return read.call.budget.spend(10), read.reply.number(value.number());
    case json::Kind::kString:
      return read.bulk(value.string(read.scratch, &read.call.budget));
    case json::Kind::kArray:
    case json::Kind::kObject:
      break;
  }
  json::Budget& budget = read.call.budget;
  read.reply.array(1 + value.size(&budget) * (value.is_object() ? 2 : 1));
  read.reply.simple(value.is_object() ? "{" : "[");
  for (auto child = value.first(); child && read.within_limits(); child = child->next(&budget)) {
    if (value.is_object()) read.bulk(child->name(read.scratch, &budget));
    answer_as_resp(read, *child);
  }
}

void JsonRead::answer_expanded(store::JsonView root, std::span<const JsonPath> paths, bool expands) {
  size_max_ = call.reply_max();
  reply.array(paths.size());
  for (auto each = paths.begin(); each != paths.end() && within_limits(); ++each) {
    matches.clear();
    if (const Status selected = each->select(root.root(), matches, call.budget, call.memory_max()); !selected) {
      reply.rollback(start_);
      return static_cast<void>(call.check(selected));
    }
    reply.array(matches.size());
    for (auto match = matches.begin(); match != matches.end() && within_limits(); ++match) {
      answer_as_resp3(*this, *match, expands);
    }
  }
  finish();
}

// Returns the first index in [start, stop) that has the wanted value, or -1. A `stop` of 0 is the array's end.
std::int64_t json_index_of(const json::Value& array, const json::Value& wanted, std::int64_t start, std::int64_t stop,
                           json::Budget& budget) {
  const auto size = static_cast<std::int64_t>(array.size(&budget));
  if (size == 0) return -1;
  start = start < 0 ? std::max<std::int64_t>(size + start, 0) : std::min(start, size - 1);
  stop = stop <= 0 ? size + stop : std::min(stop, size);
  std::optional<json::Value> element = array.at(static_cast<std::size_t>(start), &budget);
  for (std::int64_t i = start; i < stop && !budget.exhausted(); ++i, element = element->next(&budget)) {
    // Unlike a filter, this command tells 3 from 3.0.
    if (wanted.is_number() ? element->is_number() && element->token() == wanted.token()
                           : json::equal(*element, wanted, budget)) {
      return i;
    }
  }
  return -1;
}

}  // namespace

void answer_expanded_json(Context& context, store::JsonView document, std::span<const JsonPath> paths,
                          bool all_levels) {
  JsonRead(context).answer_expanded(document, paths, all_levels);
}

void json_type(Context& context) {
  JsonRead read(context);
  if (!read.open(1, 3)) return;
  if (context.reply.resp3()) context.reply.array(1);
  if (!read.document || (read.path.legacy() && read.matches.empty())) return context.reply.null();
  read.answer([&](const json::Value& match) { context.reply.bulk(json_type_name(match)); });
}

void json_strlen(Context& context) {
  JsonRead read(context);
  if (!read.open(1, 3)) return;
  if (!read.document) return read.path.legacy() ? context.reply.null() : context.reply.error(kNoSuchDocument);
  if (read.path.legacy() && read.matches.empty()) return context.reply.error(read.path.missing());
  read.answer_kind(json::Kind::kString, "string", [&](const json::Value& match) {
    const std::size_t size = match.string(read.scratch, &read.call.budget).size();
    read.call.budget.spend_on_text(size);
    read.integer(size);
  });
}

void json_arrlen(Context& context) {
  JsonRead read(context);
  if (!read.open(1, 3)) return;
  if (!read.document) return read.path.legacy() ? context.reply.null() : context.reply.error(kNoSuchDocument);
  if (read.path.legacy() && read.matches.empty()) return context.reply.error(read.path.missing());
  read.answer_kind(json::Kind::kArray, "array",
                   [&](const json::Value& match) { read.integer(match.size(&read.call.budget)); });
}

void json_objlen(Context& context) {
  JsonRead read(context);
  if (!read.open(1, 3)) return;
  if (read.path.legacy() && read.matches.empty()) return context.reply.null();
  if (!read.document) return context.reply.error(read.path.missing(" or not an object"));
  read.answer_kind(json::Kind::kObject, "object",
                   [&](const json::Value& match) { read.integer(match.size(&read.call.budget)); });
}

void json_objkeys(Context& context) {
  JsonRead read(context);
  if (!read.open(1, 3)) return;
  if (read.path.legacy() && read.matches.empty()) return context.reply.null();
  if (!read.document) return context.reply.error(kNoSuchDocument);
  read.answer_kind(json::Kind::kObject, "object", [&](const json::Value& match) {
    context.reply.array(match.size(&read.call.budget));
    for (auto member = match.first(); member && read.within_limits(); member = member->next(&read.call.budget)) {
      read.bulk(member->name(read.scratch, &read.call.budget));
    }
  });
}

void json_arrindex(Context& context) {
  JsonRead read(context);
  const std::optional<json::Parsed> wanted = read.call.value(3);
  if (!wanted) return;
  const std::optional<std::int64_t> start = context.argument_count() > 4 ? integer_argument(context, 4) : 0;
  if (!start) return;
  const std::optional<std::int64_t> stop = context.argument_count() > 5 ? integer_argument(context, 5) : 0;
  if (!stop || !read.open(1, 6)) return;
  if (!read.document || (read.path.legacy() && read.matches.empty())) {
    return context.reply.error(read.path.missing());
  }
  read.answer_kind(json::Kind::kArray, "array", [&](const json::Value& match) {
    context.reply.integer(json_index_of(match, json::Value(wanted->text), *start, *stop, read.call.budget));
  });
}

void json_resp(Context& context) {
  JsonRead read(context);
  if (!read.open(1, 3)) return;
  if (!read.document) return context.reply.null();
  if (read.path.legacy() && read.matches.empty()) return context.reply.error(read.path.missing());
  read.answer([&](const json::Value& match) { answer_as_resp(read, match); });
}

// Reports the size of the text, which is the same on every node, so that scripts may use it.
void json_debug_memory(Context& context) {
  JsonRead read(context);
  if (!read.open(2, 4)) return;
  if (read.path.legacy() && !read.document) return context.reply.integer(0);
  if (read.path.legacy() && read.matches.empty()) return context.reply.error(read.path.missing());
  read.answer([&](const json::Value& match) { read.integer(match.text_size(&read.call.budget)); });
}

void json_debug_help(Context& context) {
  context.reply.array(2);
  context.reply.bulk("MEMORY <key> [path] - returns the bytes that the values at the path take");
  context.reply.bulk("HELP                - returns this text");
}

}  // namespace redraft::commands
