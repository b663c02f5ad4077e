#include "server/replica/clients/replica_abilities.h"

#include <fmt/core.h>

#include "resp/number.h"

namespace redraft::replica {

// Only Valkey and the replication link of a redraft cluster name a version, and the link names no port.
ReplicaKind ReplicaHandshake::kind() const {
  constexpr std::uint64_t kValkeyWithFieldTtls = 9;
  if (has_rdb_channel) return ReplicaKind::kRedis8;
  const std::string_view major = std::string_view(version).substr(0, version.find('.'));
  if (resp::parse_uint64(major).value_or(0) < kValkeyWithFieldTtls) return ReplicaKind::kUnknown;
  return has_port ? ReplicaKind::kValkey9 : ReplicaKind::kRedraft;
}

SnapshotDump::Form ReplicaHandshake::form() const {
  if (kind() == ReplicaKind::kUnknown) return SnapshotDump::Form::kRdb;
  return kind() == ReplicaKind::kValkey9 ? SnapshotDump::Form::kValkey : SnapshotDump::Form::kRdbAlone;
}

void ReplicaAbilities::synchronized(ReplicaKind kind, rdb::Extras in_snapshot) {
  if (kind == ReplicaKind::kRedraft) return;
  const bool has_whole_streams = kind == ReplicaKind::kRedis8 && (in_snapshot & rdb::kStreamState) != 0;
  unproven_ |= static_cast<rdb::Extras>(rdb::kExtraTypes & ~in_snapshot);
  if (kind == ReplicaKind::kUnknown) unproven_ |= rdb::kFieldTtls;
  if (has_whole_streams) return;
  unproven_ |= rdb::kStreamState;
  omitted_ |= static_cast<rdb::Extras>(in_snapshot & rdb::kStreamState);
}

std::optional<std::string> ReplicaAbilities::resync_reason(rdb::Extras in_stream) const {
  const unsigned types = in_stream & unproven_ & rdb::kExtraTypes;
  if (types == 0) return std::nullopt;
  const std::string_view what = (types & rdb::kArrays) != 0      ? "an array, which needs Redis 8.8"
                                : (types & rdb::kDocuments) != 0 ? "a JSON document, which needs the module ReJSON"
                                                                 : "a Bloom filter, which needs the module bf";
  return fmt::format("a client has written {}. The replica takes a full resync, which fails if it lacks that", what);
}

std::vector<std::string_view> ReplicaAbilities::take_warnings(rdb::Extras in_stream) {
  const auto fresh = static_cast<rdb::Extras>(((in_stream & unproven_) | omitted_) & ~warned_);
  warned_ |= fresh;
  std::vector<std::string_view> warnings;
  if ((fresh & rdb::kFieldTtls) != 0) {
    warnings.emplace_back(
        "A Redis replica may not keep the TTLs of hash fields: they need Redis 7.4 or Valkey 9. In an older server "
        "these fields never expire after it is detached");
  }
  if ((fresh & rdb::kStreamState) != 0) {
    warnings.emplace_back(
        "A Redis replica may not keep the idempotency keys, IDMP limits and released entries of streams: they need "
        "Redis 8.8 with repl-rdb-channel yes");
  }
  return warnings;
}

}  // namespace redraft::replica
