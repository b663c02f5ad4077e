#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/result.h"
#include "server/search/aggregate/budget.h"
#include "server/search/definition.h"
#include "server/search/loader.h"
#include "server/search/rows/value.h"
#include "server/search/scan/matcher.h"

namespace redraft::search::aggregate {

// Fills one slot of a row from a matching document.
class Source {
 public:
  enum class Kind : std::uint8_t {
    kKey,
    kScore,
    kDistance,
    kField,      // a field that LOAD names
    kStored,     // a field of LOAD *, in which a number keeps its stored text
    kTyped,      // a field as steps use it, which is the first value of a JSON field with several
    kAttribute,  // as kTyped, for an attribute without LOAD. SORTABLE without UNF puts a hash's text in lower case.
    kAllFields,
  };

  [[nodiscard]] static Result<Source> make(const Definition& definition, Kind kind, std::string_view identifier,
                                           int dialect);

  [[nodiscard]] bool needs_key() const { return kind_ >= Kind::kField; }
  // `key` may be null unless `needs_key()`.
  [[nodiscard]] Value read(const Hit& hit, const store::Key* key, LoadWork& work, Budget& budget) const;

  std::size_t slot = 0;
  std::size_t distance = 0;  // the position in Hit::distances

 private:
  [[nodiscard]] Value read_all(const store::Key& key, LoadWork& work, Budget& budget) const;

  Kind kind_ = Kind::kKey;
  int dialect_ = 1;
  Loader loader_;
  bool first_value_ = false;
};

}  // namespace redraft::search::aggregate
