#include "server/replica/local/node_names.h"

#include "server/replica/node_name.h"

namespace redraft::replica::local {

std::string node_name(const NodeView& view, std::uint64_t node) {
  if (const auto kept = view.kept_names.find(node); kept != view.kept_names.end()) return kept->second;
  return forty_digits("node", view.cluster_id, node);
}
std::string shard_name(const NodeView& view) {
  return forty_digits("shard", view.cluster_id, 0);
}
std::string replication_name(const NodeView& view) {
  return forty_digits("replication", view.cluster_id, 0);
}
std::string run_name(const NodeView& view) {
  return forty_digits("run", view.cluster_id, view.node * 0x9e3779b97f4a7c15u + view.boot);
}
std::uint64_t slot_owner(const NodeView& view) {
  return view.leader != 0 ? view.leader : view.last_leader;
}

}  // namespace redraft::replica::local
