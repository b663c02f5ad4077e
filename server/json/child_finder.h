#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "server/json/budget.h"
#include "server/json/value.h"

namespace redraft::json {

// Looks up many children of one container. It scans for each child until that has cost as much as an index of all.
class ChildFinder {
 public:
  // The budget must outlive this object. No index is built that would need more than `memory_max` nominal bytes.
  ChildFinder(const Value& container, Budget& budget, std::uint64_t memory_max);

  // Requires an object. The name is escaped as in canonical text.
  [[nodiscard]] std::optional<Value> find(std::string_view name);
  // Requires an array.
  [[nodiscard]] std::optional<Value> at(std::size_t index);
  // Returns the number of children, which are counted only once.
  [[nodiscard]] std::size_t size();
  [[nodiscard]] std::uint64_t memory() const { return (members_.size() + elements_.size()) * kNominalEntryBytes; }

 private:
  static constexpr std::uint64_t kNominalEntryBytes = 96;

  // Counts a lookup, and builds the index when it is due. Returns true if there is an index.
  [[nodiscard]] bool use_index();

  Value container_;
  Budget& budget_;
  std::uint64_t spent_before_;
  std::uint64_t index_size_max_;
  std::size_t lookups_ = 0;
  std::optional<std::size_t> size_;
  std::map<std::string_view, Value> members_;
  std::vector<Value> elements_;
};

}  // namespace redraft::json
