#include "server/search/loader.h"

#include <algorithm>
#include <cmath>
#include <vector>

#include "server/search/field_path.h"
#include "server/search/syntax.h"
#include "server/search/text.h"
#include "server/store/hash.h"
#include "server/store/json.h"
#include "server/store/key.h"

namespace redraft::search {
namespace {

constexpr std::size_t kLoadedBytesPerStep = 256;

std::uint64_t path_steps_of(const LoadWork* work) {
  return work == nullptr ? json::Path::kStepsMax : std::min(work->path_steps_max, json::Path::kStepsMax);
}

// Selects the matches of a path, and reports the work when it is destroyed.
class PathSelection {
 public:
  PathSelection(const json::Path& path, const store::Key& key, LoadWork* work)
      : work_(work), budget_(path_steps_of(work), [work] {
          if (work != nullptr && work->breather != nullptr) work->breather->breathe();
        }) {
    const Status status = path.select(store::JsonView(key).root(), matches_, budget_, bytes_max());
    if (!status) give_up(status.error());
  }
  ~PathSelection() {
    if (work_ != nullptr) work_->steps += 4 + budget_.spent() / 5;
  }
  PathSelection(const PathSelection&) = delete;
  PathSelection& operator=(const PathSelection&) = delete;

  std::optional<json::Value> first() { return matches_.empty() ? std::nullopt : std::optional(matches_.front()); }

  std::optional<json::Value> first_scalar() {
    for (const json::Value& match : matches_) {
      if (!match.is_container() && !match.is_null()) return match;
      if (!match.is_array()) continue;
      for (auto element = match.first(); element && budget_.spend(1); element = element->next(&budget_)) {
        if (!element->is_container() && !element->is_null()) return element;
      }
    }
    if (!matches_.empty() && budget_.exhausted()) give_up(invalid_input("a path needs too many steps"));
    return std::nullopt;
  }

  std::optional<std::string> all() {
    if (matches_.empty()) return std::nullopt;
    std::string text;
    for (const json::Value& match : matches_) {
      text.push_back(text.empty() ? '[' : ',');
      match.append_text(text, &budget_);
      if (text.size() > bytes_max()) return give_up(json::too_much_memory()), std::nullopt;
      if (text.size() > json::kTextMax) {
        give_up(invalid_input("the matches of a path are larger than the largest document"));
        return std::nullopt;
      }
    }
    text.push_back(']');
    return text;
  }

  Value value_of(const std::optional<json::Value>& match) {
    if (!match) return {};
    if (match->is_null()) return Value(nullptr);
    if (match->is_boolean()) return Value(match->boolean() ? 1.0 : 0.0);
    return match->is_number() ? Value(match->number()) : Value(*text_of(match));
  }

  std::optional<std::string> text_of(const std::optional<json::Value>& match) {
    if (!match || match->is_null()) return std::nullopt;
    const json::Value& value = *match;
    if (value.is_boolean()) return std::string(value.boolean() ? "1" : "0");
    std::string text;
    if (!value.is_string()) {
      value.append_text(text, &budget_);
      return text;
    }
    const std::string_view bytes = value.string(text);
    budget_.spend_on_text(bytes.size());
    return std::string(bytes);
  }

 private:
  [[nodiscard]] std::size_t bytes_max() const { return work_ == nullptr ? SIZE_MAX : work_->memory_max.bytes; }

  void give_up(const Error& error) {
    matches_.clear();
    if (work_ == nullptr) return;
    work_->error =
        error.code == ErrorCode::kNoSpace ? work_->memory_max.error() : invalid_input("ERR " + error.message);
  }

  LoadWork* work_;
  json::Budget budget_;
  std::vector<json::Value> matches_;
};

}  // namespace

Result<Loader> Loader::make(const Definition& definition, std::string_view name, int dialect, regex::Engine engine) {
  Loader loader;
  loader.field_ = definition.find_field(name);
  for (std::size_t i = 0; i < definition.fields.size() && !loader.field_; ++i) {
    if (definition.fields[i].identifier == name) loader.field_ = i;
  }
  loader.identifier_ = loader.field_ ? definition.fields[*loader.field_].identifier : name;
  loader.all_matches_ = dialect >= 3;
  if (definition.is_json() && (loader.field_ || name.starts_with('$'))) {
    Result<json::Path> path = parse_field_path(loader.identifier_, engine);
    if (!path) return invalid_input("Invalid JSONPath " + quoted_excerpt(name) + ": " + path.error().message);
    loader.path_ = std::make_shared<const json::Path>(*std::move(path));
  }
  return loader;
}

Result<Loader> Loader::make_for_reply(const Definition& definition, std::string_view name, int dialect,
                                      bool normalizes) {
  Result<Loader> loader = make(definition, name, dialect);
  if (!loader) return loader;
  const std::optional<std::size_t> attribute = definition.find_field(name);
  loader->is_key_name_ = name == "__key";
  loader->is_numeric_ = attribute && definition.fields[*attribute].kind == FieldKind::kNumeric;
  loader->folds_case_ = normalizes && attribute && is_normalized(definition, definition.fields[*attribute]);
  return loader;
}

std::optional<std::string> Loader::load_stored(const store::Key& key, LoadWork* work) const {
  if (path_ != nullptr) {
    PathSelection selection(*path_, key, work);
    return all_matches_ ? selection.all() : selection.text_of(selection.first());
  }
  if (key.type() != store::Type::kHash) return std::nullopt;
  store::NumberText scratch;
  const std::optional<std::string_view> value =
      static_cast<const store::Hash*>(key.object())->get(identifier_, scratch);
  if (work != nullptr) work->steps += 2 + (identifier_.size() + (value ? value->size() : 0)) / kLoadedBytesPerStep;
  return value ? std::optional<std::string>(*value) : std::nullopt;
}

Value Loader::load_value(const store::Key& key, LoadWork& work, bool only_first) const {
  if (path_ != nullptr && (only_first || !all_matches_)) {
    PathSelection selection(*path_, key, &work);
    const std::optional<json::Value> first = selection.first();
    const std::optional<json::Value> scalar = only_first ? selection.first_scalar() : first;
    return selection.value_of(scalar || !first || !first->is_null() ? scalar : first);
  }
  std::optional<std::string> text = load_stored(key, &work);
  if (!text) return is_key_name_ ? Value(key.name()) : Value();
  if (const std::optional<double> number = is_numeric_ ? parse_number(*text) : std::nullopt) return Value(*number);
  if (!folds_case_) return Value(*std::move(text));
  std::string scratch;
  store::Steps steps(work.breather);
  return Value(fold_case(*text, scratch, steps));
}

std::optional<std::string> Loader::load(const store::Key& key, LoadWork* work) const {
  Value value = load_value(key, *work);
  if (value.is_number() && std::abs(value.number()) >= 0x1p53) {
    // Redis would round an integer such as a 64-bit id.
    std::optional<std::string> stored = load_stored(key, work);
    if (stored && stored->find_first_not_of("0123456789", stored->starts_with('-') ? 1 : 0) == std::string::npos) {
      return stored;
    }
  }
  if (value.is_number()) return format_number(value.number());
  return value.is_string() ? std::optional(std::move(value).take_string()) : std::nullopt;
}

std::optional<std::string> Loader::load_first(const store::Key& key, LoadWork* work) const {
  if (path_ == nullptr) return load_stored(key, work);
  PathSelection selection(*path_, key, work);
  return selection.text_of(selection.first_scalar());
}

bool is_normalized(const Definition& definition, const Field& field) {
  return !definition.is_json() && field.sortable && !field.unnormalized && !field.case_sensitive &&
         field.kind != FieldKind::kNumeric;
}

std::vector<std::string> hidden_fields(const Definition& definition) {
  std::vector<std::string> names;
  if (definition.language_field) names.push_back(*definition.language_field);
  if (definition.score_field) names.push_back(*definition.score_field);
  return names;
}

void load_all(const store::Key& key, int dialect,
              const std::function<void(std::string_view name, std::string_view value)>& visit, LoadWork* work) {
  store::Steps steps(work != nullptr ? work->breather : nullptr);
  const auto visit_and_count = [&](std::string_view name, std::string_view value) {
    steps.step(value.size());
    if (work != nullptr) work->steps += 1 + (name.size() + value.size()) / kLoadedBytesPerStep;
    visit(name, value);
  };
  if (key.type() == store::Type::kHash) return static_cast<const store::Hash*>(key.object())->for_each(visit_and_count);
  std::string scratch;
  const std::string_view text = store::JsonView(key).text(scratch);
  if (dialect < 3) return visit_and_count("$", text);
  visit_and_count("$", std::string("[").append(text).append("]"));
}

}  // namespace redraft::search
