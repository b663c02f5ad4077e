# Node-local commands: values in, replies out; the replica is known by local/actions.h only.
add_library(local
  acl_commands.cc acl_log.cc client_commands.cc client_filter.cc cluster_commands.cc cluster_slot_stats.cc commandlog_commands.cc config_commands.cc
  connection_commands.cc debug_commands.cc failover.cc hotkeys_commands.cc info.cc info_cluster.cc
  info_persistence.cc
  cluster_administration.cc cluster_recover.cc info_search.cc info_shards.cc key_sizes.cc latency_commands.cc local.cc
  memory_commands.cc modules.cc node_names.cc poison_commands.cc proxied_clients.cc pubsub_commands.cc replicaof.cc scripting_commands.cc
  sentinel_commands.cc server_commands.cc shards.cc slot_migration_commands.cc tracking_commands.cc)
target_link_libraries(local PUBLIC subscribers state version)
