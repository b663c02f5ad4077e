#include <fmt/core.h>

#include "server/replica/disk/storage.h"
#include "snapshot/snapshot_directory.h"

// The functions of Storage that discard the contents of the data directory.

namespace redraft::replica {
namespace {

constexpr const char* kNextIdentityFile = "next-identity";

Status empty_directory(FileSystem& files, const Result<std::string>& directory) {
  if (!directory) return directory.error();
  const Result<std::vector<std::string>> names = files.list(*directory);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (Status removed = files.remove(*directory + "/" + name); !removed) return removed;
  }
  return files.sync_directory(*directory);
}

}  // namespace

// Deletes all snapshots of a node whose state has diverged, so that it fetches the whole state from a peer.
Status Storage::forget_state() {
  Result<std::vector<snapshot::SnapshotFile>> snapshots = snapshot::list_snapshots(files_, snapshot_directory_);
  if (!snapshots) return snapshots.error();
  for (const snapshot::SnapshotFile& file : *snapshots) {
    if (Status removed = files_.remove(file.path); !removed) return removed;
  }
  return files_.sync_directory(snapshot_directory_);
}

// Replaces the contents of the data directory when the node moves to another Raft group (CLUSTER REPLICATE). The new
// identity is first written to a file of its own, and a start that finds this file repeats the replacement. After a
// crash, the log of the old group is therefore never used under the new identity.
Status Storage::change_group(const wal::Identity& identity) {
  wal::TwoSlotFile next = wal::TwoSlotFile::anew(files_, directory_.path(), kNextIdentityFile);
  if (Status written = next.write(wal::encode_identity(identity)); !written) return written;
  Status replaced = replace_contents(identity);
  if (replaced) replaced = stamp_.renew(identity);
  if (replaced) return replaced;
  // The old log is closed, so even a lack of space is final for this process.
  return Error{ErrorCode::kIo, "cannot prepare the data directory for another shard: " + replaced.error().message};
}

Status Storage::resume_group_change() {
  const std::string path = directory_.path() + "/" + kNextIdentityFile;
  if (!files_.exists(path)) return Done{};
  const Result<wal::TwoSlotFile> next = wal::TwoSlotFile::open(files_, directory_.path(), kNextIdentityFile);
  if (!next) return next.error();
  Result<wal::Identity> identity = wal::decode_identity(next->value());
  if (!identity) return Error{identity.error().code, fmt::format("{}: {}", path, identity.error().message)};
  const Result<std::string> snapshots = directory_.snapshot_directory();
  if (!snapshots) return snapshots.error();
  snapshot_directory_ = *snapshots;
  Status replaced = replace_contents(*identity);
  close_files();
  return replaced;
}

void Storage::close_files() {
  log_.reset();
  vote_.reset();
  extent_.reset();
  mark_.reset();
  unsynced_.reset();
  reported_early_ = false;
  retention_.forget_log();
}

Status Storage::replace_contents(const wal::Identity& identity) {
  close_files();
  if (Status emptied = empty_directory(files_, directory_.log_directory()); !emptied) return emptied;
  if (Status emptied = empty_directory(files_, snapshot_directory_); !emptied) return emptied;
  for (const char* name : {"/vote", "/extent", "/repair", "/unsynced"}) {
    const std::string path = directory_.group_path() + name;
    if (Status removed = files_.exists(path) ? files_.remove(path) : Status(Done{}); !removed) return removed;
  }
  if (Status synced = files_.sync_directory(directory_.group_path()); !synced) return synced;
  // The directory counts as new until it has a log segment. With a cluster id it would seem to have lost its log.
  identity_ = identity;
  identity_.cluster_id = {};
  if (const auto recovered = recover([](std::uint64_t, std::uint64_t) {}); !recovered) return recovered.error();
  if (Status begun = begin_log(); !begun) return begun;
  if (Status set = directory_.set_identity(identity); !set) return set;
  identity_ = identity;
  if (Status removed = files_.remove(directory_.path() + "/" + kNextIdentityFile); !removed) return removed;
  return files_.sync_directory(directory_.path());
}

}  // namespace redraft::replica
