// JSON.GET and JSON.MGET, which reply with JSON text.
#include <algorithm>
#include <functional>
#include <set>

#include "resp/number.h"
#include "server/commands/arguments.h"
#include "server/commands/json/call.h"
#include "server/commands/table/json.h"
#include "server/json/draft.h"
#include "server/json/print.h"
#include "server/store/store.h"

namespace redraft::commands {
namespace {

// Copies the whole document straight into the reply.
void answer_json_root(Context& context, store::JsonView document, bool in_array) {
  const auto fill = [&](std::string& out) {
    if (in_array) out += '[';
    if (document.object() != nullptr) {
      document.object()->encode(out);
    } else {
      out += document.key().inline_bytes();
    }
    if (in_array) out += ']';
  };
  context.reply.long_bulk(document.size() + (in_array ? 2 : 0), std::cref(fill),
                          [&context] { context.breather.breathe(); });
}

// Builds the text of a reply. A function that returns false has replied with an error.
class JsonText {
 public:
  // `used` is the size of the reply's other texts.
  JsonText(JsonCall& call, const json::Format& format, std::size_t used = 0)
      : call_(call), format_(format), size_max_(call.reply_max() - std::min(used, call.reply_max())) {}

  [[nodiscard]] bool add_value(const json::Value& value, std::size_t level) {
    return check(json::print(value, format_, level, size_max_, text_, &call_.budget));
  }
  [[nodiscard]] bool add_array(const std::vector<json::Value>& values, std::size_t level) {
    if (values.empty()) return text_ += "[]", true;
    for (const json::Value& value : values) {
      text_ += &value == values.data() ? '[' : ',';
      if (!add_break(level + 1) || !add_value(value, level + 1)) return false;
    }
    return close(']', level);
  }
  // Begins a member of the top-level object.
  [[nodiscard]] bool add_name(std::string_view name) {
    text_ += text_.empty() ? '{' : ',';
    if (!add_break(1)) return false;
    json::print_string(name, text_);
    text_.append(":").append(format_.space);
    return true;
  }
  [[nodiscard]] bool close(char bracket, std::size_t level) { return add_break(level) && (text_ += bracket, true); }
  [[nodiscard]] std::string take() { return std::move(text_); }

 private:
  [[nodiscard]] bool add_break(std::size_t level) { return check(json::print_break(format_, level, size_max_, text_)); }
  [[nodiscard]] bool check(bool fits) {
    if (!fits) call_.refuse_reply();
    return fits && (!call_.budget.exhausted() || call_.check(json::too_many_steps()));
  }

  JsonCall& call_;
  json::Format format_;
  std::size_t size_max_;
  std::string text_;
};

enum class JsonReplyForm : std::uint8_t { kText, kExpandedMatches, kExpanded };

// Reads the word after FORMAT. As in Redis, RESP2 ignores an expanded form that follows a path.
bool parse_json_reply_form(Context& context, std::size_t i, bool follows_path, JsonReplyForm& form) {
  if (i == context.argument_count()) return answer_wrong_arity(context), false;
  const std::string_view word = context.argument(i);
  form = JsonReplyForm::kText;
  if (word == "STRING") return true;
  if (word != "EXPAND" && word != "EXPAND1") return context.reply.error("ERR wrong reply format"), false;
  if (context.reply.resp3()) {
    form = word == "EXPAND" ? JsonReplyForm::kExpanded : JsonReplyForm::kExpandedMatches;
  } else if (!follows_path) {
    return context.reply.error("ERR FORMAT argument is not supported on RESP2"), false;
  }
  return true;
}

// A repeated path is left out of `paths`, and counted in `repeated`.
bool parse_json_get_options(JsonCall& call, json::Format& format, JsonReplyForm& form, std::vector<JsonPath>& paths,
                            std::size_t& repeated) {
  Context& context = call.context;
  std::set<std::string_view> seen;
  for (std::size_t i = 2; i < context.argument_count(); ++i) {
    std::string_view* const option = option_is(context, i, "indent")    ? &format.indent
                                     : option_is(context, i, "newline") ? &format.newline
                                     : option_is(context, i, "space")   ? &format.space
                                                                        : nullptr;
    if (option != nullptr) {
      if (++i == context.argument_count()) return answer_wrong_arity(context), false;
      *option = context.argument(i);
    } else if (context.has(Feature::kJsonFormat) && option_is(context, i, "format")) {
      if (!parse_json_reply_form(context, ++i, !paths.empty(), form)) return false;
    } else if (option_is(context, i, "noescape")) {
      continue;
    } else if (!seen.insert(context.argument(i)).second && form == JsonReplyForm::kText) {
      ++repeated;
    } else {
      std::optional<JsonPath> path = call.path(i);
      if (!path) return false;
      paths.push_back(std::move(*path));
      // Parsed paths take far more memory than their text, so all together have the limit of a few long ones.
      if (call.budget.spent() > json::Path::kStepsMax / 20) return call.check(json::too_many_steps());
    }
  }
  if (paths.empty()) paths.push_back(*call.path(context.argument_count()));
  return true;
}

}  // namespace

void json_get(Context& context) {
  JsonCall call(context);
  OptionalDocument document;
  const std::string_view only = context.argument_count() == 2 ? "." : context.argument(2);
  const bool is_root = context.argument_count() <= 3 && (only == "$" || only == ".");
  json::Format format;
  JsonReplyForm form = JsonReplyForm::kText;
  std::vector<JsonPath> paths;
  std::size_t repeated = 0;
  if (!is_root && !parse_json_get_options(call, format, form, paths, repeated)) return;
  if (!call.find(context.argument(1), document)) return;
  if (!document) return context.reply.null();
  if (is_root) return answer_json_root(context, *document, only == "$");
  if (form != JsonReplyForm::kText)
    return answer_expanded_json(context, *document, paths, form == JsonReplyForm::kExpanded);

  const bool legacy = std::ranges::all_of(paths, &JsonPath::legacy);
  const std::size_t level = paths.size() > 1 || (repeated > 0 && context.has(Feature::kJsonRepeatedPath)) ? 1 : 0;
  JsonText text(call, format);
  // Without the draft, each of many paths would search a wide container again.
  constexpr std::size_t kSeparatePathsMax = 64;
  std::optional<json::Draft> draft;
  if (paths.size() > kSeparatePathsMax && context.has(Feature::kJsonDrafts)) {
    draft.emplace(document->root(), call.budget, call.memory_max());
  }
  for (const JsonPath& path : paths) {
    std::vector<json::Value> matches;
    if (!(draft ? call.check(draft->select(path, matches)) : call.select(path, *document, matches))) return;
    if (legacy && matches.empty()) return context.reply.error(path.missing());
    if (level == 1 && !text.add_name(path.text)) return;
    if (!(legacy ? text.add_value(matches.front(), level) : text.add_array(matches, level))) return;
  }
  if (level == 0 || text.close('}', 0)) call.reply_bulk(text.take());
}

void json_mget(Context& context) {
  JsonCall call(context);
  const std::optional<JsonPath> path = call.path(context.argument_count() - 1);
  if (!path) return;
  std::vector<std::optional<std::string>> texts;
  std::size_t bytes = 0;
  for (const std::string_view name : context.arguments.subspan(1, context.argument_count() - 2)) {
    std::optional<std::string>& result = texts.emplace_back();
    call.budget.spend(10);
    const store::Key* const key = context.store.find(context.db, name);
    if (key == nullptr || key->type() != store::Type::kJson) continue;
    std::vector<json::Value> matches;
    if (!call.select(*path, store::JsonView(*key), matches)) return;
    if (path->legacy() && matches.empty()) continue;
    JsonText text(call, {}, bytes);
    if (!(path->legacy() ? text.add_value(matches.front(), 0) : text.add_array(matches, 0))) return;
    bytes += result.emplace(text.take()).size();
  }
  context.reply.array(texts.size());
  for (const std::optional<std::string>& text : texts) {
    text ? call.reply_bulk(*text) : context.reply.null();
    call.budget.spend_on_text(text ? text->size() : 0);
  }
}

}  // namespace redraft::commands
