#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "server/replica/disk/archive/archive.h"
#include "server/store/shard_state.h"

namespace redraft::tools {

// One archive folder, and the place of its group in a cluster at the folder's end.
struct ArchivedNode {
  // A group keeps its place until it joins a cluster, is restored or is reattached.
  struct Place {
    std::uint64_t cluster = 0;  // 0 without shards
    store::ShardId shard = store::kNoShard;
    std::string group = {};  // in hex: the group that is this shard, according to the map

    [[nodiscard]] static Place of(const store::ShardState& state);
    friend bool operator==(const Place&, const Place&) = default;
  };

  replica::ArchiveContents contents;
  replica::ArchiveManifest::IdleTimes idle_until_ms;
  std::uint64_t interval_ms = 0;
  replica::Timeline timeline;
  std::string group;  // in hex
  std::size_t voters = 0;
  Place place;
  std::uint64_t term_base = 0;  // higher for each reattachment of the shard
  bool several = false;         // the cluster has other shards
  bool unjoined = false;        // the group was started to become a shard, and has not met a cluster
  // The entry with which the group has taken its place, if it had another one before. Earlier entries are the history
  // of the group from which it was restored or recovered.
  std::uint64_t since_index = 0;
  std::uint64_t since_ms = 0;
  std::uint64_t former_cluster = 0;    // before that entry
  std::uint64_t known_last_index = 0;  // that any file or the manifest mentions
  std::vector<std::string> damage;     // found so far

  // Reads the newest snapshot's head and the log after it. An unreadable file is noted in `damage`.
  [[nodiscard]] static Result<ArchivedNode> survey(FileSystem& files, const std::string& folder);

  [[nodiscard]] const std::string& path() const { return contents.folder; }
  // Returns true for a restored or recovered shard that was never reattached.
  [[nodiscard]] bool is_copy() const { return place.cluster != 0 && place.group != group; }
  // Returns the restorable ranges in the group's present place, oldest first.
  [[nodiscard]] std::vector<replica::RestorableRange> ranges() const;
  // Returns the snapshot from which to replay the log up to `index`, or null for a replay from the first entry. It is
  // the newest one whose clock is not after `time_ms`, or else the oldest one.
  [[nodiscard]] const replica::ArchivedSnapshot* base_for(std::uint64_t index, std::uint64_t time_ms) const;

  // Visits the consecutive entries after `after`. A corrupt file ends the visit with kCorrupt, and is discarded.
  [[nodiscard]] Status read_log(FileSystem& files, std::uint64_t after, const replica::EntryVisitor& visitor);
  // Forgets a snapshot or log file if `error` says that it is corrupt or missing. Returns the error, with that kind.
  [[nodiscard]] Error discard(std::string file, Error error);
};

// Returns the archive folders that are among `paths` or up to three levels below them.
[[nodiscard]] Result<std::vector<std::string>> find_archive_folders(FileSystem& files,
                                                                    const std::vector<std::string>& paths);

// One restorable range of one folder.
struct ArchiveSpan {
  ArchivedNode* node = nullptr;  // null if there is no such range
  replica::RestorableRange range = {};
};
// Returns the range that gets closest to `time_ms` without beginning after it, in the group and timeline that were
// current then.
[[nodiscard]] ArchiveSpan span_at_time(const std::vector<ArchivedNode*>& nodes, std::uint64_t time_ms);
// Returns the range with this index in the newest group and timeline that have it.
[[nodiscard]] ArchiveSpan span_at_index(const std::vector<ArchivedNode*>& nodes, std::uint64_t index);
[[nodiscard]] ArchiveSpan earliest_span(const std::vector<ArchivedNode*>& nodes);

// Returns the log's clock at the first entry after `index`, or at the span's last entry if there is none.
[[nodiscard]] Result<std::uint64_t> clock_after(FileSystem& files, const ArchiveSpan& span, std::uint64_t index);

}  // namespace redraft::tools
