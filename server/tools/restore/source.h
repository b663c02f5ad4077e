#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "server/replica/disk/archive/archive.h"
#include "server/replica/state/shards/copy_marks.h"
#include "server/store/shard_state.h"

namespace redraft::tools {

struct SourceOptions {
  // One backup (a file, a directory, or "-" for standard input), or any number of directories with archives.
  std::vector<std::string> paths;
  replica::RestoreTarget target = {};
  std::uint32_t index_shard = 0;  // the shard to whose log `target.index` refers; 0 if none was named
  // Chooses among the archives of several clusters: the start of a cluster's id, or of the id of one of its groups.
  std::string cluster = {};
  std::string scratch = {};  // the directory for a copy of streamed input; TMPDIR if empty

  // Sets --to-index, --to-time or --cluster from its text.
  [[nodiscard]] Status set(const std::string& name, const std::string& value);
};

// One instant of a whole cluster.
struct RestorePlan {
  struct Shard {
    std::uint32_t number = 0;  // 0 for a cluster without shards
    std::uint64_t index = 0;
    std::uint64_t clock_ms = 0;
    store::SlotSet slots = {};
  };
  // The id of the restored sharded cluster, which is the same whenever the same instant is restored; 0 without shards.
  std::uint64_t id = 0;
  std::vector<Shard> shards = {};       // in ascending order, and never empty
  std::vector<std::string> lines = {};  // tell the operator what is restored and what is lost
};

struct RestoreSummary {
  std::string cluster_id;  // of the new Raft group
  replica::RestoredPoint point;
  std::string text;                     // the result in a sentence
  std::vector<std::string> users = {};  // the enabled ones, but not a default user without a password
};

// The data directory to create, for the only node of a new group.
struct RestoreDestination {
  std::string directory;
  raft::NodeId node{1};
  // For the copy of a shard that is to reattach itself. The marks are durable before a node can start on the directory.
  std::optional<replica::CopyMarks> marks = {};
  bool needs_no_login = false;  // for a temporary copy that only the tool can reach
  bool keeps_users = false;     // the node's configuration is not to overrule the restored users
};

// One shard as `restore_alone` restores it.
struct LoneShard {
  replica::RestoredPoint point;
  store::ShardState state;
};

struct CheckReport {
  std::vector<std::string> lines;   // what is there
  std::vector<std::string> damage;  // empty if everything is intact
};

// A backup or archives, in any of their forms (docs/internals/shard-backups.md). Errors of kind kCorrupt mean that a
// file is corrupt, truncated or missing.
class RestoreSource {
 public:
  // Reads streamed input to its end. `files` must outlive the result.
  [[nodiscard]] static Result<std::unique_ptr<RestoreSource>> open(FileSystem& files, const SourceOptions& options);
  virtual ~RestoreSource() = default;

  // Finds the instant to restore, once. Fails if the source lacks a shard of its cluster.
  [[nodiscard]] Result<RestorePlan> plan() { return plan(0); }
  // The same for a caller that restores only the shard `only`, unless that is 0. The other files of a backup need not
  // be there.
  [[nodiscard]] virtual Result<RestorePlan> plan(std::uint32_t only) = 0;
  // Restores one of the plan's shards, as a part of a new cluster. The shards find each other by CLUSTER MEET or the
  // directive `meet`, with the address of any one of them.
  [[nodiscard]] virtual Result<RestoreSummary> restore(std::uint32_t shard, const RestoreDestination& to) = 0;

  // Restores one shard as far as the source and its target allow, whatever the source has of other shards. The result
  // is a copy that can be reattached to the shard's old cluster, with the locks and decisions that it had.
  [[nodiscard]] virtual Result<RestoreSummary> restore_alone(std::uint32_t shard, const RestoreDestination& to) = 0;
  // Tells what `restore_alone` restores from now on, even if an archive grows.
  [[nodiscard]] virtual Result<LoneShard> describe_alone(std::uint32_t shard) = 0;
  // Returns the shard's number if the source has only one of several shards, and otherwise 0.
  [[nodiscard]] virtual std::uint32_t lone_shard() = 0;

  // Returns how many voters a shard of the plan, or one that is restored alone, had. The result is 0 if that is
  // unknown.
  [[nodiscard]] virtual std::size_t voters(std::uint32_t shard) = 0;
  // Returns a text that tells this backup from all others, or the id of the archived cluster.
  [[nodiscard]] virtual std::string identity() = 0;
  // Reads all data, and reports what can be restored.
  [[nodiscard]] virtual Result<CheckReport> check() = 0;
};

// Returns true if `path` is a directory and not a backup.
[[nodiscard]] bool is_archive_directory(FileSystem& files, const std::string& path);
// Returns true if `path` must be read as a stream: standard input, a pipe or a device.
[[nodiscard]] bool is_streamed(const std::string& path);

}  // namespace redraft::tools
