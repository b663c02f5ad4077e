#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "resp/writer.h"
#include "server/commands/effects.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/closer.h"
#include "server/replica/clients/cross_shard/backup_locks.h"
#include "server/replica/clients/reads/snapshot_barrier.h"
#include "server/replica/clients/replica_abilities.h"
#include "server/replica/clients/replication_backlog.h"
#include "server/replica/host.h"
#include "server/replica/local/actions.h"
#include "server/replica/session.h"
#include "server/replica/settings/settings.h"

namespace redraft::replica {

// Serves Redis servers that replicate from this node with Redis's own protocol (redis.io/docs/management/replication),
// and clients that only want an RDB file, such as `redis-cli --rdb`. Each gets the state at one index as an RDB file,
// which is converted from a snapshot while it is sent, and then the effects of every later entry. A replica that is too
// slow is disconnected: the node never waits for it, and keeps only the newest bytes of the stream for it.
class RedisReplicas : private ClientComponent {
 public:
  RedisReplicas(const ClientServices& services, const local::Actions& actions, Closer& closer,
                CommitProtocol& protocol);

  // Handles REPLCONF; `options` holds its names and values. An ACK gets no reply.
  void configure(Session& session, std::span<const std::string_view> options, resp::Writer& reply);
  // Handles SYNC and PSYNC. For PSYNC, `has` is the replication id and offset that the replica has reached.
  void sync(Session& session, std::optional<local::StreamPosition> has, resp::Writer& reply);
  void closed(const Session& session);

  void turn();
  [[nodiscard]] bool awaits_snapshot() const;
  [[nodiscard]] bool busy() const;
  void snapshot_done(bool failed);
  void dumped(const BulkDone& done);
  // Called when a snapshot from the leader has replaced the state, which leaves a gap in the stream.
  void state_replaced();

  [[nodiscard]] commands::Effects* effects() { return effects_.watching() ? &effects_ : nullptr; }
  [[nodiscard]] std::vector<local::RedisReplicaView> view() const;

 private:
  enum class Stage : std::uint8_t {
    kHandshake,   // the replica has sent REPLCONF, and no sync is in progress
    kConfirming,  // waits until this node has applied everything that was acknowledged before the request
    kWaiting,     // waits for a snapshot to begin
    kSnapshot,    // waits for the snapshot that is being taken
    kMeasured,    // the size of the RDB file is being computed, because it must be sent first
    kDump,
    kLoading,  // has received the whole RDB file but has not acknowledged it yet
    kOnline,
  };
  struct Replica {
    Session* session = nullptr;
    Stage stage = Stage::kHandshake;
    bool accepts_eof_mark = false;  // capa eof: the RDB file may end with a marker instead of starting with its size
    // "capa pieces", our extension: the file is sent as bulk strings and ends with an empty one, and errors may come at
    // any time.
    bool accepts_pieces = false;
    bool wants_progress = false;  // each piece is preceded by an integer reply with the percentage
    bool accepts_stale = false;  // capa stale, our extension: this node's state is acceptable even if it is out of date
    bool resumes = false;        // the replica sent PSYNC, not SYNC
    bool dump_only = false;
    bool accepts_one_shard = false;  // capa single-shard, our extension: a backup of this shard alone is acceptable
    bool needs_all_keys = false;     // a backup or an export that must not get only one of several shards
    std::uint64_t lock_index = 0;    // at-lock, our extension: the snapshot must begin under the lock with this index
    bool functions_only = false;     // rdb-filter-only functions
    SnapshotDump::Form form = SnapshotDump::Form::kRdb;
    ReplicaHandshake handshake;
    std::string port;
    std::string address;
    std::uint64_t offset = 0;  // the stream offset of the next byte to send
    std::uint64_t acknowledged = 0;
    std::uint64_t last_ack_us = 0;
    std::uint64_t behind_since_us = 0;  // since when the replica's lag has exceeded the soft limit
    std::uint64_t snapshot = 0;
    std::uint64_t size = 0;
    std::string mark;
    bool asked = false;       // the next piece of the RDB file has been requested
    SnapshotBarrier barrier;  // in Stage::kConfirming

    [[nodiscard]] bool needs_stream() const { return stage >= Stage::kSnapshot && !dump_only && !session->closing; }
  };

  [[nodiscard]] std::uint64_t number(std::string_view setting) const;
  [[nodiscard]] std::string set_option(Replica& replica, std::string_view name, std::string_view value);
  [[nodiscard]] bool has_several_shards() const;
  void confirm(Replica& replica);
  void check_shards(Replica& replica);
  void check_lock(Replica& replica);
  void begin_snapshot();
  void complete_dumps();
  [[nodiscard]] std::uint64_t field_ttls_size_max() const;
  void check_abilities();
  void begin_dump(Replica& replica);
  void end_dump(Replica& replica);
  void send_more(Replica& replica);
  void write(Replica& replica, std::string_view bytes);
  void each_second();
  [[nodiscard]] bool too_slow(Replica& replica);
  void disconnect(const Replica& replica, std::string_view why);
  void trim_backlog();
  void expire_backlog();
  void end_stream(std::string_view why);
  [[nodiscard]] std::string random_name();

  const local::Actions& actions_;
  Closer& closer_;
  BackupLocks backup_locks_;
  std::map<std::uint64_t, Replica> replicas_;  // by session id
  std::string stream_;                         // the replication id, which changes after each gap in the stream
  ReplicationBacklog backlog_;
  ReplicaAbilities abilities_;  // of the replicas that may read `stream_`
  commands::Effects effects_{[this](std::string_view bytes) { backlog_.append(bytes); }};
  std::uint64_t last_second_us_ = 0;
  std::uint64_t last_ping_us_ = 0;
  // When the last online replica disconnected; 0 if one is connected or there never was one.
  std::uint64_t left_us_ = 0;
};

}  // namespace redraft::replica
