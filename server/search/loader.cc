#include "server/search/loader.h"

#include <algorithm>
#include <vector>

#include "server/search/field_path.h"
#include "server/search/syntax.h"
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

  std::optional<std::string> first() { return matches_.empty() ? std::nullopt : text_of(matches_.front()); }

  std::optional<std::string> first_scalar() {
    for (const json::Value& match : matches_) {
      if (!match.is_container() && !match.is_null()) return text_of(match);
      if (!match.is_array()) continue;
      for (auto element = match.first(); element && budget_.spend(1); element = element->next(&budget_)) {
        if (!element->is_container() && !element->is_null()) return text_of(*element);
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

 private:
  std::optional<std::string> text_of(const json::Value& value) {
    if (value.is_null()) return std::nullopt;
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

std::optional<std::string> Loader::load(const store::Key& key, LoadWork* work) const {
  if (path_ != nullptr) {
    PathSelection selection(*path_, key, work);
    return all_matches_ ? selection.all() : selection.first();
  }
  if (key.type() != store::Type::kHash) return std::nullopt;
  store::NumberText scratch;
  const std::optional<std::string_view> value =
      static_cast<const store::Hash*>(key.object())->get(identifier_, scratch);
  if (work != nullptr) work->steps += 2 + (identifier_.size() + (value ? value->size() : 0)) / kLoadedBytesPerStep;
  return value ? std::optional<std::string>(*value) : std::nullopt;
}

std::optional<std::string> Loader::load_first(const store::Key& key, LoadWork* work) const {
  return path_ != nullptr ? PathSelection(*path_, key, work).first_scalar() : load(key, work);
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
