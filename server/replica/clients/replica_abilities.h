#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/rdb/extras.h"
#include "server/replica/group/snapshots.h"

namespace redraft::replica {

// The kind of server that a replica's REPLCONF reveals (docs/internals/decisions/0016-effects.md).
enum class ReplicaKind : std::uint8_t {
  kUnknown,  // any Redis before 8.0, a later one with `repl-rdb-channel no`, or Valkey before 9
  kRedis8,
  kValkey9,
  kRedraft,
};

struct ReplicaHandshake {
  bool has_rdb_channel = false;  // capa rdb-channel-repl
  bool has_port = false;
  std::string version;

  [[nodiscard]] ReplicaKind kind() const;
  // Returns the form of RDB file that keeps the most, among those that the replica is known to read.
  [[nodiscard]] SnapshotDump::Form form() const;
};

// Tracks which kinds of data all readers of one replication stream can hold. A replica cannot refuse a command of the
// stream, but it does refuse an RDB file with a type that it lacks. So only a full resync proves that it has a type.
class ReplicaAbilities {
 public:
  // Records that a replica has received the RDB file of a snapshot with these kinds of data.
  void synchronized(ReplicaKind kind, rdb::Extras in_snapshot);
  // Returns why the replicas must take a full resync before they read a stream that has carried `in_stream`.
  [[nodiscard]] std::optional<std::string> resync_reason(rdb::Extras in_stream) const;
  // Returns a warning, once for each kind of data, if an old replica can hold the keys but not all of their state.
  [[nodiscard]] std::vector<std::string_view> take_warnings(rdb::Extras in_stream);

 private:
  rdb::Extras unproven_ = 0;  // some replica may lack these
  rdb::Extras omitted_ = 0;   // the RDB file of some replica has left these out
  rdb::Extras warned_ = 0;
};

}  // namespace redraft::replica
