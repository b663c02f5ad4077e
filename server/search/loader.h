#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/regex/legacy.h"
#include "server/search/definition.h"
#include "server/search/rows/value.h"

namespace redraft::store {
class Breather;
class Key;
}  // namespace redraft::store
namespace redraft::json {
class Path;
}

namespace redraft::search {

// The cost of some loads.
struct LoadWork {
  store::Breather* breather = nullptr;        // long loads yield to it
  std::uint64_t path_steps_max = UINT64_MAX;  // for each load, if it is below the limit for all paths
  MemoryMax memory_max = {};                  // for the matches of a path, and for their text
  std::size_t steps = 0;
  std::optional<Error> error = {};  // set if a path has exceeded its limits, in which case the load returns nothing
};

// Reads one attribute, hash field or JSON path from keys, for RETURN, SORTBY and LOAD.
class Loader {
 public:
  // `name` has no leading `@`. It is an attribute of the schema, or else a hash field or a JSON path. The function
  // fails for a malformed path.
  [[nodiscard]] static Result<Loader> make(const Definition& definition, std::string_view name, int dialect,
                                           regex::Engine engine = regex::Engine::kMatcher);
  // As `make`, for a value that a reply shows. A NUMERIC attribute and a JSON number are read as numbers, and `__key`
  // is the key's name. With `normalizes`, an attribute for which `is_normalized` holds is in lower case.
  [[nodiscard]] static Result<Loader> make_for_reply(const Definition& definition, std::string_view name, int dialect,
                                                     bool normalizes = false);

  // Returns the position in the schema, if the name is an attribute or the identifier of one.
  [[nodiscard]] std::optional<std::size_t> field() const { return field_; }

  // Requires a key of the definition's type. For JSON, dialects 1 and 2 give the first match: a string without quotes,
  // a boolean as 1 or 0, nothing for null, and anything else as JSON text. Dialect 3 gives a JSON array of all matches.
  [[nodiscard]] std::optional<std::string> load_stored(const store::Key& key, LoadWork* work = nullptr) const;
  // As `load_stored`, but keeps the type of a number and of a JSON null. `only_first` is as in `load_first`.
  [[nodiscard]] Value load_value(const store::Key& key, LoadWork& work, bool only_first = false) const;
  // Returns the text of `load_value`, or nothing for null.
  [[nodiscard]] std::optional<std::string> load(const store::Key& key, LoadWork* work) const;
  // Returns the first scalar value in any dialect, and looks into an array to find it. Sorting uses this.
  [[nodiscard]] std::optional<std::string> load_first(const store::Key& key, LoadWork* work = nullptr) const;

 private:
  std::optional<std::size_t> field_;
  std::string identifier_;
  std::shared_ptr<const json::Path> path_;
  bool all_matches_ = false;
  bool is_key_name_ = false;
  bool is_numeric_ = false;
  bool folds_case_ = false;
};

// Returns true if sorting and aggregation see the attribute in lower case.
[[nodiscard]] bool is_normalized(const Definition& definition, const Field& field);
// Returns the names that no reply shows, because those fields only tell the index how to treat a key.
[[nodiscard]] std::vector<std::string> hidden_fields(const Definition& definition);

// Visits every field of a hash, or the name `$` with the text of a JSON document.
void load_all(const store::Key& key, int dialect,
              const std::function<void(std::string_view name, std::string_view value)>& visit,
              LoadWork* work = nullptr);

}  // namespace redraft::search
