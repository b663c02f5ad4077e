# This group as one shard of a larger cluster: the map, and the links to the other shards.
add_library(shard_map shard_map.cc
  link/link_identity.cc link/link_window.cc link/shard_calls.cc link/shard_router.cc link/shard_routes.cc
  map/admin_commands.cc map/control_plane.cc map/group_change.cc map/home_shard.cc map/map_gossip.cc
  map/identity_check.cc map/reattachment.cc map/shard_joining.cc map/shard_leaving.cc map/shard_reports.cc
  map/detached_copy.cc map/slot_claims.cc)
target_link_libraries(shard_map PUBLIC group PRIVATE fmt::fmt)

# The work that spans shards: cross-shard commands, slot moves, users and settings, PUBLISH and searches.
add_library(shards
  commit/attempts.cc commit/commit_protocol.cc commit/coordinator.cc commit/fetched_values.cc commit/key_readiness.cc
  commit/key_waits.cc commit/participant.cc commit/remote_queries.cc commit/remote_reads.cc commit/step_channel.cc
  commit/lock_checks.cc commit/whole_shards.cc commit/write_pauses.cc
  moves/job_service.cc moves/large_values.cc moves/rebalance_plan.cc moves/rebalancer.cc
  moves/slot_copy.cc moves/slot_mover.cc moves/stream_copy.cc moves/value_copy.cc
  services/catalog_service.cc services/index_changes.cc services/message_forwarder.cc services/remote_scans.cc
  services/shard_publisher.cc services/shard_scans.cc)
target_link_libraries(shards PUBLIC shard_map PRIVATE fmt::fmt)
