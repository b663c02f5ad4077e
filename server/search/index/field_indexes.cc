#include "server/search/index/field_indexes.h"

#include <algorithm>

#include "base/check.h"
#include "server/search/field_path.h"
#include "server/search/geo.h"
#include "server/search/syntax.h"
#include "server/store/hash.h"
#include "server/store/json.h"
#include "server/store/key.h"

namespace redraft::search {
namespace {

constexpr std::size_t kDocumentVectorBytesMax = std::size_t{1} << 30;

template <class Buffer>
void release_if_large(Buffer& buffer) {
  if (buffer.capacity() > 4096) Buffer().swap(buffer);
}

std::unique_ptr<Graph> make_graph(VectorStore& vectors, const VectorOptions& given) {
  const GraphOptions usual;
  return std::make_unique<Graph>(
      vectors, GraphOptions{given.tuning_or("M", usual.degree), given.tuning_or("EF_CONSTRUCTION", usual.build_width),
                            given.tuning_or("EF_RUNTIME", usual.width)});
}

}  // namespace

VectorSpace space_of(const Field& field) {
  const std::optional<VectorType> type = parse_vector_type(field.vector.type);
  const std::optional<Metric> metric = parse_metric(field.vector.metric);
  ensure(type && metric, "a vector field has a type and a metric that were checked by parse_create");
  return {*type, *metric, field.vector.dimensions};
}

FieldIndexes::FieldIndexes(const Definition& definition, const std::uint64_t& seed, store::Breather& breather)
    : definition_(definition),
      breather_(breather),
      steps_(breather),
      words_(definition, seed),
      fields_(definition.fields.size()),
      hash_values_(definition.fields.size()) {
  for (std::size_t i = 0; i < fields_.size(); ++i) {
    const Field& field = definition.fields[i];
    if (field.kind == FieldKind::kTag) fields_[i].tags = std::make_unique<Dictionary>(seed);
    if (field.kind == FieldKind::kVector) fields_[i].vectors = std::make_unique<VectorStore>(space_of(field));
    if (definition.has_graph(field)) fields_[i].graph = make_graph(*fields_[i].vectors, field.vector);
    if (!definition.is_json()) continue;
    // A path that this release cannot parse makes every document an indexing failure.
    if (Result<json::Path> path = parse_field_path(field.identifier)) fields_[i].path = *std::move(path);
  }
}

std::size_t FieldIndexes::memory() const {
  std::size_t bytes = words_.dictionary().memory() + missing_memory_;
  for (const OfField& field : fields_) {
    bytes += sizeof(OfField) + field.numbers.memory();
    if (field.tags != nullptr) bytes += field.tags->memory();
    if (field.vectors != nullptr) bytes += field.vectors->memory();
    if (field.graph != nullptr) bytes += field.graph->nodes().memory();
  }
  return bytes;
}

Document* FieldIndexes::add(Document header, const store::Key& key, std::optional<double> score,
                            const std::optional<std::string>& language, std::string& failure) {
  header_ = header;
  ends_.clear();
  cells_.clear();
  values_left_ = kDocumentValuesMax;
  vector_bytes_ = 0;
  words_.begin_document(language ? *language : definition_.language);
  steps_ = store::Steps(breather_);
  definition_.is_json() ? limit_json_work(key.size()) : read_hash(static_cast<const store::Hash&>(*key.object()));
  for (std::size_t i = 0; i < fields_.size(); ++i) {
    const Field& field = definition_.fields[i];
    const Outcome outcome = definition_.is_json() ? add_json_field(i, store::JsonView(key).root()) : add_hash_field(i);
    if (field.kind == FieldKind::kText) words_.end_field(cells_);
    if (field.kind == FieldKind::kTag) fields_[i].tags->add_noted(header_.id, steps_);
    ends_.push_back(static_cast<std::uint32_t>(cells_.size()) |
                    (outcome == Outcome::kMissing ? 0 : Document::kPresent));
    if (outcome == Outcome::kMissing && field.index_missing) fields_[i].missing.add({header_.id}, missing_memory_);
    if (outcome == Outcome::kUnsuitable || outcome == Outcome::kTooMany) {
      failure = outcome == Outcome::kTooMany ? "Too many values for " : "Invalid value for ";
      failure.append(kind_name(field.kind)).append(" field ").append(quoted_excerpt(field.name));
      break;
    }
  }
  words_.end_document(header_, steps_);
  if (score && failure.empty()) {
    cells_.push_back({.number = *score});
    ends_.push_back(static_cast<std::uint32_t>(cells_.size()));
  }
  Document* document = Document::make(header_, key.name(), ends_, cells_);
  shrink_buffers();
  return document;
}

// One pass over a small hash is cheaper than a lookup for each field.
void FieldIndexes::read_hash(const store::Hash& hash) {
  if (fields_.size() > 8 || hash.size() > 2 * fields_.size()) {
    for (std::size_t i = 0; i < fields_.size(); ++i) {
      hash_values_[i].value = hash.get(definition_.fields[i].identifier, hash_values_[i].number);
    }
    return;
  }
  for (HashValue& each : hash_values_) each.value.reset();
  hash.for_each([&](std::string_view name, std::string_view value) {
    HashValue* own = hash_values_.data();
    for (const Field& field : definition_.fields) {
      if (field.identifier == name) {
        own->value = value;
        // The text of an integer lies in a buffer that the next field overwrites.
        if (!value.empty() && value.size() <= resp::kIntegerTextMax && value[0] <= '9') {
          own->value = {own->number.data(), value.copy(own->number.data(), value.size())};
        }
      }
      ++own;
    }
  });
}

// Paths can select one value millions of times, so a small key could otherwise take minutes and gigabytes. The limits
// depend only on the text and the definition, so a key fails on all nodes or on none.
void FieldIndexes::limit_json_work(std::size_t text_size) {
  json_steps_left_ = json_steps_for_key(text_size, fields_.size());
  json_bytes_left_ = 1024 + text_size * kUsesOfValueMax;
}

bool FieldIndexes::take_values(std::size_t count) {
  if (values_left_ == 0) return false;
  charge_steps(values_left_, count);
  return true;
}

bool FieldIndexes::take_json_bytes(std::size_t bytes) {
  if (bytes > json_bytes_left_) return false;
  json_bytes_left_ -= bytes;
  return true;
}

FieldIndexes::Outcome FieldIndexes::add_hash_field(std::size_t field) {
  const std::optional<std::string_view>& value = hash_values_[field].value;
  if (!value) return Outcome::kMissing;
  const FieldKind kind = definition_.fields[field].kind;
  if (kind == FieldKind::kNumeric) return add_number(field, parse_number(*value));
  if (kind == FieldKind::kVector) return add_vector(field, Vector::from_blob(fields_[field].vectors->space(), *value));
  return add_string(field, *value);
}

FieldIndexes::Outcome FieldIndexes::add_json_field(std::size_t field, const json::Value& root) {
  if (!fields_[field].path) return Outcome::kUnsuitable;
  json::Budget budget(std::min(json_steps_left_, json::Path::kStepsMax), [this] { breather_.breathe(); });
  matches_.clear();
  if (!fields_[field].path->select(root, matches_, budget)) return Outcome::kTooMany;
  const bool is_vector = definition_.fields[field].kind == FieldKind::kVector;
  Outcome outcome = Outcome::kMissing;
  for (const json::Value& match : matches_) {
    if (match.is_null()) continue;
    if (is_vector || !match.is_array()) {
      outcome = add_json_value(field, match);
    } else {
      outcome = Outcome::kAdded;
      for (auto element = match.first(); element && outcome == Outcome::kAdded; element = element->next(&budget)) {
        if (!element->is_null()) outcome = add_json_value(field, *element);
        if (!budget.spend(1)) outcome = Outcome::kTooMany;
      }
    }
    if (outcome != Outcome::kAdded) break;
  }
  json_steps_left_ -= std::min(json_steps_left_, budget.spent());
  steps_.step(budget.spent() * 16);  // many short paths must yield too
  return outcome;
}

FieldIndexes::Outcome FieldIndexes::add_json_value(std::size_t field, const json::Value& value) {
  steps_.step();
  const FieldKind kind = definition_.fields[field].kind;
  // A value counts with the size of its shortest text and a comma.
  if (!take_json_bytes(2)) return Outcome::kTooMany;
  if (kind == FieldKind::kNumeric) return value.is_number() ? add_number(field, value.number()) : Outcome::kUnsuitable;
  if (kind == FieldKind::kVector) {
    const VectorSpace& space = fields_[field].vectors->space();
    elements_.clear();
    if (!value.read_numbers(elements_, space.dimension)) return Outcome::kUnsuitable;
    if (!take_json_bytes(2 * elements_.size())) return Outcome::kTooMany;
    return add_vector(field, Vector::from_numbers(space, elements_));
  }
  if (kind == FieldKind::kTag && value.is_boolean()) return add_string(field, value.token());
  if (!value.is_string()) return Outcome::kUnsuitable;
  const std::string_view text = value.string(unescaped_);
  return take_json_bytes(text.size()) ? add_string(field, text) : Outcome::kTooMany;
}

FieldIndexes::Outcome FieldIndexes::add_string(std::size_t field, std::string_view value) {
  const Field& options = definition_.fields[field];
  if (options.no_index) return Outcome::kAdded;
  if (options.kind == FieldKind::kText) {
    return words_.add_text(field, value, values_left_, steps_) ? Outcome::kAdded : Outcome::kTooMany;
  }
  return options.kind == FieldKind::kTag ? add_tags(field, value) : add_point(field, value);
}

FieldIndexes::Outcome FieldIndexes::add_tags(std::size_t field, std::string_view text) {
  const Field& options = definition_.fields[field];
  for (;;) {
    const std::size_t end = options.separator == 0 ? std::string_view::npos : text.find(options.separator);
    const std::string_view tag = options.separator == 0 ? text : trim_spaces(text.substr(0, end));
    steps_.step(tag.size());
    if (!tag.empty() || options.index_empty) {
      if (!take_values(1)) return Outcome::kTooMany;
      const std::string_view stored = options.case_sensitive ? tag : fold_case(tag, folded_, steps_);
      Term& term = fields_[field].tags->intern(stored);
      if (fields_[field].tags->note(term)) cells_.push_back({.term = &term});
    }
    if (end == std::string_view::npos) return Outcome::kAdded;
    text.remove_prefix(end + 1);
  }
}

// A field with NOINDEX keeps its cells for SORTBY.
FieldIndexes::Outcome FieldIndexes::add_number(std::size_t field, std::optional<double> number) {
  if (!number) return Outcome::kUnsuitable;
  if (!take_values(1)) return Outcome::kTooMany;
  cells_.push_back({.number = *number});
  if (!definition_.fields[field].no_index) fields_[field].numbers.insert({number_key(*number), header_.id});
  return Outcome::kAdded;
}

FieldIndexes::Outcome FieldIndexes::add_point(std::size_t field, std::string_view text) {
  const std::optional<GeoPoint> point = GeoPoint::parse(text);
  if (!point) return Outcome::kUnsuitable;
  if (!take_values(2)) return Outcome::kTooMany;
  cells_.push_back({.number = point->longitude});
  cells_.push_back({.number = point->latitude});
  fields_[field].numbers.insert({point->key(), header_.id});
  return Outcome::kAdded;
}

FieldIndexes::Outcome FieldIndexes::add_vector(std::size_t field, const std::optional<Vector>& vector) {
  if (!vector) return Outcome::kUnsuitable;
  vector_bytes_ += vector->blocks().size_bytes();
  if (!take_values(1) || vector_bytes_ > kDocumentVectorBytesMax) return Outcome::kTooMany;
  steps_.step(vector->blocks().size_bytes());
  const OfField& own = fields_[field];
  cells_.push_back(
      {.slot = own.graph ? own.graph->nodes().add(*vector, header_.id) : own.vectors->add(*vector, header_.id)});
  return Outcome::kAdded;
}

void FieldIndexes::remove(const Document& document, const DocumentTable& documents) {
  steps_ = store::Steps(breather_);
  const std::size_t count = std::min<std::size_t>(document.field_count, fields_.size());
  for (std::size_t i = 0; i < count; ++i) remove_field(i, document, documents);
  words_.remove(document, documents, steps_);
}

void FieldIndexes::remove_field(std::size_t field, const Document& document, const DocumentTable& documents) {
  const Field& options = definition_.fields[field];
  OfField& own = fields_[field];
  if (options.index_missing && !document.has(field)) own.missing.count_removal(documents, missing_memory_);
  if (options.no_index || options.kind == FieldKind::kText) return;
  const std::span<const Cell> cells = document.cells(field);
  if (options.kind == FieldKind::kTag) {
    for (const Cell& cell : cells) {
      steps_.step();
      own.tags->note(*cell.term);
    }
    return own.tags->remove_noted(documents, steps_);
  }
  for (std::size_t i = 0; i < cells.size(); ++i) {
    steps_.step();
    if (options.kind == FieldKind::kNumeric) {
      own.numbers.erase({number_key(cells[i].number), document.id});
    } else if (options.kind == FieldKind::kGeo) {
      own.numbers.erase({GeoPoint{cells[i].number, cells[i + 1].number}.key(), document.id});
      ++i;
    } else if (own.graph != nullptr) {
      own.graph->nodes().remove(cells[i].slot, document.id);
    } else {
      own.vectors->remove(cells[i].slot);
    }
  }
}

void FieldIndexes::shrink_buffers() {
  release_if_large(cells_);
  release_if_large(unescaped_);
  release_if_large(folded_);
  release_if_large(matches_);
}

bool FieldIndexes::free_some(std::size_t& steps) {
  constexpr std::size_t kStepsForVectorChunk = 1000;
  while (!fields_.empty() && steps > 0) {
    OfField& field = fields_.back();
    if (!field.numbers.free_some(steps) || (field.tags != nullptr && !field.tags->free_some(steps))) return false;
    if (field.graph != nullptr) {
      if (!field.graph->nodes().free_some()) field.graph.reset();
      charge_steps(steps, kStepsForVectorChunk);
    } else if (field.vectors != nullptr) {
      if (!field.vectors->free_some()) field.vectors.reset();
      charge_steps(steps, kStepsForVectorChunk);
    } else {
      if (field.missing.free_some(missing_memory_)) fields_.pop_back();
      charge_steps(steps, 1);
    }
  }
  return fields_.empty() && words_.free_some(steps);
}

}  // namespace redraft::search
