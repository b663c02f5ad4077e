#include "server/tools/backup/backup_directory.h"

#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <string_view>
#include <vector>

#include "resp/number.h"
#include "server/tools/output_file.h"

namespace redraft::tools {
namespace {

bool is_new_shard_file(std::string_view name) {
  return name.ends_with(kNewFileSuffix) && shard_in_file_name(name.substr(0, name.size() - kNewFileSuffix.size()));
}

// Recognizes OutputFile's temporary name, NAME.PID.tmp, for a new file of a backup.
bool is_unfinished_backup_file(std::string_view name) {
  if (!name.ends_with(".tmp")) return false;
  name = name.substr(0, name.rfind('.'));
  const std::size_t dot = name.rfind('.');
  if (dot == std::string_view::npos || !resp::parse_uint64(name.substr(dot + 1))) return false;
  return name.substr(0, dot) == kNewManifestName || is_new_shard_file(name.substr(0, dot));
}

}  // namespace

// A file system that cannot lock directories is used without a lock.
Status BackupDirectory::open() {
  lock_.reset(::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (lock_.valid() && flock(lock_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return Error{ErrorCode::kInUse, "another backup is being written to " + path_};
  }
  return clean_up();
}

std::string BackupDirectory::new_shard_path(std::uint32_t shard) const {
  return BackupManifest::shard_path(path_, shard).append(kNewFileSuffix);
}

Status BackupDirectory::commit(const BackupManifest& manifest) {
  OutputFile output(BackupManifest::new_path(path_));
  Status done = output.open();
  if (done) done = output.write(manifest.text());
  if (done) done = output.finish();
  if (done) done = clean_up();
  return done ? remove_shards_not_in(manifest) : done;
}

Status BackupDirectory::clean_up() {
  const Result<std::vector<std::string>> names = files_.list(path_);
  if (!names) return names.error();
  const bool committed = std::ranges::count(*names, kNewManifestName) != 0;
  // The new manifest must be durable before an old file is replaced.
  Status done = committed ? files_.sync_directory(path_) : Done{};
  for (const std::string& name : *names) {
    if (!done) return done;
    const std::string file = path_ + "/" + name;
    if (committed && is_new_shard_file(name)) {
      done = files_.rename(file, file.substr(0, file.size() - kNewFileSuffix.size()));
    } else if (is_new_shard_file(name) || is_unfinished_backup_file(name)) {
      done = files_.remove(file);
    }
  }
  if (!committed) return done;
  if (done) done = files_.sync_directory(path_);
  if (done) done = files_.rename(BackupManifest::new_path(path_), BackupManifest::path(path_));
  return done ? files_.sync_directory(path_) : done;
}

// Deletes the snapshots that an earlier backup had for shards that no longer exist.
Status BackupDirectory::remove_shards_not_in(const BackupManifest& manifest) {
  const Result<std::vector<std::string>> names = files_.list(path_);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    const std::optional<std::uint64_t> number = shard_in_file_name(name);
    if (!number || std::ranges::count(manifest.shards, *number, &BackupManifest::Shard::number) != 0) continue;
    const std::string file = path_ + "/" + name;
    if (!snapshot::SnapshotReader::open(files_, file)) continue;  // not a backup's file
    if (Status removed = files_.remove(file); !removed) return removed;
  }
  return Done{};
}

}  // namespace redraft::tools
