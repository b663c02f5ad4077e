# The node, which owns the clients and the group.
add_library(replica
  cluster_member.cc leader_priority.cc maintenance.cc node.cc node_actions.cc node_views.cc replica.cc skip_requests.cc
  bootstrap_commands.cc job_commands.cc leader_spread.cc degraded_leader.cc health_check.cc symptom.cc shard_services.cc
  node_actions_settings.cc)
target_link_libraries(replica PUBLIC clients shards group PRIVATE fmt::fmt)
