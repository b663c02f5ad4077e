# Two-phase commit between shards, cross-shard reads and slot moves.
add_library(commit_protocol
  attempts.cc commit_protocol.cc coordinator.cc fetched_values.cc participant.cc
  remote_reads.cc slot_copy.cc slot_mover.cc step_channel.cc
  key_readiness.cc key_waits.cc remote_queries.cc whole_shards.cc large_values.cc value_copy.cc)
target_link_libraries(commit_protocol PUBLIC group PRIVATE fmt::fmt)

# This group as one shard of a larger cluster.
add_library(shards
  admin_commands.cc control_calls.cc control_plane.cc group_change.cc home_shard.cc map_gossip.cc shard_envelope.cc shard_joining.cc
  reattachment.cc shard_leaving.cc shard_map.cc shard_reports.cc shard_router.cc shard_routes.cc)
target_link_libraries(shards PUBLIC group PRIVATE fmt::fmt)

# What spans all shards but involves no keys: users and settings, PUBLISH, and the requests that start slot moves.
add_library(shard_services
  admin_requests.cc catalog_service.cc job_messages.cc job_service.cc rebalance_plan.cc rebalancer.cc
  shard_publisher.cc)
target_link_libraries(shard_services PUBLIC group PRIVATE fmt::fmt)

# Searches, and changes of their indexes, that span all shards.
add_library(shard_search index_changes.cc remote_scans.cc scan_messages.cc shard_scans.cc)
target_link_libraries(shard_search PUBLIC commit_protocol shard_services)
