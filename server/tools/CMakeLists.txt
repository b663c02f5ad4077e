# The modes of redraft-server that start no node: import, export, backup, restore, check, dump-log and recover.
add_library(tools
  archive_dump.cc backup_tool.cc directory_owner.cc exporter.cc importer.cc offline_tools.cc output_file.cc
  restore_tool.cc tool_options.cc utc_time.cc)
target_link_libraries(tools PUBLIC net redis_link snapshot PRIVATE fmt::fmt)
