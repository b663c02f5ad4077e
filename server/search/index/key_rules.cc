#include "server/search/index/key_rules.h"

#include <array>
#include <string>
#include <utility>

#include "server/search/syntax.h"
#include "server/store/breather.h"
#include "server/store/key.h"
#include "server/store/object.h"

namespace redraft::search {
namespace {

constexpr double kKeyScoreMax = 1e9;

// The results of these functions depend on the C library, and the cost of an array depends on the C++ library.
constexpr auto kUnportableFunctions =
    std::to_array<std::string_view>({"^", "exp", "geodistance", "log", "log2", "split"});

// A path gets time in proportion to the size of the document, as the paths of the schema do.
LoadWork work_for(const store::Key& key, store::Breather& breather) {
  return {.breather = &breather, .path_steps_max = 10'000 + 64 * std::uint64_t{key.size()}};
}

}  // namespace

Result<KeyRules> KeyRules::make(const Definition& definition, regex::Engine engine) {
  KeyRules rules;
  rules.default_score_ = definition.score;
  for (const auto& [name, target] : {std::pair(&definition.score_field, &rules.score_loader_),
                                     std::pair(&definition.language_field, &rules.language_loader_)}) {
    if (!*name) continue;
    Result<Loader> loader = Loader::make(definition, **name, 2);
    if (!loader) return loader.error();
    *target = *std::move(loader);
  }
  if (Status status = rules.compile_filter(definition, engine); !status) return status.error();
  return rules;
}

Status KeyRules::compile_filter(const Definition& definition, regex::Engine engine) {
  if (!definition.filter) return Done{};
  if (definition.filter->size() > kFilterBytesMax) return over_limit("FILTER", kFilterBytesMax, "bytes");
  std::vector<std::string> names;
  const auto resolve = [&](std::string_view name) -> Result<std::size_t> {
    const auto slot = static_cast<std::size_t>(std::ranges::find(names, name) - names.begin());
    if (slot < names.size()) return slot;
    if (slot == kFilterPropertiesMax) return over_limit("FILTER", kFilterPropertiesMax, "properties");
    names.emplace_back(name);
    Property& property = properties_.emplace_back();
    if (name == "__key") return slot;
    Result<Loader> loader = Loader::make(definition, name, 2, engine);
    if (!loader) return loader.error();
    const std::optional<std::size_t> field = loader->field();
    property = {*std::move(loader), field && definition.fields[*field].kind == FieldKind::kNumeric};
    return slot;
  };
  // The legacy grammar decides whether a filter is valid. The grammars differ there only at the limit of nesting.
  using aggregate::Expression;
  Result<Expression> filter = Expression::parse(*definition.filter, resolve, Expression::Grammar::kLegacy);
  if (!filter) return filter.error();
  for (const std::string_view name : kUnportableFunctions) {
    if (filter->calls(name)) return unsupported_feature(quoted_excerpt(name) + " in the FILTER of FT.CREATE");
  }
  legacy_filter_ = *std::move(filter);
  filter = Expression::parse(*definition.filter, resolve);
  filter_ = filter ? *std::move(filter) : *legacy_filter_;
  return Done{};
}

KeyRules::Verdict KeyRules::test(const store::Key& key, store::Breather& breather, Rules rules) const {
  if (!filter_) return Verdict::kPasses;
  aggregate::Budget budget({}, 0);
  LoadWork work = work_for(key, breather);
  Row row;
  row.reserve(properties_.size());
  for (const Property& property : properties_) {
    std::optional<std::string> text =
        property.loader ? property.loader->load_first(key, &work) : std::string(key.name());
    if (work.error || !budget.charge_row(1, text ? text->size() : 0)) return Verdict::kTooCostly;
    const std::optional<double> number = text && property.is_numeric ? parse_number(*text) : std::nullopt;
    row.push_back(number ? Value(*number) : text ? Value(*std::move(text)) : Value());
  }
  std::optional<bool> passes = rules == Rules::kLegacy ? std::nullopt : filter_->holds_for_key(row, budget);
  if (!passes && rules != Rules::kRedis) passes = legacy_filter_->holds_by_legacy_rules(row, budget);
  store::Steps(breather).step(64 * budget.steps());
  if (!budget.ok()) return Verdict::kTooCostly;
  return passes.value_or(false) ? Verdict::kPasses : Verdict::kFails;
}

std::optional<double> KeyRules::score(const store::Key& key, store::Breather& breather) const {
  if (!score_loader_) return std::nullopt;
  LoadWork work = work_for(key, breather);
  const double score = parse_number(score_loader_->load_first(key, &work).value_or("")).value_or(-1);
  return score >= 0 && score <= kKeyScoreMax ? score : default_score_;
}

std::optional<std::string> KeyRules::language(const store::Key& key, store::Breather& breather) const {
  if (!language_loader_) return std::nullopt;
  LoadWork work = work_for(key, breather);
  const std::optional<std::string> name = language_loader_->load_first(key, &work);
  if (!name) return std::nullopt;
  Result<std::string> language = parse_language(*name);
  return language ? std::optional(*std::move(language)) : std::nullopt;
}

}  // namespace redraft::search
