#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/search/aggregate/source.h"
#include "server/search/definition.h"
#include "server/search/query/query.h"

namespace redraft::search::aggregate {

// A column of the reply.
struct Column {
  std::string name;
  std::size_t slot = 0;
};

// What the rows of the reply consist of.
struct Layout {
  std::vector<Column> columns;
  std::optional<std::size_t> all_fields_slot;  // for LOAD *: an array of names and values
  std::vector<std::string> hidden_fields;
};

// Tracks which properties exist at each point of a pipeline while it is parsed, and what the scan must load for them.
// A field is loaded only if a step uses it or the reply shows it.
class Columns {
 public:
  // `definition` must outlive the object.
  Columns(const Definition& definition, int dialect) : definition_(definition), dialect_(dialect) {}

  // These functions declare the properties that documents have. They come before all steps.
  void add_score();
  void add_distances(const Query& query);
  void load(std::string_view identifier, std::string_view name);
  void load_all() { load_all_ = true; }

  // Returns the slot from which a step reads the property. Until the first GROUPBY, an attribute needs no LOAD.
  [[nodiscard]] Result<std::size_t> resolve(std::string_view name);
  // Returns a new slot for a computed property, which replaces any earlier one of that name.
  [[nodiscard]] Result<std::size_t> define(std::string_view name);
  [[nodiscard]] bool has(std::string_view name) const { return positions_.contains(name); }
  // Forgets all properties. The following calls of `define` describe the rows that a GROUPBY produces.
  void begin_groups();

  // Ends the parsing. `sources` and `scan_width` are complete afterwards.
  [[nodiscard]] Result<Layout> finish();
  [[nodiscard]] std::vector<Source> take_sources() { return std::move(sources_); }
  [[nodiscard]] std::size_t scan_width() const { return grouped_ ? scan_width_ : width_; }

 private:
  struct Property {
    std::string name;
    std::optional<Source::Kind> kind;  // none for a computed property
    std::string identifier;            // of a field
    std::size_t distance = 0;
    std::optional<std::size_t> slot;  // once a step uses the property

    [[nodiscard]] bool is_loaded() const { return kind == Source::Kind::kField || kind == Source::Kind::kStored; }
  };

  Property& declare(std::string_view name, std::optional<Source::Kind> kind, std::string_view identifier = {});
  [[nodiscard]] Result<std::size_t> new_slot();
  [[nodiscard]] Result<std::size_t> add_source(const Property& property, Source::Kind kind);

  const Definition& definition_;
  int dialect_;
  bool load_all_ = false;
  bool grouped_ = false;
  std::vector<Property> properties_;
  std::map<std::string, std::size_t, std::less<>> positions_;  // in properties_
  std::vector<Source> sources_;
  std::size_t width_ = 0;
  std::size_t scan_width_ = 0;
};

}  // namespace redraft::search::aggregate
