#include "server/search/schema_check.h"

#include <algorithm>
#include <string>
#include <utility>

#include "server/search/field_path.h"
#include "server/search/geo.h"
#include "server/search/index/field_indexes.h"
#include "server/search/syntax.h"
#include "server/store/hash.h"
#include "server/store/json.h"
#include "server/store/key.h"

namespace redraft::search {
namespace {

// Redis splits a point at its first space or comma, and allows no other text after a number.
bool is_point_in_redis(std::string_view text) {
  if (!GeoPoint::parse(text) || trim_spaces(text) != text) return false;
  const std::size_t split = text.find_first_of(" ,");
  return parse_number(text.substr(0, split)) && parse_number(trim_spaces(text.substr(split + 1)));
}

bool hash_value_fits(const Field& field, std::string_view value) {
  if (field.kind == FieldKind::kNumeric) return parse_number(value).has_value();
  if (field.kind == FieldKind::kVector) return value.size() == space_of(field).blob_size();
  return field.kind != FieldKind::kGeo || is_point_in_redis(value);
}

bool json_vector_fits(const Field& field, const json::Value& value, json::Budget& budget) {
  const VectorSpace space = space_of(field);
  std::vector<double> numbers;
  budget.spend(space.dimension);
  if (!value.read_numbers(numbers, space.dimension) || !Vector::from_numbers(space, numbers)) return false;
  if (space.type != VectorType::kInt8 && space.type != VectorType::kUint8) return true;
  return value.text().find_first_of(".e") == std::string::npos;
}

// Checks one of several values of a field, among which Redis accepts neither an array nor a boolean.
bool json_item_fits(const Field& field, const json::Value& value, json::Budget& budget) {
  if (!budget.spend(1)) return false;
  if (value.is_null()) return true;
  if (field.kind == FieldKind::kVector) return json_vector_fits(field, value, budget);
  if (field.kind == FieldKind::kNumeric) return value.is_number();
  if (!value.is_string()) return false;
  if (field.kind != FieldKind::kGeo) return true;
  std::string scratch;
  return is_point_in_redis(value.string(scratch, &budget));
}

bool json_field_fits(const Field& field, const json::Path& path, const json::Value& root, json::Budget& budget) {
  std::vector<json::Value> matches;
  if (!path.select(root, matches, budget)) return false;
  if (matches.size() == 1 && field.kind == FieldKind::kTag && matches.front().is_boolean()) return true;
  if (matches.size() != 1 || field.kind == FieldKind::kVector || !matches.front().is_array()) {
    return std::ranges::all_of(matches, [&](const json::Value& match) { return json_item_fits(field, match, budget); });
  }
  for (auto element = matches.front().first(&budget); element; element = element->next(&budget)) {
    if (!json_item_fits(field, *element, budget)) return false;
  }
  return true;
}

}  // namespace

SchemaCheck::SchemaCheck(const Definition& definition) : definition_(definition) {
  if (!definition.is_json()) return;
  for (const Field& field : definition.fields) {
    Result<json::Path> path = parse_field_path(field.identifier);
    paths_.push_back(path ? std::optional(*std::move(path)) : std::nullopt);
  }
}

bool SchemaCheck::fits(const store::Key& key, store::Breather& breather) const {
  if (!definition_.is_json()) {
    const auto& hash = static_cast<const store::Hash&>(*key.object());
    return std::ranges::all_of(definition_.fields, [&](const Field& field) {
      store::NumberText scratch;
      const std::optional<std::string_view> value = hash.get(field.identifier, scratch);
      return !value || hash_value_fits(field, *value);
    });
  }
  // The paths get as many steps as they do in the index. A key for which they need more is not indexed.
  json::Budget budget(json_steps_for_key(key.size(), paths_.size()), [&breather] { breather.breathe(); });
  const json::Value root = store::JsonView(key).root();
  for (std::size_t i = 0; i < paths_.size(); ++i) {
    if (!paths_[i] || !json_field_fits(definition_.fields[i], *paths_[i], root, budget)) return false;
  }
  return true;
}

}  // namespace redraft::search
