#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace redraft::replica::local {

// The id of each replication stream that a node sends begins with this many digits of its cluster's master_replid. The
// prefix lets the REPLICAOF link recognize its own cluster's data without INFO, even if another Redis relays the data.
inline constexpr std::size_t kClusterDigitsInStreamId = 16;

// The leader's replication link to the source (REPLICAOF), for INFO. Offsets are those of the source's stream.
struct SourceView {
  std::string host;  // empty if the cluster has no source, or this node is not the leader
  std::uint16_t port = 0;
  bool up = false;                        // the stream is being read
  std::uint64_t read_offset = 0;          // end of the stream received so far
  std::optional<std::uint64_t> offset;    // end of the committed stream; unset until a whole dump is committed
  std::uint64_t last_io_monotonic_s = 0;  // when the last bytes arrived
  std::uint64_t down_monotonic_s = 0;     // when the link went down
  bool awaits_first_dump = false;         // on every node: the cluster has a source, and none of its data yet
  bool syncing = false;                   // a dump is being received or loaded
  std::uint64_t sync_bytes = 0;           // size of the dump; 0: not known yet
  std::uint64_t sync_bytes_read = 0;
  std::uint64_t left_out = 0;  // the number of keys and commands from the source that were skipped or failed
  std::string error;           // why the link is down
};

}  // namespace redraft::replica::local
