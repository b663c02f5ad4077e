#include "server/json/merge.h"

#include <algorithm>
#include <span>
#include <utility>

#include "server/json/child_finder.h"
#include "server/json/long_text.h"

namespace redraft::json {
namespace {

void append_member_name(const Value& member, std::string& to, const Budget& budget) {
  append_long(to, {member.begin_with_name().at, member.begin().at}, &budget);
}

void merge_one(const Value& target, const Value& patch, Edits& edits) {
  Budget& budget = edits.budget();
  if (!patch.is_object()) {
    if (patch.is_null() && target.begin_with_name() != target.begin()) return edits.remove(target, target);
    return edits.replace(target, {patch.begin().at, patch.end(&budget).at});
  }
  std::string added;
  if (!target.is_object()) {
    append_merged(patch, added, budget);
    return edits.replace(target, edits.keep(std::move(added)));
  }
  ChildFinder finder(target, budget, edits.memory_left());
  std::size_t removed = 0;
  for (auto member = patch.first(&budget); member && !edits.failed(); member = member->next(&budget)) {
    budget.spend_on_text(member->escaped_name().size());
    if (const std::optional<Value> found = finder.find(member->escaped_name())) {
      merge_one(*found, *member, edits);
      if (member->is_null()) ++removed;
    } else if (!member->is_null()) {
      added += ',';
      append_member_name(*member, added, budget);
      append_merged(*member, added, budget);
    }
  }
  if (added.empty()) return;
  const bool any_remains = target.at(removed, &budget).has_value();
  edits.append(target, edits.keep(std::move(added)).substr(any_remains ? 0 : 1));
}

// Requires distinct targets in document order.
Status merge_all(std::span<const Value> targets, const Value& patch, Edits& edits) {
  Budget& budget = edits.budget();
  while (!targets.empty() && !edits.failed()) {
    const Value& outer = targets.front();
    std::size_t count = 1;
    if (targets.size() > 1) {
      const Position end = outer.end(&budget);
      while (count < targets.size() && targets[count].begin() < end) ++count;
    }
    if (count == 1 || !patch.is_object()) {
      merge_one(outer, patch, edits);
    } else {
      // The edits of nested targets could contradict each other, so the outer one is patched in a copy.
      Edits inner(outer, budget, edits.memory_left());
      if (Status merged = merge_all(targets.subspan(1, count - 1), patch, inner); !merged) return merged;
      if (Status finished = inner.finish(); !finished) return finished;
      if (Status fits = inner.check_result_fits(); !fits) return fits;
      const std::string text = inner.result();
      Edits own(Value(text), budget, inner.memory_left());
      merge_one(Value(text), patch, own);
      if (Status finished = own.finish(); !finished) return finished;
      if (Status fits = own.check_result_fits(); !fits) return fits;
      edits.replace(outer, edits.keep(own.result()));
    }
    targets = targets.subspan(count);
  }
  return Done{};
}

}  // namespace

Status merge(std::vector<Value> targets, const Value& patch, Edits& edits) {
  Budget pace(Budget::kUnlimited, [&] { edits.budget().yield(); });
  std::ranges::sort(targets, [&](const Value& a, const Value& b) { return pace.spend(1), a.begin() < b.begin(); });
  const auto same = [](const Value& a, const Value& b) { return a.begin() == b.begin(); };
  targets.erase(std::unique(targets.begin(), targets.end(), same), targets.end());
  return merge_all(targets, patch, edits);
}

void append_merged(const Value& patch, std::string& to, Budget& budget) {
  if (!patch.is_object()) return patch.append_text(to, &budget);
  char separator = '{';
  for (auto member = patch.first(&budget); member && !budget.exhausted(); member = member->next(&budget)) {
    if (member->is_null()) continue;
    to += std::exchange(separator, ',');
    append_member_name(*member, to, budget);
    append_merged(*member, to, budget);
  }
  to += separator == '{' ? "{}" : "}";
}

}  // namespace redraft::json
