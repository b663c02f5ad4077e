#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace redraft::replica {

inline constexpr int kPeerPortOffset = 10000;  // from the client port, unless peer-port is set

enum class AppendFsync : std::uint8_t { kAlways, kEverysec, kNo };
enum class ReadMode : std::uint8_t { kReadIndex, kLease, kStale };

struct InitialMember {
  std::uint64_t node = 0;
  std::string host;
  std::uint16_t port = 0;
  std::uint16_t peer_port = 0;
};

// The client-output-buffer-limit of one client class. A value of 0 means no limit.
struct OutputLimit {
  std::uint64_t hard_bytes = 0;
  std::uint64_t soft_bytes = 0;
  std::uint64_t soft_seconds = 0;
};

// The files and arguments from which a configuration was read.
struct ConfigSource {
  std::vector<std::string> arguments;
  std::map<std::string, std::string> files;  // the `file_state` of each path, from before it was read
  bool has_pipe = false;
  // The newest modification times. A line from a pipe or an option has no time, and counts as new.
  std::optional<std::int64_t> edited_ms;
  std::optional<std::int64_t> acl_file_edited_ms;
  std::set<std::string, std::less<>> options;  // the directives on the command line
};

// The parsed values of the directives that the code reads. The defaults are those of Redis 7.2, where Redis has the
// directive. Fields in milliseconds end in _ms.
struct Values {
  ConfigSource source;

  // Listeners and connections
  std::vector<std::string> bind = {"*", "-::*"};
  // The value of `bind` at startup. The peer port and the advertised address keep using this value after
  // CONFIG SET bind.
  std::vector<std::string> bind_at_start;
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
  std::uint64_t node_id = 0;    // 0 means 1 for a single node; a node in a larger cluster must set it
  std::uint16_t peer_port = 0;  // 0: port + 10000
  std::vector<InitialMember> initial_cluster;
  std::string join;  // host:port[@peer-port] of a member, `wait`, or empty
  std::string meet;  // host:port[@peer-port] of a node in the sharded cluster that this group is to join, or empty
  std::uint64_t slot_migration_rate = 67108864;  // bytes per second; 0 means no limit
  std::string cluster_secret;
  std::string cluster_enabled = "auto";  // "auto" means yes with several nodes and no with one
  AppendFsync append_fsync = AppendFsync::kAlways;
  ReadMode read_mode = ReadMode::kReadIndex;
  // Returns the length of the lease that a leader asks its voters to grant (thesis 6.4.1), or 0 if leases are off. It
  // is half an election timeout, the least time that a node waits without a leader before it campaigns.
  [[nodiscard]] std::uint64_t lease_us() const {
    return read_mode == ReadMode::kLease ? std::uint64_t{election_timeout_ms} * 1000 / 2 : 0;
  }
  // How long a process that shuts down waits for its clients to get their replies.
  [[nodiscard]] std::uint64_t shutdown_limit_ms() const {
    return std::uint64_t{shutdown_timeout_s == 0 ? 1 : shutdown_timeout_s} * 1000;
  }
  // For how much of that time it still runs new requests of a client that is never idle.
  [[nodiscard]] std::uint64_t shutdown_grace_ms() const {
    return shutdown_timeout_s < 8 ? shutdown_limit_ms() / 4 : 2000;
  }
  std::uint32_t election_timeout_ms = 1000;
  std::uint32_t heartbeat_interval_ms = 100;
  std::uint32_t max_clock_drift_ppm = 500;
  std::uint32_t leaderless_wait_ms = 1000;
  std::uint32_t leader_priority = 0;
  std::uint32_t busy_poll_us = 0;
  std::uint32_t feature_level_max = 0;  // limits the cluster's feature level; 0: the highest that all members support
  std::uint64_t log_segment_size = 67108864;
  std::uint64_t disk_reserve = 16777216;         // bytes set aside for recovering from a full disk; 0: none
  std::uint64_t snapshot_log_bytes = 268435456;  // take a snapshot after this many bytes of log
  std::uint64_t snapshot_log_entries = 1000000;  // take a snapshot after this many log entries
  // Whether the two limits above were set. Limits that are left at their defaults grow with the data.
  bool snapshot_log_bytes_is_set = false;
  bool snapshot_log_entries_is_set = false;
  std::uint64_t snapshot_rate = 33554432;        // limit in bytes per second for snapshots under load; 0: no limit
  std::uint64_t snapshot_tail_bytes = 67108864;  // log kept before a snapshot, for followers that were down briefly
  std::uint64_t snapshot_tail_entries = 10000;
  std::uint64_t audit_interval_s = 600;               // the pause between two consistency checks; 0: no checks
  std::uint64_t data_memory_max = ~std::uint64_t{0};  // 0: no limit; all bits set: it follows the machine
  std::uint64_t client_memory_max = 67108864;  // limits the total of unparsed input, open batch and uncommitted bytes

  std::uint64_t search_graph_min_vectors = 4096;  // an HNSW field with fewer distinct vectors is scanned

  std::uint32_t min_replicas_to_write = 0;
  std::uint32_t min_replicas_max_lag_s = 10;
  [[nodiscard]] bool needs_replicas() const { return min_replicas_to_write != 0 && min_replicas_max_lag_s != 0; }

  // The cluster-wide settings as this node's own configuration gives them. The values in force are in the store.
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

  bool lazy_expire_nested_arbitrary_keys = true;  // SCAN and RANDOMKEY free expired keys in transactions and scripts
  bool lazyfree_lazy_expire = false;              // Redis replicas get UNLINK instead of DEL for an expired key

  std::string acl_file;
  std::vector<std::string> users;  // each user's name and rules, from `user` lines or from the ACL file
  std::vector<std::pair<std::string, std::string>> renamed_commands;  // rename-command: name and new name
  std::uint64_t acllog_max_len = 128;
  std::string keyspace_events;  // notify-keyspace-events
  std::uint64_t tracking_table_max_keys = 1000000;
  bool logs_publish = true;  // proxy-publish is log
  std::uint64_t pubsub_backlog_bytes = 33554432;

  // Tuning of eviction. maxmemory and maxmemory-policy are not here, because they are replicated state.
  std::uint32_t maxmemory_samples = 5;
  std::uint32_t lfu_log_factor = 10;
  std::uint32_t lfu_decay_minutes = 1;

  std::uint64_t slowlog_log_slower_than_us = 10000;
  std::uint64_t slowlog_max_len = 128;
  std::uint64_t slowlog_arguments_max = 32;
  std::uint64_t slowlog_argument_bytes_max = 128;
  std::uint64_t large_request_bytes = 1048576;
  std::uint64_t large_request_max_len = 128;
  std::uint64_t large_reply_bytes = 1048576;
  std::uint64_t large_reply_max_len = 128;
  std::uint64_t latency_monitor_threshold_ms = 0;
  bool latency_tracking = true;
};

}  // namespace redraft::replica
