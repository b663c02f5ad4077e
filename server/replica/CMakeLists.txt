# One node as a deterministic object: no libuv, no real files, no real time. ARCHITECTURE.md has the picture; each
# folder is a library that links the folders it may include.

# The release and the commit. Every build checks whether the commit has changed.
add_custom_target(find_version BYPRODUCTS version.cc VERBATIM
  COMMAND ${CMAKE_COMMAND} -D source=${PROJECT_SOURCE_DIR} -D release=${PROJECT_VERSION}
          -D output=${CMAKE_CURRENT_BINARY_DIR}/version.cc -P ${PROJECT_SOURCE_DIR}/cmake/version.cmake)
add_library(version ${CMAKE_CURRENT_BINARY_DIR}/version.cc)
target_link_libraries(version PRIVATE warnings)

# redis.conf and its names; everything that reads a setting may use it.
add_library(settings settings/settings.cc settings/settings_file.cc settings/settings_table.cc settings/settings_text.cc
  settings/config_files.cc settings/proxy_settings.cc settings/secrets.cc settings/shared_setting.cc)
target_link_libraries(settings PUBLIC basics PRIVATE commands OpenSSL::Crypto fmt::fmt)

# What INFO, COMMANDLOG and LATENCY show of commands.
add_library(metrics metrics/command_log.cc metrics/hot_keys.cc metrics/latency_monitor.cc metrics/secrets.cc metrics/timings.cc)
target_link_libraries(metrics PUBLIC settings commands basics)

# The replicated state, and all code that changes it: a function of the entries.
add_library(state
  state/acl_file.cc state/audit_range.cc state/config_plan.cc state/config_record.cc state/entry_payload.cc
  state/fragments.cc state/logged_command.cc state/lookahead.cc state/once.cc state/own_users.cc state/password_hash.cc
  state/search_changes.cc state/session_requests.cc state/skipped_commands.cc state/state_machine.cc
  state/reply_estimate.cc state/transactions.cc state/user_changes.cc state/change_times.cc
  state/state_machine_settings.cc state/former_credentials.cc state/revocations.cc
  state/shards/borrowed_keys.cc state/shards/catalog.cc state/shards/copy_marks.cc state/shards/map_changes.cc
  state/shards/map_records.cc state/shards/message_outbox.cc state/shards/mixed_commit.cc state/shards/move_jobs.cc
  state/shards/part_runner.cc
  state/shards/request_keys.cc state/shards/shard_commit.cc state/shards/shard_entries.cc state/shards/shard_steps.cc
  state/shards/split_replies.cc state/undo_log.cc state/shards/undoable_scripts.cc)
target_link_libraries(state PUBLIC settings commands proxy_protocol store raft resp basics PRIVATE OpenSSL::Crypto fmt::fmt)

# The data directory.
add_library(disk
  disk/committed_entry_reader.cc disk/directory_report.cc disk/directory_stamp.cc disk/disk_reserve.cc
  disk/graph_files.cc
  disk/incoming_directory.cc disk/log_bounds.cc disk/log_contents.cc disk/log_retention.cc disk/long_log.cc
  disk/new_cluster.cc disk/repair_mark.cc disk/skipped_command_file.cc disk/snapshot_dump.cc disk/snapshot_files.cc
  disk/storage.cc disk/storage_recovery.cc disk/storage_reset.cc disk/unsynced_mark.cc disk/write_access.cc
  disk/archive/archive.cc disk/archive/archive_contents.cc disk/archive/archive_feed.cc disk/archive/archive_folder.cc
  disk/archive/archive_log.cc disk/archive/archive_manifest.cc disk/archive/archive_restore.cc disk/archive/archiver.cc
  disk/archive/commit_filter.cc disk/archive/legacy_archive.cc)
target_link_libraries(disk PUBLIC state wal snapshot raft basics PRIVATE fmt::fmt)

# Links to the other nodes, and who is a member.
add_library(peers
  peers/address_book.cc peers/admission.cc peers/advertised_address.cc peers/bootstrap.cc peers/joining.cc
  peers/fence.cc peers/founding.cc peers/mismatches.cc peers/path_monitor.cc
  peers/link_errors.cc peers/link_table.cc peers/member_address.cc peers/member_rules.cc peers/membership.cc
  peers/membership_channel.cc peers/peers.cc peers/peers_handshake.cc peers/shard_handshake.cc peers/shard_links.cc)
target_link_libraries(peers PUBLIC settings commands raft wal basics PRIVATE OpenSSL::Crypto fmt::fmt)

# One Raft group: the log, the state, and what joins them.
add_library(group
  group/applying.cc group/archive_link.cc group/audit.cc group/changed_defaults.cc group/command_costs.cc
  group/consistency_check.cc group/distance.cc group/eviction.cc group/graph_builder.cc group/group.cc
  group/index_memory.cc group/index_scan.cc group/logged_clock.cc group/logical_clock.cc group/machine_memory.cc
  group/data_limit.cc group/memory_limiter.cc group/pieces.cc group/pipeline.cc group/proposing.cc group/read_marks.cc
  group/read_rounds.cc
  group/replicated_log.cc group/reservations.cc group/search_scans.cc group/snapshot_pace.cc group/snapshots.cc
  group/snapshots_transfer.cc group/start_over.cc group/ticket_key.cc
  group/poison/poison_reads.cc group/poison/poison_recovery.cc group/poison/skip_decisions.cc)
target_link_libraries(group PUBLIC state disk peers metrics version PRIVATE fmt::fmt)

add_subdirectory(shards)
add_subdirectory(subscribers)
add_subdirectory(local)
add_subdirectory(clients)
add_subdirectory(node)
