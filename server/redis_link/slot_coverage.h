#pragma once

#include <cstddef>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "server/redis_link/key_census.h"

namespace redraft::redis_link {

// The answer to whether the inputs of an import are the dumps of a whole Redis Cluster, each of them once.
//
// A dump does not say which slots its master served. The nodes.json of `redis-cli --cluster backup` does, and is used
// if it is there. Otherwise the keys decide: they spread over all slots, so a long range of slots without any key means
// that a dump is missing. Inputs from servers that were no cluster have no such range, and pass.
struct SlotCoverage {
  std::string problem;             // why the import would be incomplete; empty if nothing speaks for that
  std::vector<std::string> notes;  // sentences for the operator
  std::set<std::size_t> repeated;  // the positions of inputs that have the same data as an earlier one

  // `node_lists` has the paths of the nodes.json files that describe the inputs.
  [[nodiscard]] static SlotCoverage of(std::span<const KeyCensus> inputs, const std::set<std::string>& node_lists);
};

// Returns whether the file is named as `redis-cli --cluster backup` names a master's dump.
[[nodiscard]] bool is_named_by_redis_cli(const std::string& path);

}  // namespace redraft::redis_link
