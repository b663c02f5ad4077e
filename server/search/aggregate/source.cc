#include "server/search/aggregate/source.h"

#include <cmath>

#include "resp/number.h"
#include "server/search/text.h"

namespace redraft::search::aggregate {

Result<Source> Source::make(const Definition& definition, Kind kind, std::string_view identifier, int dialect) {
  Source source;
  source.kind_ = kind;
  source.dialect_ = dialect;
  if (!source.needs_key() || kind == Kind::kAllFields) return source;

  Result<Loader> loader = Loader::make(definition, identifier, dialect);
  if (!loader) return loader.error();
  source.loader_ = *std::move(loader);
  if (const std::optional<std::size_t> position = source.loader_.field()) {
    const Field& field = definition.fields[*position];
    source.numeric_ = field.kind == FieldKind::kNumeric;
    source.lower_case_ = kind == Kind::kAttribute && !definition.is_json() && field.sortable && !field.unnormalized &&
                         !field.case_sensitive && !source.numeric_;
  } else if (definition.is_json()) {
    loader = Loader::make(definition, identifier, 3);
    if (!loader) return loader.error();
    source.json_loader_ = *std::move(loader);
  }
  source.first_value_ = definition.is_json() && (dialect >= 3 || source.numeric_);
  return source;
}

Value Source::read(const Hit& hit, const store::Key* key, LoadWork& work, Budget& budget) const {
  if (kind_ == Kind::kKey) return Value(hit.key);
  if (kind_ == Kind::kScore) return Value(hit.score);
  if (kind_ == Kind::kDistance) return std::isnan(hit.distances[distance]) ? Value() : Value(hit.distances[distance]);
  if (kind_ == Kind::kAllFields) return read_all(*key, work, budget);
  if (kind_ != Kind::kText) return read_typed(*key, work);
  std::optional<std::string> text = loader_.load(*key, &work);
  return text ? Value(*std::move(text)) : Value();
}

Value Source::read_typed(const store::Key& key, LoadWork& work) const {
  std::optional<std::string> text = first_value_ ? loader_.load_first(key, &work) : loader_.load(key, &work);
  if (!text) return {};
  if (lower_case_) {
    std::string scratch;
    store::Steps steps(work.breather);
    return Value(fold_case(*text, scratch, steps));
  }
  const std::optional<double> number = numeric_ || json_loader_ ? resp::parse_double(*text) : std::nullopt;
  if (!number) return Value(*std::move(text));
  if (json_loader_) {
    const std::string matches = json_loader_->load(key, &work).value_or("");
    const std::size_t first = matches.find_first_not_of('[');
    if (first != std::string::npos && matches[first] == '"') return Value(*std::move(text));
  }
  return Value(*number);
}

Value Source::read_all(const store::Key& key, LoadWork& work, Budget& budget) const {
  Value::Array fields;
  std::size_t bytes = 0;
  const auto keep = [&](std::string_view name, std::string_view value) {
    bytes += 2 * sizeof(Value) + name.size() + value.size();
    if (!budget.check_row_size(bytes)) return;
    fields.emplace_back(name);
    fields.emplace_back(value);
  };
  load_all(key, dialect_, keep, &work);
  return Value(std::move(fields));
}

}  // namespace redraft::search::aggregate
