#include "server/search/aggregate/source.h"

#include <cmath>

namespace redraft::search::aggregate {

Result<Source> Source::make(const Definition& definition, Kind kind, std::string_view identifier, int dialect) {
  Source source;
  source.kind_ = kind;
  source.dialect_ = dialect;
  if (!source.needs_key() || kind == Kind::kAllFields) return source;

  Result<Loader> loader = Loader::make_for_reply(definition, identifier, dialect, kind == Kind::kAttribute);
  if (!loader) return loader.error();
  source.loader_ = *std::move(loader);
  const std::optional<std::size_t> position = source.loader_.field();
  const bool is_numeric = position && definition.fields[*position].kind == FieldKind::kNumeric;
  source.first_value_ = definition.is_json() && kind >= Kind::kTyped && (dialect >= 3 || is_numeric);
  return source;
}

Value Source::read(const Hit& hit, const store::Key* key, LoadWork& work, Budget& budget) const {
  if (kind_ == Kind::kKey) return Value(hit.key);
  if (kind_ == Kind::kScore) return Value(hit.score);
  if (kind_ == Kind::kDistance) return std::isnan(hit.distances[distance]) ? Value() : Value(hit.distances[distance]);
  if (kind_ == Kind::kAllFields) return read_all(*key, work, budget);
  if (kind_ != Kind::kStored) return loader_.load_value(*key, work, first_value_);
  std::optional<std::string> text = loader_.load_stored(*key, &work);
  return text ? Value(*std::move(text)) : Value();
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
