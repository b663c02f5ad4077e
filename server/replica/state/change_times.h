#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/store/store.h"

namespace redraft::replica {

// When the settings and users were last changed, so that a node can tell an older edit of its configuration. The names
// are those of ConfigLines. The record kChangeTimes has a line "hash-of-name milliseconds" for each, oldest first.
class ChangeTimes {
 public:
  // Returns the names that these arguments of AclUsers::change concern.
  [[nodiscard]] static std::vector<std::string> names_of_users(std::span<const std::string_view> change);

  explicit ChangeTimes(const store::Store& store);

  void note(std::string_view name, std::int64_t wall_ms);
  void save(store::Store& store) const;
  // Returns the time of the last change, or 0. For a name that a full record has dropped, returns an upper bound.
  [[nodiscard]] std::int64_t of(std::string_view name) const;

 private:
  std::vector<std::pair<std::string, std::int64_t>> times_;
};

}  // namespace redraft::replica
