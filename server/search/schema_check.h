#pragma once

#include <optional>
#include <vector>

#include "server/json/path.h"
#include "server/search/definition.h"
#include "server/store/breather.h"

namespace redraft::store {
class Key;
}

namespace redraft::search {

// Decides whether Redis would index a key's values, which FT.DROPINDEX needs because Redis deletes only indexed keys.
// The answer depends on the key and the definition alone, so it may enter replicated state, and changing it needs a new
// feature level. Where Redis is stricter than our indexes, or where its versions differ, the key does not fit.
class SchemaCheck {
 public:
  // The definition must outlive this object.
  explicit SchemaCheck(const Definition& definition);

  // Requires a key of the definition's type.
  [[nodiscard]] bool fits(const store::Key& key, store::Breather& breather) const;

 private:
  const Definition& definition_;
  std::vector<std::optional<json::Path>> paths_;  // for each field of a JSON index; none if it cannot be parsed
};

}  // namespace redraft::search
