# Reads a Redis's data: from its replication stream (REPLICAOF), or from RDB and AOF files.
add_library(redis_link
  append_only_file.cc batch.cc bloom_defaults.cc open_items.cc manifest.cc mapped_file.cc
  rdb_file.cc replication.cc replication_thread.cc restore_command.cc search_commands.cc source.cc spool.cc
  key_census.cc slot_coverage.cc)
target_link_libraries(redis_link PUBLIC basics resp commands client Threads::Threads PRIVATE fmt::fmt log ZLIB::ZLIB)
