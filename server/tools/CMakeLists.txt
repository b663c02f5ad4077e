# Import, export, backup, restore, check, dump-log and recover, for redraft-admin and as modes of redraft-server.
add_library(tools
  backup_tool.cc directory_owner.cc exporter.cc importer.cc module_notes.cc log_listing.cc offline_tools.cc output_file.cc
  restore_tool.cc server_usage.cc tool_options.cc utc_time.cc
  backup_directory.cc backup_manifest.cc rdb_joiner.cc shard_loader.cc shard_snapshots.cc)
target_link_libraries(tools PUBLIC net redis_link snapshot PRIVATE fmt::fmt)
