#include "server/search/aggregate/columns.h"

#include "server/search/aggregate/budget.h"

namespace redraft::search::aggregate {

Columns::Property& Columns::declare(std::string_view name, std::optional<Source::Kind> kind,
                                    std::string_view identifier) {
  const auto [entry, is_new] = positions_.emplace(name, properties_.size());
  if (is_new) properties_.emplace_back();
  return properties_[entry->second] = Property{std::string(name), kind, std::string(identifier), 0, std::nullopt};
}

void Columns::add_score() {
  declare("__score", Source::Kind::kScore);
}

void Columns::add_distances(const Query& query) {
  for (std::size_t i = 0; i < query.distance_names.size(); ++i) {
    declare(query.distance_names[i], Source::Kind::kDistance).distance = i;
  }
}

void Columns::load(std::string_view identifier, std::string_view name) {
  if (has(name)) return;  // as in Redis, the first property of a name counts
  const auto known = positions_.find(identifier);
  const Property earlier = known == positions_.end() ? Property() : properties_[known->second];
  if (earlier.kind == Source::Kind::kScore || earlier.kind == Source::Kind::kDistance) {
    declare(name, earlier.kind).distance = earlier.distance;
  } else {
    declare(name, identifier == "__key" ? Source::Kind::kKey : Source::Kind::kField, identifier);
  }
}

Result<std::size_t> Columns::new_slot() {
  if (width_ < kColumnsMax) return width_++;
  return invalid_input(std::string("ERR The aggregation has more columns than ").append(std::to_string(kColumnsMax)));
}

Result<std::size_t> Columns::add_source(const Property& property, Source::Kind kind) {
  const Result<std::size_t> slot = new_slot();
  if (!slot) return slot;
  Result<Source> source = Source::make(definition_, kind, property.identifier, dialect_);
  if (!source) return source.error();
  source->slot = *slot;
  source->distance = property.distance;
  sources_.push_back(*std::move(source));
  return slot;
}

Result<std::size_t> Columns::resolve(std::string_view name) {
  if (!has(name)) {
    if (grouped_) return invalid_at("ERR Property ", name, " not loaded nor in pipeline");
    if (name == "__key") {
      declare(name, Source::Kind::kKey);
    } else if (load_all_ && (!definition_.is_json() || name == "$")) {
      declare(name, Source::Kind::kStored, name);
    } else if (definition_.find_field(name)) {
      declare(name, Source::Kind::kAttribute, name);
    } else {
      return invalid_at("ERR Property ", name, " not loaded nor in schema");
    }
  }
  Property& property = properties_[positions_.find(name)->second];
  if (!property.slot) {
    const Result<std::size_t> slot = add_source(property, property.is_loaded() ? Source::Kind::kTyped : *property.kind);
    if (!slot) return slot;
    property.slot = *slot;
  }
  return *property.slot;
}

Result<std::size_t> Columns::define(std::string_view name) {
  const Result<std::size_t> slot = new_slot();
  if (slot) declare(name, std::nullopt).slot = *slot;
  return slot;
}

void Columns::begin_groups() {
  scan_width_ = scan_width();
  grouped_ = true;
  width_ = 0;
  properties_.clear();
  positions_.clear();
}

Result<Layout> Columns::finish() {
  Layout layout;
  layout.hidden_fields = hidden_fields(definition_);
  for (const Property& property : properties_) {
    // The reply shows a loaded field in full, and not only the first value that steps have used.
    const bool ready = property.slot && !property.is_loaded();
    const Result<std::size_t> slot = ready ? *property.slot : add_source(property, *property.kind);
    if (!slot) return slot.error();
    if (std::ranges::count(layout.hidden_fields, property.name) == 0) layout.columns.push_back({property.name, *slot});
  }
  if (load_all_ && !grouped_) {
    const Result<std::size_t> slot = add_source(Property(), Source::Kind::kAllFields);
    if (!slot) return slot.error();
    layout.all_fields_slot = *slot;
  }
  return layout;
}

}  // namespace redraft::search::aggregate
