# Import, export, backup, restore, check, dump-log and recover, for redraft-admin and as modes of redraft-server.
add_library(tools
  directory_owner.cc log_listing.cc offline_tools.cc output_file.cc server_usage.cc tool_options.cc utc_time.cc
  backup/backup_directory.cc backup/backup_manifest.cc backup/backup_tool.cc backup/shard_snapshots.cc
  restore/archive_check.cc restore/archive_source.cc restore/archived_cluster.cc restore/archived_node.cc
  restore/backup_source.cc restore/backup_stream.cc restore/consistent_cut.cc restore/instant_search.cc
  restore/lineage.cc restore/new_group.cc restore/restore_tool.cc restore/settlement.cc restore/shard_replay.cc
  restore/snapshot_head.cc restore/source.cc
  transfer/exporter.cc transfer/importer.cc transfer/module_notes.cc transfer/rdb_joiner.cc)
target_link_libraries(tools PUBLIC net redis_link snapshot PRIVATE fmt::fmt)

# Only redraft-admin uses these. They wait for servers and disks, so optimizing them would only make the build slower.
add_library(admin_tools
  console.cc read_progress.cc
  cluster/cluster.cc cluster/newcomer.cc cluster/traffic.cc cluster/node_group.cc cluster/waiting_node.cc
  restore/drill.cc restore/lazy_source.cc
  transfer/comparison.cc)
target_link_libraries(admin_tools PUBLIC tools http_answers fmt::fmt)
target_compile_options(admin_tools PRIVATE -O0)
