#include "server/commands/json/call.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "server/commands/arguments.h"
#include "server/commands/effects.h"
#include "server/commands/keyspace.h"
#include "server/commands/memory/memory_claims.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/refusal.h"
#include "server/commands/regex.h"
#include "server/json/long_text.h"

namespace redraft::commands {
namespace {

bool json_document_of(Context& context, const store::Key* key, OptionalDocument& document) {
  document.reset();
  if (key == nullptr) return true;
  if (key->type() != store::Type::kJson) return context.reply.error(kWrongType), false;
  document.emplace(*key);
  return true;
}

}  // namespace

std::string JsonPath::missing(std::string_view detail) const {
  std::string error = "ERR Path '";
  if (legacy()) error += text.starts_with('.') || text.starts_with('[') ? "$" : "$.";
  return error.append(text == "." ? "" : text).append("' does not exist").append(detail);
}

std::string_view json_type_name(const json::Value& value) {
  if (value.is_number()) return value.token().find_first_of(".e") == std::string_view::npos ? "integer" : "number";
  if (value.is_container()) return value.is_array() ? "array" : "object";
  return value.is_string() ? "string" : value.is_null() ? "null" : "boolean";
}

std::string wrong_json_type(std::string_view expected, const json::Value& found) {
  std::string error = "WRONGTYPE wrong type of path value - expected ";
  return error.append(expected).append(" but found ").append(json_type_name(found));
}

Status check_json_depth(std::size_t containers, std::size_t depth) {
  if (containers + depth <= json::kDepthMax) return Done{};
  return Error{ErrorCode::kInvalid, std::string(json::kTooDeep)};
}

bool JsonCall::check(const Status& status) {
  if (status) return true;
  if (status.error().code == ErrorCode::kNoSpace) {
    if (context.meter != nullptr) context.meter->set_long();  // an ordinary read gets more memory
    return context.reply.error(memory_max() < transient_max(context) ? kOverFreeMemory : kOverTransientMax), false;
  }
  const ErrorCode code = budget.exhausted() ? ErrorCode::kUnsupported : status.error().code;
  answer_error(context, {code, status.error().message}, "ERR ");
  return false;
}

bool JsonCall::has_at_most(std::size_t count) {
  if (context.argument_count() > count) answer_wrong_arity(context);
  return context.argument_count() <= count;
}

std::optional<JsonPath> JsonCall::path(std::size_t i) {
  const std::string_view text = i < context.argument_count() ? context.argument(i) : ".";
  Result<json::Path> parsed = json::Path::parse(text, &budget, regex_engine(context));
  if (!parsed && !check(parsed.error())) return std::nullopt;
  if (!context.has(Feature::kJsonRootOperandOnce)) parsed->repeat_root_operands();
  return JsonPath{std::move(*parsed), text};
}

std::optional<json::Parsed> JsonCall::value(std::size_t i) {
  const std::string_view text = context.argument(i);
  std::string scratch;
  json::Budget pace(json::Budget::kUnlimited, [this] { budget.yield(); });
  Result<json::Parsed> parsed = json::parse(text, scratch, &pace, memory_max() - grown_bytes_);
  if (!parsed && !check(parsed.error())) return std::nullopt;
  if (parsed->text.data() != text.data()) parsed->text = texts_.emplace_front(std::move(scratch));
  grown_bytes_ += parsed->text.size() - std::min(parsed->text.size(), text.size());
  budget.spend_on_text(text.size());
  return *parsed;
}

bool JsonCall::find(std::string_view key, OptionalDocument& document) {
  return json_document_of(context, context.store.find(context.db, key), document);
}

bool JsonCall::find_for_change(std::string_view key, OptionalDocument& document) {
  return json_document_of(context, context.store.find_for_change(context.db, key), document);
}

std::uint64_t JsonCall::memory_max() const {
  return context.memory_left == kNoTransientMax ? transient_max(context)
                                                : std::min(transient_max(context), context.memory_left / 2);
}

bool JsonCall::select(const JsonPath& path, store::JsonView document, std::vector<json::Value>& matches) {
  return check(path.select(document.root(), matches, budget, memory_max()));
}

void JsonCall::reply_bulk(std::string_view bytes) {
  const auto fill = [&](std::string& out) {
    json::for_each_slice(bytes, &budget, [&out](std::string_view slice) { out += slice; });
  };
  context.reply.long_bulk(bytes.size(), std::cref(fill), [this] { budget.yield(); });
}

std::size_t JsonCall::reply_max() const {
  return std::min<std::uint64_t>(memory_max(), 2 * json::kTextMax);
}

void JsonCall::refuse_reply() {
  if (reply_max() == context.memory_left / 2) throw MemoryShortage{context.memory_left};
  refuse_command(context,
                 reply_max() == transient_max(context) ? kOverTransientMax : "ERR the reply would exceed 1 GiB");
}

bool JsonCall::commit(std::string_view key, store::JsonView document, const JsonPath& path, json::Edits& edits,
                      bool deletes_empty) {
  if (!check(edits.finish())) return false;
  if (edits.count() == 0) return true;
  if (context.command->is(kDenyOom) && !claim_memory(context, edits.added_bytes(), edits.removed_bytes())) return false;
  if (deletes_empty && edits.result_size() == std::string_view("{}").size()) {
    remove_key(context, key);
    notify_change(key);
  } else {
    apply(key, document, edits);
  }
  if (!path.is_static()) send_value(key);
  return true;
}

void JsonCall::assign(std::string_view key, const OptionalDocument& document, std::string_view canonical) {
  context.store.set_json(context.db, key, canonical, document ? document->key().deadline_ms() : 0);
  if (!document) context.notify(Event::kNew, "new", key);
  notify_change(key);
}

void JsonCall::apply(std::string_view key, store::JsonView document, const json::Edits& edits) {
  // A document stays in pages down to half of the inline size, so that it does not change its form with every write.
  if (document.object() == nullptr || edits.result_size() <= store::Key::kInlineMax / 2) {
    return assign(key, document, edits.result());
  }
  document.object()->apply(edits);
  notify_change(key);
}

void JsonCall::notify_change(std::string_view key) {
  changed(context, key);
  const std::string_view name = context.command->name;
  context.notify(Event::kModule, name == "json.forget" ? "json.del" : name, key);
}

void JsonCall::send_value(std::string_view key) {
  if (Effects* const effects = context.surroundings.effects()) effects->send_value(context.db, key);
}

}  // namespace redraft::commands
