// JSON.SET, JSON.MSET and JSON.MERGE, which can create keys and members.
#include <deque>
#include <map>

#include "server/commands/arguments.h"
#include "server/commands/json/call.h"
#include "server/commands/json/mset_checks.h"
#include "server/commands/memory/memory_claims.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/refusal.h"
#include "server/commands/table/json.h"
#include "server/json/draft.h"
#include "server/json/long_text.h"
#include "server/json/merge.h"

namespace redraft::commands {
namespace {

// Adds the edit that creates the member which a path without matches names. Returns false if there is no object for it.
Result<bool> add_json_member(const json::Value& root, const JsonPath& path, const json::Parsed& value,
                             json::Edits& edits) {
  if (!path.is_static()) return Error{ErrorCode::kInvalid, std::string(json::kNotStatic)};
  const std::optional<std::string_view> name = path.last_name();
  if (!name) return Error{ErrorCode::kInvalid, std::string(json::kNoSuchElement)};
  std::vector<json::Value> parents;
  if (Status selected = path.select_parent(root, parents, edits.budget()); !selected) return selected.error();
  if (parents.empty() || !parents.front().is_object()) return false;
  const json::Value& parent = parents.front();
  if (Status fits = check_json_depth(parent.depth() + 1, value.depth); !fits) return fits.error();
  std::string member = parent.empty() ? "\"" : ",\"";
  json::append_long(member.append(*name).append("\":"), value.text, &edits.budget());
  edits.append(parent, edits.keep(std::move(member)));
  return true;
}

enum class JsonCondition : std::uint8_t { kAlways, kIfAbsent, kIfPresent };

// Adds the edits of JSON.SET. Returns false if there is nothing to set.
Result<bool> plan_json_set(const json::Value& root, const JsonPath& path, const json::Parsed& value,
                           JsonCondition condition, json::Edits& edits) {
  std::vector<json::Value> matches;
  if (Status selected = path.select(root, matches, edits.budget(), edits.memory_left()); !selected) {
    return selected.error();
  }
  if (condition == (matches.empty() ? JsonCondition::kIfPresent : JsonCondition::kIfAbsent)) return false;
  if (matches.empty()) return add_json_member(root, path, value, edits);
  for (auto match = matches.begin(); match != matches.end() && !edits.failed(); ++match) {
    if (Status fits = check_json_depth(match->depth(), value.depth); !fits) return fits.error();
    edits.replace(*match, value.text);
  }
  return true;
}

// Replies to a JSON.SET or JSON.MERGE below the root, and applies its edits.
void finish_json_set(JsonCall& call, store::JsonView document, const JsonPath& path, const Result<bool>& planned,
                     json::Edits& edits) {
  if (!planned && !call.check(planned.error())) return;
  if (!*planned) return call.context.reply.null();
  if (call.commit(call.context.argument(1), document, path, edits)) call.context.reply.ok();
}

// What JSON.MSET does to one key. It is worked out completely before any key changes.
class JsonKeyPlan {
 public:
  struct Assignment {
    std::size_t path_argument;
    json::Parsed value;
  };

  JsonKeyPlan(JsonCall& call, std::string_view key) : call_(call), key_(key) {}
  void add(const Assignment& assignment) { assignments_.push_back(assignment); }

  // Returns false after an error reply.
  [[nodiscard]] bool prepare(bool for_change = true) {
    if (!(for_change ? call_.find_for_change(key_, document_) : call_.find(key_, document_))) return false;
    if (assignments_.size() > 1 && call_.context.has(Feature::kJsonDrafts)) return prepare_draft();
    if (document_ && assignments_.size() > 1 && legacy_prepare_independent()) return true;
    edits_.reset();
    for (const Assignment& assignment : assignments_) {
      const std::optional<JsonPath> path = call_.path(assignment.path_argument);
      if (!path || !prepare_next(*path, assignment.value)) return false;
    }
    return whole_.empty() || take_result();
  }
  [[nodiscard]] std::uint64_t working_memory() const { return copy_.size() + (edits_ ? edits_->memory() : 0); }
  [[nodiscard]] std::size_t size_before() const { return document_ ? document_->size() : 0; }
  [[nodiscard]] std::size_t size_after() const {
    if (edits_) return edits_->result_size();
    return whole_.size() + (document_ ? 0 : kNominalKeyBytes + key_.size());
  }
  void commit() {
    edits_ ? call_.apply(key_, *document_, *edits_) : call_.assign(key_, document_, whole_);
    if (depends_on_order_) call_.send_value(key_);
  }

 private:
  [[nodiscard]] bool prepare_draft() {
    json::Draft draft(document_ ? document_->root() : json::Value(), call_.budget, call_.memory_max());
    for (const auto& [argument, value] : assignments_) {
      const std::optional<JsonPath> path = call_.path(argument);
      if (!path) return false;
      if (!document_ && !draft.replaces_root() && !path->is_root())
        return call_.context.reply.error(kOnlyAtRoot), false;
      const Result<bool> is_set = draft.set(*path, value);
      if (!is_set) return call_.check(is_set.error());
      if (!*is_set) return call_.context.reply.error(path->missing()), false;
      depends_on_order_ = depends_on_order_ || !path->is_static();
    }
    if (draft.replaces_root()) {
      const Result<std::string_view> text = draft.text(copy_);
      if (!text) return call_.check(text.error());
      whole_ = *text;
      depends_on_order_ = true;
      return true;
    }
    edits_.emplace(document_->root(), call_.budget, call_.memory_max());
    if (!call_.check(draft.add_to(*edits_)) || !call_.check(edits_->finish())) return false;
    depends_on_order_ = depends_on_order_ || edits_->count() != assignments_.size();
    return true;
  }

  // Without kJsonDrafts, each assignment copies the document, unless this function succeeds. It tries the
  // common case of paths that name separate existing values.
  [[nodiscard]] bool legacy_prepare_independent() {
    edits_.emplace(document_->root(), call_.budget, call_.memory_max());
    for (const auto& [argument, value] : assignments_) {
      const Result<json::Path> path = json::Path::parse(call_.context.argument(argument), &call_.budget);
      std::vector<json::Value> matches;
      if (!path || !path->is_static() || !path->select(document_->root(), matches, call_.budget) || matches.empty() ||
          !check_json_depth(matches.front().depth(), value.depth)) {
        return false;
      }
      edits_->replace(matches.front(), value.text);
    }
    return edits_->finish() && edits_->count() == assignments_.size();
  }

  // Plans an assignment on the result of those before it.
  [[nodiscard]] bool prepare_next(const JsonPath& path, const json::Parsed& value) {
    if (path.is_root()) return edits_.reset(), whole_ = value.text, true;
    if (!document_ && whole_.empty()) return call_.context.reply.error(kOnlyAtRoot), false;
    if (!take_result()) return false;
    depends_on_order_ = depends_on_order_ || !whole_.empty() || !path.is_static();
    const json::Value root = whole_.empty() ? document_->root() : json::Value(whole_);
    edits_.emplace(root, call_.budget, call_.memory_max());
    const Result<bool> planned = plan_json_set(root, path, value, JsonCondition::kAlways, *edits_);
    if (!planned) return call_.check(planned.error());
    if (!*planned) return call_.context.reply.error(path.missing()), false;
    return call_.check(edits_->finish());
  }

  [[nodiscard]] bool take_result() {
    if (!edits_) return true;
    if (!call_.check(edits_->check_result_fits())) return false;
    copy_ = edits_->result();
    whole_ = copy_;
    edits_.reset();
    return true;
  }

  JsonCall& call_;
  std::string_view key_;
  std::vector<Assignment> assignments_;
  OptionalDocument document_;
  std::string_view whole_;            // the text that replaces the document, or empty
  std::optional<json::Edits> edits_;  // of `whole_` if there is one, and else of the document
  std::string copy_;
  bool depends_on_order_ = false;  // or on several matches, so that Redis might get another result
};

}  // namespace

void json_set(Context& context) {
  JsonCondition condition = JsonCondition::kAlways;
  for (std::size_t i = 4; i < context.argument_count(); ++i) {
    const bool if_absent = option_is(context, i, "nx");
    if (condition == JsonCondition::kAlways && (if_absent || option_is(context, i, "xx"))) {
      condition = if_absent ? JsonCondition::kIfAbsent : JsonCondition::kIfPresent;
    } else if (context.has(Feature::kWholeRefusals) && option_is(context, i, "fpha")) {
      return refuse_command(context, "ERR FPHA is not supported");
    } else if (!context.has(Feature::kJsonFormat) || !option_is(context, i, "format") ||
               ++i == context.argument_count()) {
      return answer_syntax_error(context);
    } else if (context.argument(i) == "BSON") {
      return refuse_command(context, "ERR FORMAT BSON is not supported");
    } else if (context.argument(i) != "JSON" && context.argument(i) != "STRING") {
      return context.reply.error("ERR wrong format");
    }
  }
  JsonCall call(context);
  const std::optional<JsonPath> path = call.path(2);
  if (!path) return;
  const std::optional<json::Parsed> value = call.value(3);
  OptionalDocument document;
  if (!value || !call.find_for_change(context.argument(1), document)) return;
  if (!document && condition == JsonCondition::kIfPresent) return context.reply.null();
  if (path->is_root()) {
    if (document && condition == JsonCondition::kIfAbsent) return context.reply.null();
    if (!claim_value(context, {context.db, context.argument(1)}, value->text.size())) return;
    call.assign(context.argument(1), document, value->text);
    return context.reply.ok();
  }
  if (!document) return context.reply.error(kOnlyAtRoot);
  json::Edits edits(document->root(), call.budget, call.memory_max());
  finish_json_set(call, *document, *path, plan_json_set(document->root(), *path, *value, condition, edits), edits);
}

void json_mset(Context& context) {
  if (context.argument_count() % 3 != 1) return answer_wrong_arity(context);
  JsonCall call(context);
  std::deque<JsonKeyPlan> plans;
  std::map<std::string_view, JsonKeyPlan*> plan_of;
  for (std::size_t i = 1; i < context.argument_count(); i += 3) {
    const std::optional<json::Parsed> value = call.value(i + 2);
    if (!value || (!call.budget.spend(50) && !call.check(json::too_many_steps()))) return;
    JsonKeyPlan*& plan = plan_of[context.argument(i)];
    if (plan == nullptr) plan = &plans.emplace_back(call, context.argument(i));
    plan->add({i + 1, *value});
  }
  WorkingMemory copies(context);
  std::uint64_t before = 0;
  std::uint64_t after = 0;
  for (JsonKeyPlan& plan : plans) {
    call.budget.spend(20);
    if (!plan.prepare() || !copies.add(plan.working_memory())) return;
    before += plan.size_before();
    after += plan.size_after();
    if (after > before + 4 * json::kTextMax)
      return refuse_command(context, "ERR the command would add more than 2 GiB");
  }
  if (!claim_memory(context, after, before)) return;
  for (JsonKeyPlan& plan : plans) {
    call.budget.spend(50);
    plan.commit();
  }
  context.reply.ok();
}

bool check_json_mset_values(Context& context) {
  JsonCall call(context);
  for (std::size_t i = 3; i < context.argument_count(); i += 3) {
    if (!call.value(i)) return false;
  }
  return true;
}

bool check_json_mset_key(Context& context) {
  JsonCall call(context);
  JsonKeyPlan plan(call, context.argument(1));
  for (std::size_t i = 3; i < context.argument_count(); i += 3) {
    const std::optional<json::Parsed> value = call.value(i);
    if (!value || (!call.budget.spend(50) && !call.check(json::too_many_steps()))) return false;
    plan.add({i - 1, *value});
  }
  call.budget.spend(20);
  if (!plan.prepare(false) || !WorkingMemory(context).add(plan.working_memory())) return false;
  // The assignments will run without a budget, so their growth is checked here.
  if (context.applying) return claim_memory(context, plan.size_after(), plan.size_before());
  const MemoryLimit limit = MemoryLimit::of(context.store);
  const bool evicts = context.store.setting("maxmemory-policy").value_or("").starts_with("allkeys-");
  const std::uint64_t available = limit.headroom(evicts ? 0 : context.store.used_memory());
  if (limit.bytes == 0 || plan.size_after() <= plan.size_before() + available) return true;
  return context.reply.error(kOverBudget), false;
}

void json_merge(Context& context) {
  if (context.argument_count() > 4) return answer_syntax_error(context);
  JsonCall call(context);
  const std::string_view key = context.argument(1);
  const std::optional<JsonPath> path = call.path(2);
  if (!path) return;
  const std::optional<json::Parsed> value = call.value(3);
  OptionalDocument document;
  if (!value || !call.find_for_change(key, document)) return;
  if (!document && !path->is_root()) return context.reply.error(kOnlyAtRoot);
  const json::Value patch(value->text);
  std::vector<json::Value> matches;
  if (document && !call.select(*path, *document, matches)) return;
  if (!matches.empty()) {
    for (const json::Value& match : matches) {
      if (!call.check(check_json_depth(match.depth(), value->depth))) return;
    }
    json::Edits edits(document->root(), call.budget, call.memory_max());
    if (!call.check(json::merge(std::move(matches), patch, edits))) return;
    return finish_json_set(call, *document, *path, true, edits);
  }
  if (document && patch.is_null()) return context.reply.ok();
  std::string created;
  json::append_merged(patch, created, call.budget);
  if (call.budget.exhausted() && !call.check(json::too_many_steps())) return;
  if (!document) {
    if (!claim_value(context, {context.db, key}, created.size())) return;
    call.assign(key, document, created);
    context.reply.ok();
  } else {
    json::Edits edits(document->root(), call.budget, call.memory_max());
    finish_json_set(call, *document, *path, add_json_member(document->root(), *path, {created, value->depth}, edits),
                    edits);
  }
  if (created.size() != value->text.size()) call.send_value(key);
}

}  // namespace redraft::commands
