#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/result.h"
#include "server/regex/legacy.h"
#include "server/search/aggregate/expression.h"
#include "server/search/definition.h"
#include "server/search/loader.h"

namespace redraft::search {

inline constexpr std::size_t kFilterBytesMax = 16'384;
inline constexpr std::size_t kFilterPropertiesMax = 64;

// The FILTER, the SCORE_FIELD and the LANGUAGE_FIELD of a definition. FT.DROPINDEX deletes the keys that pass the
// filter, so a verdict depends only on the key and the definition, and is the same on every node.
class KeyRules {
 public:
  enum class Verdict : std::uint8_t { kPasses, kFails, kTooCostly };
  // Redis does not index a key for which the filter fails with an error, as `strlen(@a) > 1 || @b` does without `a`.
  enum class Rules : std::uint8_t {
    kIndex,   // Redis's verdict, and the legacy verdict after an error
    kRedis,   // the key passes only by Redis's rules
    kLegacy,  // the verdict of feature level 3
  };

  // `engine` runs the regular expressions in the paths that the filter reads.
  [[nodiscard]] static Result<KeyRules> make(const Definition& definition,
                                             regex::Engine engine = regex::Engine::kMatcher);

  // These functions require a key of the definition's type. Every key passes if there is no filter.
  [[nodiscard]] Verdict test(const store::Key& key, store::Breather& breather, Rules rules = Rules::kIndex) const;
  // Returns nothing if there is no SCORE_FIELD, and the definition's score if the key has no valid one.
  [[nodiscard]] std::optional<double> score(const store::Key& key, store::Breather& breather) const;
  // Returns nothing unless the key's LANGUAGE_FIELD names a supported language.
  [[nodiscard]] std::optional<std::string> language(const store::Key& key, store::Breather& breather) const;

 private:
  struct Property {
    std::optional<Loader> loader;  // none for the key's name
    bool is_numeric = false;
  };

  [[nodiscard]] Status compile_filter(const Definition& definition, regex::Engine engine);

  std::optional<aggregate::Expression> filter_;
  std::optional<aggregate::Expression> legacy_filter_;  // the same text in the legacy grammar
  std::vector<Property> properties_;                    // in the order of the filter's slots
  std::optional<Loader> score_loader_;
  std::optional<Loader> language_loader_;
  double default_score_ = 1;
};

}  // namespace redraft::search
