#include "server/json/child_finder.h"

#include <algorithm>

#include "server/json/path.h"

namespace redraft::json {

ChildFinder::ChildFinder(const Value& container, Budget& budget, std::uint64_t memory_max)
    : container_(container),
      budget_(budget),
      spent_before_(budget.spent()),
      index_size_max_(std::min<std::uint64_t>(Path::kMatchesMax, memory_max / kNominalEntryBytes)) {}

std::size_t ChildFinder::size() {
  if (!size_) size_ = container_.size(&budget_);
  return *size_;
}

bool ChildFinder::use_index() {
  constexpr std::size_t kLookupsWithoutIndex = 64;
  constexpr std::uint64_t kStepsPerChild = 32;
  if (memory() == 0) {
    if (++lookups_ < kLookupsWithoutIndex || size() == 0 || size() > index_size_max_) return false;
    if (budget_.spent() - spent_before_ <= size() * kStepsPerChild) return false;
    for (auto child = container_.first(&budget_); child; child = child->next(&budget_)) {
      budget_.spend(kStepsPerChild);
      if (container_.is_object()) {
        members_.emplace(child->escaped_name(), *child);
      } else {
        elements_.push_back(*child);
      }
    }
  }
  budget_.spend(kStepsPerChild);
  return true;
}

std::optional<Value> ChildFinder::find(std::string_view name) {
  if (!use_index()) return container_.find_escaped(name, &budget_);
  const auto found = members_.find(name);
  return found == members_.end() ? std::nullopt : std::optional(found->second);
}

std::optional<Value> ChildFinder::at(std::size_t index) {
  if (!use_index()) return container_.at(index, &budget_);
  return index < elements_.size() ? std::optional(elements_[index]) : std::nullopt;
}

}  // namespace redraft::json
