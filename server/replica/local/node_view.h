#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/archive_view.h"
#include "server/replica/local/client_counts.h"
#include "server/replica/poison_view.h"
#include "server/replica/process_view.h"
#include "server/replica/source_view.h"

namespace redraft::replica::local {

enum class NodeRole : std::uint8_t { kFollower, kPreCandidate, kCandidate, kLeader };

// One member of the cluster, this node included.
struct MemberView {
  std::uint64_t node = 0;
  std::string host;      // what clients are told: the announced ip, else the address of the configuration
  std::string hostname;  // cluster-announce-hostname, or empty
  std::uint16_t port = 0;
  std::uint16_t peer_port = 0;
  std::uint16_t tls_port = 0;  // 0: none, or not known
  bool self = false;
  bool voter = true;    // false: a learner
  bool link_up = true;  // of the control lane; always true for this node
  // Known to a leader only, 0 elsewhere.
  std::uint64_t match_index = 0;
  std::uint64_t last_contact_ms = 0;  // since its last acknowledgement
  bool receiving_snapshot = false;
  // A learner that is to be promoted: the round of its catch-up, from 1, and the entries that it lacks of that.
  std::uint32_t catch_up_round = 0;
  std::uint64_t missing = 0;
  // For CLUSTER LINKS: when the link came up (Unix milliseconds), and what waits to be written to it.
  std::uint64_t link_since_ms = 0;
  std::uint64_t unsent_bytes = 0;
  // As it said of itself last, at most a second ago while its link is up; this node of itself.
  std::uint64_t said_us = 0;  // by its own monotonic clock
  std::uint64_t applied_index = 0;
  std::uint64_t memory_bytes = 0;
  std::uint64_t disk_bytes = 0;
  std::uint64_t disk_free_bytes = 0;
  std::uint64_t commands = 0;
  std::uint64_t commits = 0;
  std::uint64_t commits_us = 0;
  std::uint64_t round_trip_us = 0;
  std::string version;  // empty if the member has not reported yet
  std::string commit;
  std::uint64_t level = 0;  // the highest feature level that it offers
  std::uint64_t leader_priority = 0;
  std::uint64_t http_port = 0;
  std::uint64_t snapshot_s = 0;
  std::uint64_t commit_p50_us = 0;
  std::uint64_t commit_p99_us = 0;
  bool drained = false;
  bool impaired = false;
  std::string_view degraded;  // the name of a Symptom, or empty
  std::string degraded_reason;
  std::string degraded_path;  // what is wrong with the path from this node, or empty
};

struct DatabaseView {
  std::uint32_t db = 0;
  std::uint64_t keys = 0;  // physical ones, as DBSIZE counts them
  std::uint64_t expires = 0;
  std::uint64_t average_ttl_ms = 0;
  std::uint64_t keys_with_expiring_fields = 0;
};

struct SearchView {
  std::uint64_t indexes = 0;
  std::uint64_t incomplete_indexes = 0;
  std::uint64_t index_memory = 0;
  std::uint64_t cursors = 0;
  std::uint64_t cursor_memory = 0;
  bool rebuilding = false;
  std::uint64_t suspended_indexes = 0;
  std::uint64_t abandoned_indexes = 0;
  std::uint64_t available_memory = 0;  // for indexes on this machine; 0 if it is not known
  std::uint64_t graph_vectors = 0;
  std::uint64_t graph_backlog = 0;
  std::uint64_t busy_graphs = 0;
  std::uint64_t graph_insertions = 0;
  std::uint64_t graph_searches = 0;
};

// The comparison of all nodes' data.
struct AuditView {
  bool running = false;
  bool disputed = false;  // writes are refused
  std::uint64_t passes = 0;
  std::uint64_t ranges = 0;
  std::uint64_t undecided = 0;
  std::uint64_t differences = 0;
  std::uint64_t last_differed = 0;
};

// Why this node refuses writes, apart from not being the leader.
enum class WriteRefusal : std::uint8_t {
  kNone,
  kDiskFull,
  kNoCommits,
  kDiverged,
  kMinReplicas,
  kMaxmemory,
  kDataMemoryMax
};

// A Redis server that copies this node, or somebody who takes a dump.
struct RedisReplicaView {
  std::string host;
  std::string port;
  std::string_view state;    // Redis's names
  std::uint64_t offset = 0;  // of the stream, as it acknowledged last
  std::uint64_t lag_s = 0;   // since then
};

// The facts that node-local commands show, gathered at one moment. A value: nothing in it refers to the replica, so
// that every reply can be tested without one.
struct NodeView {
  // Identity.
  std::string cluster_id;  // any bytes that are the same on all nodes for ever (the identity file's); empty: not known
  std::uint64_t node = 0;
  std::uint64_t boot = 0;
  bool sharded = false;  // the group keeps a slot table: it has met another group, or has started without slots
  std::map<std::uint64_t, std::string> kept_names;  // by node: the names that members brought along from other shards
  bool cluster_enabled = false;                     // the setting, with `auto` resolved
  bool starts_without_slots = false;

  std::uint64_t shard_epoch = 0;
  std::string_view fence_state;  // these two are empty unless the group is fenced (peers/fence.h)
  std::string fence_explanation;
  std::vector<std::string> mismatches;  // a sentence for each address at which an unexpected node answers

  // Time.
  std::uint64_t wall_us = 0;
  std::uint64_t monotonic_ms = 0;
  std::uint64_t started_monotonic_ms = 0;

  // Life.
  bool loading = false;
  bool stopping = false;
  bool joining = false;             // has no cluster yet and asks for one
  bool removed = false;             // from its cluster
  std::string_view waiting_reason;  // empty unless `bootstrap no` keeps the node waiting for a cluster
  std::uint64_t loading_started_s = 0;
  std::uint64_t loading_bytes_total = 0;
  std::uint64_t loading_bytes_read = 0;

  // Raft. `leader` 0 means that none is known now; `last_leader` is the newest one that ever was (pitfall A10: both are
  // taken together with `term`).
  NodeRole role = NodeRole::kFollower;
  std::uint64_t term = 0;
  std::uint64_t leader = 0;
  std::uint64_t last_leader = 0;
  std::uint64_t commit_index = 0;
  std::uint64_t applied_index = 0;
  std::uint64_t last_index = 0;
  std::uint64_t snapshot_index = 0;
  std::uint64_t log_bytes = 0;
  std::uint64_t applied_level = 1;      // commands/feature_level.h
  std::uint64_t required_level = 1;     // of the release of a member
  std::uint64_t proposed_level = 1;     // of the next entry that this node would propose
  std::uint64_t leader_contact_ms = 0;  // on a follower: since the leader was last heard
  std::uint64_t good_replicas = 0;      // on the leader, with min-replicas-to-write: the replicas that count for it
  std::vector<MemberView> members;      // ascending by node id

  // Data, clients and the process: only after Actions::add_usage.
  std::vector<DatabaseView> databases;       // those with keys, ascending
  std::uint64_t used_memory = 0;             // all that this node accounts for
  std::uint64_t dataset_memory = 0;          // the store
  std::uint64_t log_memory = 0;              // entries held in memory
  std::uint64_t message_memory = 0;          // the pub/sub backlog, and the messages for the home shard
  std::uint64_t waiting_keys = 0;            // distinct keys that a client waits for
  std::uint64_t keys_awaited_by_groups = 0;  // those of XREADGROUP, which is unblocked when its key is deleted
  std::uint64_t scripts = 0;                 // what EVALSHA knows
  std::uint64_t script_bytes = 0;
  std::uint64_t libraries = 0;
  std::uint64_t functions = 0;
  std::uint64_t library_bytes = 0;
  std::uint64_t script_vm_bytes = 0;  // the Lua states of the compiled scripts
  std::uint64_t library_vm_bytes = 0;
  std::uint64_t pending_free_objects = 0;  // detached values whose memory is being freed in slices
  SearchView search;
  ClientCounts clients;
  ProcessView process;

  // Conditions that keep the node from serving or voting: only after Actions::add_usage.
  WriteRefusal write_refusal = WriteRefusal::kNone;
  std::uint64_t proxy_sessions = 0;  // in the replicated table
  std::uint64_t proxy_session_bytes = 0;
  std::uint64_t data_bytes_max = 0;  // 0 if there is no limit
  std::uint64_t client_budget_bytes = 0;
  std::uint64_t clients_waiting_for_memory = 0;
  bool disk_stalled = false;                 // a sync of the Raft log is overdue
  bool repairing = false;                    // the node does not vote until its peers have restored its data
  std::string_view paused_actions = "none";  // CLIENT PAUSE: none, write or all
  std::uint64_t paused_until_ms = 0;         // monotonic

  AuditView audit;
  PoisonView poison;
  std::vector<RedisReplicaView> redis_replicas;

  SourceView source;
  ArchiveView archive;
};

}  // namespace redraft::replica::local
