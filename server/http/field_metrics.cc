#include "server/http/field_metrics.h"

#include <array>
#include <span>

namespace redraft::http {
namespace {

struct FieldMetric {
  std::string_view field;
  std::string_view name;
  std::string_view type;
  std::string_view help;
};

// `promtool check metrics` requires the suffix `_total` on counters and only on them, so metrics whose names break that
// rule have no type. It also rejects abbreviated units, so the exporter's metrics whose names end in `_sec` or contain
// `_ms` are left out; none of them is meaningful here.
constexpr auto kRedisFields = std::to_array<FieldMetric>({
    {"uptime_in_seconds", "redis_uptime_in_seconds", "gauge", "Seconds since the node's start."},
    {"process_id", "redis_process_id", "gauge", "Process id of the node."},
    {"io_threads_active", "redis_io_threads_active", "gauge", "Whether I/O threads are enabled."},
    {"connected_clients", "redis_connected_clients", "gauge", "Clients that are connected."},
    {"blocked_clients", "redis_blocked_clients", "gauge", "Clients that wait in a blocking command."},
    {"maxclients", "redis_max_clients", "gauge", "Value of maxclients."},
    {"tracking_clients", "redis_tracking_clients", "gauge", "Clients with client-side caching."},
    {"clients_in_timeout_table", "redis_clients_in_timeout_table", "gauge",
     "Clients whose blocking command has a timeout."},
    {"pubsub_clients", "redis_pubsub_clients", "gauge", "Clients with subscriptions."},
    {"watching_clients", "redis_watching_clients", "gauge", "Clients that watch keys."},
    {"total_watched_keys", "redis_total_watched_keys", "gauge", "Keys that are watched."},
    {"total_blocking_keys", "redis_total_blocking_keys", "gauge", "Keys on which clients are blocked."},
    {"total_blocking_keys_on_nokey", "redis_total_blocking_keys_on_nokey", "gauge",
     "Keys whose deletion would unblock a client."},
    {"client_recent_max_output_buffer", "redis_client_recent_max_output_buffer_bytes", "gauge",
     "Size of the largest client output buffer."},
    {"client_recent_max_input_buffer", "redis_client_recent_max_input_buffer_bytes", "gauge",
     "Size of the largest client query buffer."},
    {"allocator_active", "redis_allocator_active_bytes", "gauge", "Bytes in the allocator's pages."},
    {"allocator_allocated", "redis_allocator_allocated_bytes", "gauge", "Bytes allocated from the allocator."},
    {"allocator_resident", "redis_allocator_resident_bytes", "gauge", "Bytes of the allocator in physical memory."},
    {"allocator_frag_ratio", "redis_allocator_frag_ratio", "gauge", "Ratio of active to allocated bytes."},
    {"allocator_frag_bytes", "redis_allocator_frag_bytes", "gauge", "Active bytes minus allocated bytes."},
    {"allocator_rss_ratio", "redis_allocator_rss_ratio", "gauge", "Ratio of resident to allocated bytes."},
    {"allocator_rss_bytes", "redis_allocator_rss_bytes", "gauge", "Resident bytes minus allocated bytes."},
    {"used_memory", "redis_memory_used_bytes", "gauge", "Used memory, as the node accounts for it."},
    {"used_memory_rss", "redis_memory_used_rss_bytes", "gauge", "Physical memory of the process."},
    {"used_memory_peak", "redis_memory_used_peak_bytes", "gauge", "Peak of the used memory."},
    {"used_memory_lua", "redis_memory_used_lua_bytes", "gauge", "Memory of the Lua VMs."},
    {"used_memory_vm_eval", "redis_memory_used_vm_eval_bytes", "gauge", "Memory of the Lua VM for EVAL."},
    {"used_memory_scripts_eval", "redis_memory_used_scripts_eval_bytes", "gauge", "Memory of the script cache."},
    {"used_memory_overhead", "redis_memory_used_overhead_bytes", "gauge", "Used memory other than the dataset."},
    {"used_memory_startup", "redis_memory_used_startup_bytes", "gauge", "Memory used at the start."},
    {"used_memory_dataset", "redis_memory_used_dataset_bytes", "gauge", "Memory of the data."},
    {"number_of_cached_scripts", "redis_number_of_cached_scripts", "gauge", "Scripts in the script cache."},
    {"number_of_functions", "redis_number_of_functions", "gauge", "Functions in libraries."},
    {"number_of_libraries", "redis_number_of_libraries", "gauge", "Libraries of functions."},
    {"used_memory_vm_functions", "redis_memory_used_vm_functions_bytes", "gauge",
     "Memory of the Lua VM for functions."},
    {"used_memory_scripts", "redis_memory_used_scripts_bytes", "gauge", "Memory of scripts and functions."},
    {"used_memory_functions", "redis_memory_used_functions_bytes", "gauge", "Memory of libraries."},
    {"used_memory_vm_total", "redis_memory_used_vm_total", "untyped", "Memory of all Lua VMs."},
    {"maxmemory", "redis_memory_max_bytes", "gauge", "Value of maxmemory; 0 means no limit."},
    {"total_system_memory", "redis_total_system_memory_bytes", "gauge", "Physical memory of the machine."},
    {"mem_fragmentation_ratio", "redis_mem_fragmentation_ratio", "gauge", "Ratio of resident to used memory."},
    {"mem_fragmentation_bytes", "redis_mem_fragmentation_bytes", "gauge", "Resident memory minus used memory."},
    {"mem_clients_slaves", "redis_mem_clients_slaves", "gauge", "Memory of clients that are replicas; here always 0."},
    {"mem_clients_normal", "redis_mem_clients_normal", "gauge", "Memory of the clients' buffers."},
    {"mem_cluster_links", "redis_mem_cluster_links_bytes", "gauge", "Memory of links between nodes."},
    {"mem_aof_buffer", "redis_mem_aof_buffer_bytes", "gauge", "Always 0: there is no AOF buffer."},
    {"mem_replication_backlog", "redis_mem_replication_backlog_bytes", "gauge",
     "Memory of log entries that are kept for followers."},
    {"mem_not_counted_for_evict", "redis_mem_not_counted_for_eviction_bytes", "gauge",
     "Memory that maxmemory does not count."},
    {"mem_total_replication_buffers", "redis_mem_total_replication_buffers_bytes", "gauge", "Memory of log entries."},
    {"expired_stale_perc", "redis_expired_stale_percentage", "gauge", "Always 0: keys expire in time."},
    {"lazyfree_pending_objects", "redis_lazyfree_pending_objects", "gauge",
     "Deleted values whose memory is still to be freed."},
    {"lazyfreed_objects", "redis_lazyfreed_objects", "gauge", "Deleted values that were freed in the background."},
    {"active_defrag_running", "redis_active_defrag_running", "gauge", "Always 0: memory is not defragmented."},
    {"migrate_cached_sockets", "redis_migrate_cached_sockets_total", "untyped",
     "Connections kept for the next MIGRATE."},
    {"active_defrag_hits", "redis_defrag_hits", "gauge", "Always 0: memory is not defragmented."},
    {"active_defrag_misses", "redis_defrag_misses", "gauge", "Always 0: memory is not defragmented."},
    {"active_defrag_key_hits", "redis_defrag_key_hits", "gauge", "Always 0: memory is not defragmented."},
    {"active_defrag_key_misses", "redis_defrag_key_misses", "gauge", "Always 0: memory is not defragmented."},
    {"loading", "redis_loading_dump_file", "gauge", "Whether the node is loading its data."},
    {"async_loading", "redis_async_loading", "gauge", "Always 0."},
    {"rdb_changes_since_last_save", "redis_rdb_changes_since_last_save", "gauge", "Changes that the RDB file lacks."},
    {"rdb_bgsave_in_progress", "redis_rdb_bgsave_in_progress", "gauge", "Whether BGSAVE or a save point is running."},
    {"rdb_last_save_time", "redis_rdb_last_save_timestamp_seconds", "gauge", "When the last save ended."},
    {"rdb_last_bgsave_status", "redis_rdb_last_bgsave_status", "gauge", "0 if the last save or snapshot failed."},
    {"rdb_saves", "redis_rdb_saves_total", "untyped", "Saves of the RDB file."},
    {"rdb_last_cow_size", "redis_rdb_last_cow_size_bytes", "gauge", "Always 0: snapshots are taken without fork."},
    {"rdb_last_load_keys_expired", "redis_rdb_last_load_expired_keys", "gauge", "Always 0."},
    {"rdb_last_load_keys_loaded", "redis_rdb_last_load_loaded_keys", "gauge", "Always 0."},
    {"aof_enabled", "redis_aof_enabled", "gauge", "Always 1: every write is in the Raft log."},
    {"aof_rewrite_in_progress", "redis_aof_rewrite_in_progress", "gauge", "Always 0: there is no AOF rewrite."},
    {"aof_rewrite_scheduled", "redis_aof_rewrite_scheduled", "gauge", "Always 0: there is no AOF rewrite."},
    {"aof_last_cow_size", "redis_aof_last_cow_size_bytes", "gauge", "Always 0: there is no AOF rewrite."},
    {"aof_current_size", "redis_aof_current_size_bytes", "gauge", "Size of the Raft log on disk."},
    {"aof_base_size", "redis_aof_base_size_bytes", "gauge", "Always 0: there is no AOF rewrite."},
    {"aof_pending_rewrite", "redis_aof_pending_rewrite", "gauge", "Always 0: there is no AOF rewrite."},
    {"aof_buffer_length", "redis_aof_buffer_length", "gauge", "Always 0."},
    {"aof_pending_bio_fsync", "redis_aof_pending_bio_fsync", "gauge", "Always 0."},
    {"aof_delayed_fsync", "redis_aof_delayed_fsync", "gauge", "Always 0."},
    {"aof_last_bgrewrite_status", "redis_aof_last_bgrewrite_status", "gauge", "Whether the last snapshot succeeded."},
    {"aof_last_write_status", "redis_aof_last_write_status", "gauge", "0 while the disk is full."},
    {"module_fork_in_progress", "redis_module_fork_in_progress", "gauge", "Always 0: no module forks."},
    {"module_fork_last_cow_size", "redis_module_fork_last_cow_size", "gauge", "Always 0: no module forks."},
    {"pubsub_channels", "redis_pubsub_channels", "gauge", "Channels with subscribers."},
    {"pubsub_patterns", "redis_pubsub_patterns", "gauge", "Patterns with subscribers."},
    {"pubsubshard_channels", "redis_pubsubshard_channels", "gauge", "Shard channels with subscribers."},
    {"tracking_total_keys", "redis_tracking_total_keys", "gauge", "Keys that clients have cached."},
    {"tracking_total_items", "redis_tracking_total_items", "gauge",
     "Keys that clients have cached, once for each client."},
    {"tracking_total_prefixes", "redis_tracking_total_prefixes", "gauge", "Prefixes of keys that clients have cached."},
    {"connected_slaves", "redis_connected_slaves", "gauge", "On the leader: the number of reachable followers."},
    {"repl_backlog_size", "redis_replication_backlog_bytes", "gauge", "Size of the Raft log on disk."},
    {"repl_backlog_active", "redis_repl_backlog_is_active", "gauge", "Whether there is a Raft log to replicate from."},
    {"repl_backlog_first_byte_offset", "redis_repl_backlog_first_byte_offset", "gauge",
     "First log index after the last snapshot."},
    {"repl_backlog_histlen", "redis_repl_backlog_history_bytes", "gauge", "Log entries after the last snapshot."},
    {"master_repl_offset", "redis_master_repl_offset", "gauge", "Newest log index."},
    {"second_repl_offset", "redis_second_repl_offset", "gauge", "Always -1."},
    {"slave_expires_tracked_keys", "redis_slave_expires_tracked_keys", "gauge", "Always 0."},
    {"slave_priority", "redis_slave_priority", "gauge", "Value of replica-priority."},
    {"sync_full", "redis_replica_resyncs_full", "gauge", "Always 0."},
    {"sync_partial_ok", "redis_replica_partial_resync_accepted", "gauge", "Always 0."},
    {"sync_partial_err", "redis_replica_partial_resync_denied", "gauge", "Always 0."},
    {"total_connections_received", "redis_connections_received_total", "counter", "Connections that were accepted."},
    {"total_commands_processed", "redis_commands_processed_total", "counter", "Commands that were processed."},
    {"rejected_connections", "redis_rejected_connections_total", "counter",
     "Connections that were refused because of maxclients."},
    {"total_net_input_bytes", "redis_net_input_bytes_total", "counter", "Bytes received from clients."},
    {"total_net_output_bytes", "redis_net_output_bytes_total", "counter", "Bytes sent to clients."},
    {"total_net_repl_input_bytes", "redis_net_repl_input_bytes_total", "counter", "Always 0."},
    {"total_net_repl_output_bytes", "redis_net_repl_output_bytes_total", "counter", "Always 0."},
    {"expired_keys", "redis_expired_keys_total", "counter", "Keys that have expired."},
    {"expired_subkeys", "redis_expired_subkeys_total", "counter", "Hash fields that have expired."},
    {"expired_time_cap_reached_count", "redis_expired_time_cap_reached_total", "counter", "Always 0."},
    {"evicted_keys", "redis_evicted_keys_total", "counter", "Keys that were evicted because of maxmemory."},
    {"evicted_clients", "redis_evicted_clients_total", "counter",
     "Clients that were closed because of maxmemory-clients."},
    {"keyspace_hits", "redis_keyspace_hits_total", "counter", "Keys that reads found."},
    {"keyspace_misses", "redis_keyspace_misses_total", "counter", "Keys that reads did not find."},
    {"used_cpu_sys", "redis_cpu_sys_seconds_total", "counter", "System CPU time in seconds."},
    {"used_cpu_user", "redis_cpu_user_seconds_total", "counter", "User CPU time in seconds."},
    {"used_cpu_sys_children", "redis_cpu_sys_children_seconds_total", "counter",
     "Always 0: there are no child processes."},
    {"used_cpu_user_children", "redis_cpu_user_children_seconds_total", "counter",
     "Always 0: there are no child processes."},
    {"used_cpu_sys_main_thread", "redis_cpu_sys_main_thread_seconds_total", "counter", "System CPU time in seconds."},
    {"used_cpu_user_main_thread", "redis_cpu_user_main_thread_seconds_total", "counter", "User CPU time in seconds."},
    {"unexpected_error_replies", "redis_unexpected_error_replies", "untyped", "Always 0."},
    {"total_error_replies", "redis_total_error_replies", "untyped", "Error replies sent to clients."},
    {"dump_payload_sanitizations", "redis_dump_payload_sanitizations", "untyped", "Always 0."},
    {"total_reads_processed", "redis_total_reads_processed", "untyped", "Commands that were read."},
    {"total_writes_processed", "redis_total_writes_processed", "untyped", "Replies that were written."},
    {"io_threaded_reads_processed", "redis_io_threaded_reads_processed", "untyped", "Always 0."},
    {"io_threaded_writes_processed", "redis_io_threaded_writes_processed", "untyped", "Always 0."},
    {"reply_buffer_shrinks", "redis_reply_buffer_shrinks_total", "counter", "Always 0."},
    {"reply_buffer_expands", "redis_reply_buffer_expands_total", "counter", "Always 0."},
    {"acl_access_denied_auth", "redis_acl_access_denied_auth_total", "counter", "Failed authentications."},
    {"acl_access_denied_cmd", "redis_acl_access_denied_cmd_total", "counter", "Commands denied by the ACL."},
    {"acl_access_denied_key", "redis_acl_access_denied_key_total", "counter", "Key accesses denied by the ACL."},
    {"acl_access_denied_channel", "redis_acl_access_denied_channel_total", "counter",
     "Channel accesses denied by the ACL."},
    {"hz", "redis_hz", "gauge", "Value of hz."},
    {"configured_hz", "redis_configured_hz", "gauge", "Value of hz."},
    {"cluster_connections", "redis_cluster_connections", "gauge", "Connections between this node and others."},
    {"cluster_enabled", "redis_cluster_enabled", "gauge", "Whether the node speaks the Redis Cluster protocol."},
});

constexpr auto kRaftFields = std::to_array<FieldMetric>({
    {"raft_term", "redraft_term", "gauge", "Current Raft term of this node."},
    {"raft_leader_changes", "redraft_leader_changes_total", "counter", "Leader changes that this node has seen."},
    {"raft_commit_index", "redraft_proposals_committed_total", "counter", "Commit index of the Raft log."},
    {"raft_applied_index", "redraft_proposals_applied_total", "counter", "Index of the last applied log entry."},
    {"raft_lost_writes", "redraft_proposals_failed_total", "counter",
     "Writes that this node proposed and that then failed or had an unknown outcome."},
    {"raft_proxy_session_bytes", "redraft_proxy_session_bytes", "gauge",
     "Bytes of replies that are stored until their proxies confirm them."},
    {"raft_proxy_deferrals_total", "redraft_proxy_deferrals_total", "counter",
     "Times that this leader has told a proxy to confirm its replies and send requests again."},
    {"raft_batches_total", "redraft_batches_total", "counter", "Group commit batches that this node proposed."},
    {"raft_batched_commands_total", "redraft_batched_commands_total", "counter", "Writes in group commit batches."},
    {"raft_read_rounds_total", "redraft_read_rounds_total", "counter", "ReadIndex rounds for linearizable reads."},
    {"raft_marked_reads_total", "redraft_marked_reads_total", "counter",
     "Proxied reads that a follower near the proxy has confirmed, which saves a round trip."},
    {"raft_log_bytes", "redraft_log_size_bytes", "gauge", "Disk space used by the Raft log."},
    {"raft_snapshot_bytes", "redraft_snapshot_size_bytes", "gauge", "Disk space used by snapshots."},
    {"raft_snapshot_index", "redraft_snapshot_index", "gauge", "Log index of the newest snapshot."},
    {"raft_snapshot_time", "redraft_snapshot_timestamp_seconds", "gauge",
     "When the newest snapshot was written; 0 if there is none."},
    {"raft_disk_bytes", "redraft_disk_used_bytes", "gauge", "Disk space used by the data directory."},
    {"raft_disk_free_bytes", "redraft_disk_free_bytes", "gauge", "Free space on the data directory's volume."},
    {"raft_data_memory_max", "redraft_data_memory_max_bytes", "gauge",
     "Size of the data at which writes are refused without maxmemory; 0 means no limit."},
    {"raft_client_budget_bytes", "redraft_client_budget_bytes", "gauge", "Memory that all clients together may hold."},
    {"raft_clients_waiting_for_memory", "redraft_clients_waiting_for_memory", "gauge",
     "Clients whose large request or reply waits for its turn."},
    {"raft_usable_memory_bytes", "redraft_usable_memory_bytes", "gauge",
     "Memory of the machine, or the limit of the control group if that is lower."},
    {"search_used_memory_indexes", "redraft_search_memory_bytes", "gauge", "Memory of the search indexes."},
    {"search_memory_max", "redraft_search_memory_max_bytes", "gauge", "Value of search-memory-max; 0 means no limit."},
    {"search_memory_available", "redraft_search_memory_available_bytes", "gauge",
     "Memory of the search indexes at which this node frees the largest one."},
    {"search_abandoned_indexes", "redraft_search_abandoned_indexes", "gauge",
     "Search indexes that did not fit into this node's memory."},
    {"raft_cluster_level", "redraft_cluster_level", "gauge", "Feature level that all nodes support."},
    {"raft_audit_passes", "redraft_audit_passes_total", "counter", "Complete passes of the consistency check."},
    {"raft_audit_ranges", "redraft_audit_ranges_total", "counter", "Key ranges compared by the consistency check."},
    {"raft_audit_undecided", "redraft_audit_undecided_total", "counter",
     "Key ranges for which too few nodes reported a digest to the consistency check."},
    {"raft_audit_differences", "redraft_audit_differences_total", "counter",
     "Times that the consistency check found a node's data to differ from the majority's."},
    {"raft_fenced", "redraft_fenced", "gauge",
     "Whether this node's group has stopped serving because its place belongs to another."},
    {"raft_identity_mismatches", "redraft_identity_mismatches", "gauge",
     "Addresses at which this node finds another node than it expects."},
    {"raft_needed_memory_bytes", "redraft_needed_memory_bytes", "gauge",
     "Memory that this node needs, if its previous process has run out of it, and otherwise 0."},
    {"raft_halted", "redraft_halted", "gauge", "Whether this node has stopped applying at a command that crashes it."},
    {"raft_skipped_commands", "redraft_skipped_commands_total", "counter",
     "Commands that the cluster has skipped because they crash nodes."},
    {"raft_refused_commands", "redraft_refused_commands", "gauge",
     "Commands that were skipped within the last hour and are still refused."},
    {"raft_refused_reads", "redraft_refused_reads", "gauge",
     "Reads that have crashed a node within the last hour and are still refused."},
});

constexpr auto kArchiveFields = std::to_array<FieldMetric>({
    {"archive_behind_bytes", "redraft_archive_behind_bytes", "gauge",
     "Bytes of the Raft log that are not restorable from the archive yet."},
    {"archive_lag_seconds", "redraft_archive_lag_seconds", "gauge", "Age of the newest restorable point."},
    {"archive_interval_seconds", "redraft_archive_interval_seconds", "gauge", "The directive archive-interval."},
    {"archive_restorable_from", "redraft_archive_restorable_from_timestamp_seconds", "gauge",
     "Start of the newest restorable range."},
    {"archive_restorable_to", "redraft_archive_restorable_to_timestamp_seconds", "gauge",
     "End of the newest restorable range."},
    {"archive_gaps", "redraft_archive_gaps", "gauge", "Periods between restorable ranges."},
    {"archive_timeline", "redraft_archive_timeline", "gauge", "Number of the timeline that is being archived."},
    {"archive_files", "redraft_archive_files_total", "counter", "Files written to the archive."},
    {"archive_lost_files", "redraft_archive_lost_files_total", "counter", "Archived files found missing or corrupt."},
    {"archive_lost_segments", "redraft_archive_lost_segments_total", "counter",
     "Log segments deleted before they were archived."},
});

void add_field_metrics(std::span<const FieldMetric> table, const Info& info, bool missing_is_zero, Exposition& page) {
  for (const FieldMetric& metric : table) {
    if (!missing_is_zero && info.find(metric.field) == nullptr) continue;
    page.family(metric.name, metric.type, metric.help);
    page.sample(sample_value(info.text(metric.field)));
  }
}

}  // namespace

double sample_value(std::string_view text) {
  return text == "ok" ? 1 : to_number(text);
}

void add_redis_fields(const Info& info, Exposition& page) {
  add_field_metrics(kRedisFields, info, false, page);
}

void add_raft_fields(const Info& info, Exposition& page) {
  add_field_metrics(kRaftFields, info, false, page);
}

void add_archive_fields(const Info& info, Exposition& page) {
  const bool has_no_archive = info.text("archive_status").empty();
  add_field_metrics(kArchiveFields, info, has_no_archive, page);
}

}  // namespace redraft::http
