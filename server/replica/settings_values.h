#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace redraft::replica {

enum class AppendFsync : std::uint8_t { kAlways, kEverysec, kNo };
enum class ReadMode : std::uint8_t { kReadIndex, kLease, kStale };

struct InitialMember {
  std::uint64_t node = 0;
  std::string host;
  std::uint16_t port = 0;
  std::uint16_t peer_port = 0;
};

// client-output-buffer-limit of one class; bytes and seconds, 0 is no limit.
struct OutputLimit {
  std::uint64_t hard_bytes = 0;
  std::uint64_t soft_bytes = 0;
  std::uint64_t soft_seconds = 0;
};

// The directives that code reads, typed. Defaults are Redis 7.2's, ours where Redis has none. Milliseconds end in _ms.
struct Values {
  // Listeners and connections
  std::vector<std::string> bind = {"*", "-::*"};
  std::uint16_t port = 6379;
  std::uint16_t tls_port = 0;
  // The port that identifies this node to others. With `port 0` all clients use TLS.
  [[nodiscard]] std::uint16_t main_port() const { return port != 0 ? port : tls_port; }
  std::uint32_t tcp_backlog = 511;
  std::string unix_socket;
  std::uint32_t unix_socket_perm = 0;
  std::uint32_t timeout_s = 0;
  std::uint32_t tcp_keepalive_s = 300;
  std::uint32_t maxclients = 10000;
  bool protected_mode = true;
  OutputLimit output_normal;
  OutputLimit output_replica{268435456, 67108864, 60};
  OutputLimit output_pubsub{33554432, 8388608, 60};
  std::uint64_t client_query_buffer_limit = 1073741824;
  std::int64_t maxmemory_clients = 0;  // bytes; negative: percent of maxmemory; 0: no limit
  std::string announce_ip;
  std::string announce_hostname;
  std::uint16_t announce_port = 0;
  std::uint16_t announce_tls_port = 0;
  std::uint16_t announce_bus_port = 0;

  // Process
  std::string dir = ".";
  bool daemonize = false;
  std::uint32_t shutdown_timeout_s = 10;  // how long a leader that shuts down waits for its successor
  std::string pid_file;
  std::string log_level = "notice";
  std::string log_file;
  std::string enable_debug_command = "no";  // yes, no, local

  // Cluster and Raft
  std::uint64_t node_id = 0;    // 0: 1 for a single node, else it must be given
  std::uint16_t peer_port = 0;  // 0: port + 10000
  std::vector<InitialMember> initial_cluster;
  std::string join;  // host:port[@peer-port] of a member, `wait`, or empty
  std::string cluster_secret;
  std::string cluster_enabled = "auto";  // auto: yes with several nodes, no for one
  AppendFsync append_fsync = AppendFsync::kAlways;
  ReadMode read_mode = ReadMode::kReadIndex;
  // The lease that a leader asks its voters to grant (thesis 6.4.1); 0: none. Half an election timeout has passed
  // before any node that hears no leader campaigns.
  [[nodiscard]] std::uint64_t lease_us() const {
    return read_mode == ReadMode::kLease ? std::uint64_t{election_timeout_ms} * 1000 / 2 : 0;
  }
  std::uint32_t election_timeout_ms = 1000;
  std::uint32_t heartbeat_interval_ms = 100;
  std::uint32_t max_clock_drift_ppm = 500;
  std::uint32_t leaderless_wait_ms = 1000;
  std::uint32_t busy_poll_us = 0;
  std::uint32_t feature_level_max = 0;  // limits the cluster's feature level; 0: the highest that all members support
  std::uint64_t log_segment_size = 67108864;
  std::uint64_t disk_reserve = 16777216;         // kept free for a full disk to recover with; 0: none
  std::uint64_t snapshot_log_bytes = 268435456;  // a snapshot after this much log...
  std::uint64_t snapshot_log_entries = 1000000;  // ...or this many entries since the last
  std::uint64_t snapshot_rate = 33554432;        // bytes per second of a snapshot under load; 0: no limit
  std::uint64_t snapshot_tail_bytes = 67108864;  // log kept before a snapshot, for followers that were down briefly
  std::uint64_t snapshot_tail_entries = 10000;
  std::uint64_t audit_interval_s = 600;        // the pause between two consistency checks; 0: no checks
  std::uint64_t client_memory_max = 67108864;  // the one bound over unparsed input, open batch and uncommitted bytes

  std::uint32_t min_replicas_to_write = 0;
  std::uint32_t min_replicas_max_lag_s = 10;
  [[nodiscard]] bool needs_replicas() const { return min_replicas_to_write != 0 && min_replicas_max_lag_s != 0; }

  // Cluster settings as this node's configuration has them; the values in force are in the store.
  std::string config_record;  // the path of the ConfigRecord; empty if the settings come from no configuration text
  std::string require_pass;
  std::uint32_t databases = 16;
  std::uint64_t proto_max_bulk_len = 536870912;
  // One rule of `save`: an RDB file is written after `seconds` if there were at least `changes` changes.
  struct SavePoint {
    std::uint64_t seconds = 0;
    std::uint64_t changes = 0;
  };
  std::vector<SavePoint> save_points;

  std::string acl_file;
  std::vector<std::string> users;  // name and rules, from `user` lines and later from read_own_users
  std::vector<std::pair<std::string, std::string>> renamed_commands;  // rename-command: name and new name
  std::uint64_t acllog_max_len = 128;
  std::string keyspace_events;  // notify-keyspace-events
  std::uint64_t tracking_table_max_keys = 1000000;

  // Which keys are evicted (maxmemory and its policy are cluster state)
  std::uint32_t maxmemory_samples = 5;
  std::uint32_t lfu_log_factor = 10;
  std::uint32_t lfu_decay_minutes = 1;

  std::uint64_t slowlog_log_slower_than_us = 10000;
  std::uint64_t slowlog_max_len = 128;
  std::uint64_t large_request_bytes = 1048576;
  std::uint64_t large_request_max_len = 128;
  std::uint64_t large_reply_bytes = 1048576;
  std::uint64_t large_reply_max_len = 128;
  std::uint64_t latency_monitor_threshold_ms = 0;
  bool latency_tracking = true;
};

}  // namespace redraft::replica
