#include "server/replica/clients/redis_replicas.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/hex.h"
#include "resp/number.h"
#include "server/commands/letter_case.h"
#include "server/commands/shards/shard_access.h"
#include "server/replica/cluster_errors.h"
#include "server/replica/local/node_names.h"

namespace redraft::replica {
namespace {

// Pause the stream to a replica while this many bytes are unsent.
constexpr std::size_t kReplicaUnsentMax = std::size_t{512} << 10;
constexpr std::size_t kPieceOfDump = std::size_t{256} << 10;
constexpr std::uint64_t kSecond_us = 1'000'000;

}  // namespace

RedisReplicas::RedisReplicas(const ClientServices& services, const local::Actions& actions, Closer& closer,
                             CommitProtocol& protocol)
    : ClientComponent(services), actions_(actions), closer_(closer), backup_locks_(services, actions, protocol) {}

// ---- Commands from replicas

void RedisReplicas::configure(Session& session, std::span<const std::string_view> options, resp::Writer& reply) {
  if (options.size() % 2 != 0) return reply.error("ERR syntax error");
  Replica& replica = replicas_[session.id()];
  replica.session = &session;
  for (std::size_t i = 0; i < options.size(); i += 2) {
    const auto is = [&](std::string_view name) { return commands::equals_ignoring_case(options[i], name); };
    const std::string_view value = options[i + 1];
    if (is("ack")) {
      replica.acknowledged = resp::parse_uint64(value).value_or(replica.acknowledged);
      replica.last_ack_us = now_.monotonic_us;
      if (replica.stage == Stage::kLoading) replica.stage = Stage::kOnline;
      return;
    }
    if (is("shards")) return backup_locks_.serve(session, value, reply);
    if (const std::string error = set_option(replica, options[i], value); !error.empty()) return reply.error(error);
  }
  reply.ok();
}

// Returns an error reply, or an empty string.
std::string RedisReplicas::set_option(Replica& replica, std::string_view name, std::string_view value) {
  const auto is = [&](std::string_view known) { return commands::equals_ignoring_case(name, known); };
  if (is("listening-port")) {
    replica.port = value;
    replica.handshake.has_port = true;
  } else if (is("ip-address")) {
    replica.address = value;
  } else if (is("capa")) {
    if (value == "all-shards" && has_several_shards()) return std::string(kSeveralShards);
    replica.needs_all_keys = replica.needs_all_keys || value == "all-shards";
    replica.accepts_eof_mark = replica.accepts_eof_mark || value == "eof";
    replica.handshake.has_rdb_channel = replica.handshake.has_rdb_channel || value == "rdb-channel-repl";
    replica.accepts_pieces = replica.accepts_pieces || value == "pieces";
    replica.wants_progress = replica.wants_progress || value == "progress";
    replica.accepts_stale = replica.accepts_stale || value == "stale";
    replica.accepts_one_shard = replica.accepts_one_shard || value == "single-shard";
  } else if (is("at-lock")) {
    replica.lock_index = resp::parse_uint64(value).value_or(0);
    if (replica.lock_index == 0) return "ERR at-lock must be a log index";
  } else if (is("rdb-only")) {
    replica.dump_only = value == "1";
    replica.form = replica.dump_only ? SnapshotDump::Form::kRdbAlone : SnapshotDump::Form::kRdb;
  } else if (is("rdb-filter-only")) {
    replica.functions_only = commands::equals_ignoring_case(value, "functions");
    if (!replica.functions_only) return "ERR Unsupported rdb-filter-only option: " + std::string(value);
  } else if (is("snapshot-only")) {
    if (has_several_shards() && !replica.accepts_one_shard) return std::string(kSeveralShards);
    replica.needs_all_keys = replica.needs_all_keys || !replica.accepts_one_shard;
    replica.dump_only = value == "1";
    replica.form = replica.dump_only ? SnapshotDump::Form::kOwn : SnapshotDump::Form::kRdb;
  } else if (is("rdb-for")) {
    if (value != "valkey" && value != "redis-7.0") return "ERR rdb-for must be valkey or redis-7.0";
    replica.form = value == "valkey" ? SnapshotDump::Form::kValkey : SnapshotDump::Form::kRedis70;
  } else if (is("version")) {
    replica.handshake.version = value;
  } else {
    return "ERR Unrecognized REPLCONF option: " + std::string(name);
  }
  return {};
}

bool RedisReplicas::has_several_shards() const {
  const store::Store* const store = group_.state().store();
  return store != nullptr && store->shards().several;
}

void RedisReplicas::sync(Session& session, std::optional<local::StreamPosition> has, resp::Writer& reply) {
  Replica& replica = replicas_[session.id()];
  if (replica.stage != Stage::kHandshake) return;  // as in Redis, ignore SYNC from a client that is already a replica
  if (group_.raft() == nullptr) return reply.error("NOMASTERLINK Can't SYNC while this node has no cluster");
  // The connection survives leader changes, and is not evicted however much output it has not read.
  session.options.readonly = session.no_evict = true;
  session.redis_replica = true;
  replica.session = &session;
  replica.resumes = has.has_value();
  replica.last_ack_us = now_.monotonic_us;
  if (replica.form == SnapshotDump::Form::kRdb) replica.form = replica.handshake.form();
  const bool continues = has && effects_.watching() && has->stream == stream_ && has->next > 0 &&
                         backlog_.has(has->next - 1) && !replica.dump_only;
  if (!continues) {
    replica.stage = replica.accepts_stale || replica.lock_index != 0 ? Stage::kWaiting : Stage::kConfirming;
    replica.barrier = SnapshotBarrier(now_.monotonic_us);
    return;
  }
  if (replica.handshake.kind() == ReplicaKind::kUnknown) effects_.guard_field_ttls();
  replica.stage = Stage::kOnline;
  replica.offset = has->next - 1;
  reply.simple("CONTINUE " + stream_);
}

void RedisReplicas::closed(const Session& session) {
  const auto found = replicas_.find(session.id());
  if (found == replicas_.end()) return;
  backup_locks_.release(session.id());
  const bool reads = found->second.stage == Stage::kDump || found->second.stage == Stage::kMeasured;
  if (reads) host_.submit(BulkRequest{.kind = BulkRequest::Kind::kDumpNoMore, .node = session.id()});
  if (found->second.stage == Stage::kOnline) left_us_ = now_.monotonic_us;
  replicas_.erase(found);
}

// ---- The RDB file

// Waits for a read barrier before a full resync, because the RDB file replaces a backup or all data of a replica.
void RedisReplicas::confirm(Replica& replica) {
  const SnapshotBarrier::Outcome outcome = replica.barrier.advance(group_, settings_, now_.monotonic_us);
  if (outcome == SnapshotBarrier::Outcome::kCaughtUp) replica.stage = Stage::kWaiting;
  if (outcome != SnapshotBarrier::Outcome::kFailed) return;
  replica.stage = Stage::kHandshake;
  write(
      replica,
      "-NOMASTERLINK Can't SYNC while this node cannot confirm with a leader that it has all acknowledged writes\r\n");
}

// This node may have learned of other shards since REPLCONF, for example by catching up while SYNC waited.
void RedisReplicas::check_shards(Replica& replica) {
  const store::Store* const store = group_.state().store();
  const bool is_removed = store != nullptr && commands::is_removed_shard(store->shards());
  if (!is_removed && !has_several_shards()) return;
  replica.stage = Stage::kHandshake;
  write(replica, fmt::format("-{}\r\n", is_removed ? commands::kRemovedShardError : kSeveralShards));
}

// A snapshot for a backup of all shards begins in this event loop iteration or not at all.
void RedisReplicas::check_lock(Replica& replica) {
  if (group_.snapshots().taking() || !backup_locks_.is_locked_at(replica.lock_index)) {
    replica.stage = Stage::kHandshake;
    write(replica, "-TRYAGAIN This node could not begin a snapshot while its shard was locked\r\n");
  }
}

bool RedisReplicas::awaits_snapshot() const {
  return std::ranges::any_of(replicas_, [](const auto& replica) {
    return replica.second.stage == Stage::kWaiting || replica.second.stage == Stage::kSnapshot;
  });
}

// Starts one snapshot for all waiting replicas. Entries applied from now on go into the stream.
void RedisReplicas::begin_snapshot() {
  const bool wanted =
      std::ranges::any_of(replicas_, [](const auto& one) { return one.second.stage == Stage::kWaiting; });
  if (!wanted || group_.snapshots().taking() || !group_.snapshots().begin(now_)) return;
  if (!effects_.watching()) {
    stream_ = random_name().replace(0, local::kClusterDigitsInStreamId, local::replication_name(actions_.view()), 0,
                                    local::kClusterDigitsInStreamId);
    backlog_ = {};
    abilities_ = {};
  }
  effects_.begin(*group_.state().store());
  for (auto& [id, replica] : replicas_) {
    if (replica.stage != Stage::kWaiting) continue;
    replica.stage = Stage::kSnapshot;
    replica.offset = backlog_.end();
    if (replica.lock_index != 0) {
      backup_locks_.describe_shard(replica.session->writer());
      output_.report(*replica.session);
    }
    if (replica.resumes) write(replica, "+FULLRESYNC " + stream_ + " " + std::to_string(replica.offset) + "\r\n");
  }
  complete_dumps();
}

// Begins the stream of the new replicas with what their RDB files will lack.
void RedisReplicas::complete_dumps() {
  bool lacks_indexes = false;
  std::vector<Replica*> lack_field_ttls;
  for (auto& [id, replica] : replicas_) {
    if (replica.stage != Stage::kSnapshot || !replica.needs_stream() || replica.accepts_pieces) continue;
    lacks_indexes = lacks_indexes || replica.handshake.kind() != ReplicaKind::kRedraft;
    if (replica.handshake.kind() == ReplicaKind::kUnknown) lack_field_ttls.push_back(&replica);
  }
  if (lacks_indexes) effects_.send_all_indexes();
  if (lack_field_ttls.empty()) return;
  effects_.guard_field_ttls();
  if (effects_.send_all_field_ttls(field_ttls_size_max())) return;
  host_.log(LogLevel::kWarning,
            "The TTLs of hash fields do not fit into the replication stream, so the full resync needs Redis 7.4 or "
            "later. For an older replica, raise client-output-buffer-limit replica");
  for (Replica* const replica : lack_field_ttls) replica->form = SnapshotDump::Form::kRdbAlone;
}

// Leaves half of the replica's output limit for the writes during its full resync.
std::uint64_t RedisReplicas::field_ttls_size_max() const {
  std::uint64_t size = group_.machine_memory().budget() / 4;
  const OutputLimit& limit = settings_.values().output_replica;
  for (const std::uint64_t bytes : {limit.soft_bytes, limit.hard_bytes}) {
    if (bytes != 0) size = std::min(size, bytes / 2);
  }
  return std::max<std::uint64_t>(size, kReplicaUnsentMax);
}

void RedisReplicas::snapshot_done(bool failed) {
  for (auto& [id, replica] : replicas_) {
    if (replica.stage != Stage::kSnapshot) continue;
    if (failed) {
      disconnect(replica, "the snapshot for the full resync failed");
      continue;
    }
    replica.snapshot = group_.snapshots().index().value;
    const bool starts = replica.accepts_eof_mark || replica.accepts_pieces;
    starts ? begin_dump(replica) : void(replica.stage = Stage::kMeasured);
  }
}

void RedisReplicas::begin_dump(Replica& replica) {
  replica.stage = Stage::kDump;
  if (replica.accepts_pieces) return;
  if (replica.accepts_eof_mark) replica.mark = random_name();
  write(replica,
        replica.accepts_eof_mark ? "$EOF:" + replica.mark + "\r\n" : "$" + std::to_string(replica.size) + "\r\n");
}

void RedisReplicas::dumped(const BulkDone& done) {
  const auto found = replicas_.find(done.node);
  if (found == replicas_.end()) return;
  Replica& replica = found->second;
  replica.asked = false;
  if (done.error) return disconnect(replica, done.error->message);
  if (replica.stage == Stage::kMeasured) {
    replica.size += done.bytes.size();
    if (done.last) begin_dump(replica);
    return;
  }
  if (replica.accepts_pieces && done.bytes.size() != 0) {
    if (replica.wants_progress) replica.session->writer().integer(static_cast<std::int64_t>(done.percent));
    replica.session->writer().bulk(done.bytes.view());
  } else {
    replica.session->output().append(done.bytes.view());
  }
  output_.report(*replica.session);
  if (!done.last) return;
  if (replica.needs_stream() && !replica.accepts_pieces) abilities_.synchronized(replica.handshake.kind(), done.extras);
  end_dump(replica);
}

// After an end marker, nothing more may be sent until the replica has acknowledged the file.
void RedisReplicas::end_dump(Replica& replica) {
  if (replica.accepts_pieces) {
    replica.stage = Stage::kHandshake;
    return write(replica, "$0\r\n\r\n");
  }
  write(replica, replica.mark);
  replica.stage = replica.accepts_eof_mark ? Stage::kLoading : Stage::kOnline;
  replica.last_ack_us = now_.monotonic_us;
  if (!replica.dump_only) return;
  replica.stage = Stage::kHandshake;
  closer_.close_after_replies(*replica.session);
}

// ---- The stream

void RedisReplicas::turn() {
  backup_locks_.turn();
  if (replicas_.empty() && !effects_.watching()) return;
  effects_.flush();
  effects_.unlink_expired(settings_.values().lazyfree_lazy_expire);
  if (effects_.watching()) check_abilities();
  if (!effects_.watching()) end_stream("a full resync from the source of REPLICAOF has replaced this node's data");
  for (auto& [id, replica] : replicas_) {
    if (replica.stage == Stage::kConfirming) confirm(replica);
    if (replica.stage == Stage::kWaiting && replica.needs_all_keys) check_shards(replica);
    if (replica.stage == Stage::kWaiting && replica.lock_index != 0) check_lock(replica);
  }
  begin_snapshot();
  if (now_.monotonic_us >= last_second_us_ + kSecond_us) each_second();
  for (auto& [id, replica] : replicas_) {
    send_more(replica);
    // Check the output limit in every event loop iteration, because clients can write many times that limit within one
    // second.
    if (too_slow(replica)) disconnect(replica, "its replication lag exceeds client-output-buffer-limit");
  }
  trim_backlog();
}

// Ends the stream before a replica gets a command that it may not know. The replica would skip that command's whole
// transaction, and still report that it is up to date.
void RedisReplicas::check_abilities() {
  for (const std::string_view warning : abilities_.take_warnings(effects_.extras())) {
    host_.log(LogLevel::kWarning, std::string(warning));
  }
  const std::optional<std::string> reason = abilities_.resync_reason(effects_.extras());
  if (!reason) return;
  effects_.end();
  end_stream(*reason);
}

void RedisReplicas::send_more(Replica& replica) {
  if (replica.session->unsent() >= kReplicaUnsentMax || replica.session->closing) return;
  if (replica.stage == Stage::kMeasured || replica.stage == Stage::kDump) {
    if (std::exchange(replica.asked, true)) return;
    BulkRequest next{.kind = BulkRequest::Kind::kDump, .node = replica.session->id()};
    next.index = replica.snapshot;
    next.size = kPieceOfDump;
    next.memory_max = group_.machine_memory().budget();
    next.dump_form = replica.functions_only ? SnapshotDump::Form::kFunctions : replica.form;
    host_.submit(std::move(next));
  }
  if (replica.stage != Stage::kOnline || replica.offset == backlog_.end()) return;
  const std::string_view news = backlog_.from(replica.offset).substr(0, kReplicaUnsentMax);
  replica.offset += news.size();
  write(replica, news);
}

bool RedisReplicas::busy() const {
  return std::ranges::any_of(replicas_, [this](const auto& one) {
    const Replica& replica = one.second;
    return replica.stage == Stage::kConfirming || replica.stage == Stage::kWaiting ||
           replica.stage == Stage::kMeasured || replica.stage == Stage::kDump ||
           (replica.stage == Stage::kOnline && replica.offset != backlog_.end());
  });
}

void RedisReplicas::write(Replica& replica, std::string_view bytes) {
  replica.session->output().append(bytes);
  output_.report(*replica.session);
}

// Sends pings, disconnects silent replicas, and ends a stream that no replica needs.
void RedisReplicas::each_second() {
  last_second_us_ = now_.monotonic_us;
  if (effects_.watching() && now_.monotonic_us >= last_ping_us_ + number("repl-ping-replica-period") * kSecond_us) {
    last_ping_us_ = now_.monotonic_us;
    backlog_.append("*1\r\n$4\r\nPING\r\n");
  }
  for (auto& [id, replica] : replicas_) {
    const bool waits = replica.stage >= Stage::kConfirming && replica.stage <= Stage::kMeasured;
    if (waits) write(replica, replica.accepts_pieces ? "+\r\n" : "\n");  // keepalive
    const bool silent = replica.stage == Stage::kOnline &&
                        now_.monotonic_us > replica.last_ack_us + number("repl-timeout") * kSecond_us;
    if (silent) disconnect(replica, "it sent no acknowledgement within repl-timeout");
  }
  expire_backlog();
}

bool RedisReplicas::too_slow(Replica& replica) {
  if (replica.stage < Stage::kSnapshot || replica.dump_only) return false;
  const OutputLimit& limit = settings_.values().output_replica;
  const std::uint64_t behind = backlog_.end() - replica.offset;
  if (limit.soft_bytes == 0 || behind <= limit.soft_bytes) {
    replica.behind_since_us = 0;
  } else if (replica.behind_since_us == 0) {
    replica.behind_since_us = now_.monotonic_us;
  }
  const bool too_long =
      replica.behind_since_us != 0 && now_.monotonic_us >= replica.behind_since_us + limit.soft_seconds * kSecond_us;
  return too_long || (limit.hard_bytes != 0 && behind > limit.hard_bytes);
}

void RedisReplicas::disconnect(const Replica& replica, std::string_view why) {
  if (replica.session->closing) return;
  host_.log(LogLevel::kWarning,
            fmt::format("Disconnecting the Redis replica at {}: {}", replica.session->address().peer, why));
  if (replica.accepts_pieces) {
    replica.session->writer().error("ERR " + std::string(why));
  } else {
    replica.session->write_failed = true;  // discard the replica's output, which it may never read
  }
  output_.report(*replica.session);
  closer_.kill(*replica.session);
}

// Keeps as much backlog as the slowest replica needs, and `repl-backlog-size` for replicas that reconnect.
void RedisReplicas::trim_backlog() {
  std::uint64_t needed = backlog_.end() - std::min(backlog_.end(), number("repl-backlog-size"));
  for (const auto& [id, replica] : replicas_) {
    if (replica.needs_stream()) needed = std::min(needed, replica.offset);
  }
  backlog_.drop_before(needed);
}

// The stream ends after `repl-backlog-ttl` without a replica, or at once if no replica that could reconnect was ever
// online.
void RedisReplicas::expire_backlog() {
  const bool read = std::ranges::any_of(replicas_, [](const auto& one) { return one.second.needs_stream(); });
  if (read) left_us_ = 0;
  const std::uint64_t ttl_s = number("repl-backlog-ttl");  // 0: the backlog is kept forever
  const bool over = left_us_ == 0 || (ttl_s != 0 && (now_.monotonic_us - left_us_) / kSecond_us >= ttl_s);
  if (read || !over) return;
  effects_.end();
  backlog_ = {};
}

// Called when the effects are no longer collected, which leaves a gap in the stream.
void RedisReplicas::end_stream(std::string_view why) {
  for (const auto& [id, replica] : replicas_) {
    if (replica.stage > Stage::kWaiting && !replica.dump_only) disconnect(replica, why);
  }
}

// Disconnects the replicas and ends the replication stream. The next full resync starts a stream with a new replication
// id.
void RedisReplicas::state_replaced() {
  for (const auto& [id, replica] : replicas_) {
    if (replica.stage > Stage::kWaiting) {
      disconnect(replica, "a snapshot from the leader has replaced this node's data");
    }
  }
  effects_.forget_store();
  backlog_ = {};
}

std::uint64_t RedisReplicas::number(std::string_view setting) const {
  return resp::parse_uint64(*settings_.find(setting)).value_or(0);
}

// Returns 40 random hexadecimal digits.
std::string RedisReplicas::random_name() {
  std::array<char, 20> bytes{};
  host_.random_bytes(bytes);
  return to_hex(bytes);
}

std::vector<local::RedisReplicaView> RedisReplicas::view() const {
  std::vector<local::RedisReplicaView> all;
  for (const auto& [id, replica] : replicas_) {
    if (replica.stage == Stage::kHandshake) continue;
    const std::string& peer = replica.session->address().peer;
    local::RedisReplicaView one;
    one.host = replica.address.empty() ? peer.substr(0, peer.rfind(':')) : replica.address;
    one.port = replica.port;
    one.state = replica.stage == Stage::kOnline    ? "online"
                : replica.stage < Stage::kMeasured ? "wait_bgsave"
                                                   : "send_bulk";
    one.offset = replica.acknowledged;
    one.lag_s = (now_.monotonic_us - replica.last_ack_us) / kSecond_us;
    all.push_back(std::move(one));
  }
  return all;
}

}  // namespace redraft::replica
