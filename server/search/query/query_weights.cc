#include "server/search/query/query_weights.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace redraft::search {
namespace {

bool is_plain_group(const Clause& clause) {
  return (clause.kind == Clause::Kind::kAnd || clause.kind == Clause::Kind::kOr) && !clause.slop && !clause.in_order;
}

// If the first or second operand is a group of the same kind, the others join that group and get its weight.
void join_groups(Clause& clause) {
  std::vector<Clause>& operands = clause.children;
  for (std::size_t i = 0; i < 2; ++i) {
    if (operands[i].kind != clause.kind || !is_plain_group(operands[i]) || operands[i].names_field) continue;
    Clause group = std::move(operands[i]);
    operands.erase(operands.begin() + static_cast<std::ptrdiff_t>(i));
    std::ranges::move(operands, std::back_inserter(group.children));
    operands = std::move(group.children);
    if (clause.weight == 1) clause.weight = group.weight;
    return;
  }
}

}  // namespace

void place_weights(Clause& clause) {
  for (Clause& child : clause.children) place_weights(child);
  if (is_plain_group(clause)) join_groups(clause);
  // The weight of an optional clause replaces its operand's, unless that is the weight of one form of a word.
  if (clause.kind == Clause::Kind::kOptional && clause.children[0].stem.empty()) clause.children[0].weight = 1;
}

}  // namespace redraft::search
