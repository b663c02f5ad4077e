#include "server/tools/directory_owner.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <system_error>

#include "server/tools/backup/backup_manifest.h"

namespace redraft::tools {

DirectoryOwner::DirectoryOwner(const std::string& directory) : directory_(directory) {
  for (const std::filesystem::path& path : list()) existing_.insert(path);
}

// Lists the files of the data directory, and of those that a restore of all shards has created in it. Each folder comes
// before its contents. Missing folders are skipped.
std::vector<std::filesystem::path> DirectoryOwner::list() const {
  std::vector<std::filesystem::path> paths;
  const auto add_data_directory = [&paths](const std::filesystem::path& directory) {
    for (const char* folder : {".", "wal", "snapshot"}) {
      std::error_code error;
      for (std::filesystem::directory_iterator file(directory / folder, error), end; file != end;
           file.increment(error)) {
        paths.push_back(file->path());
      }
    }
  };
  add_data_directory(directory_);
  const std::vector<std::filesystem::path> outer = paths;
  for (const std::filesystem::path& path : outer) {
    std::error_code unknown;
    if (shard_in_file_name(path.filename().native()) && !std::filesystem::is_symlink(path, unknown)) {
      add_data_directory(path);
    }
  }
  return paths;
}

Status DirectoryOwner::chown_new_files() const {
  if (geteuid() != 0) return Done{};
  for (const std::filesystem::path& path : list()) {
    if (existing_.contains(path)) continue;
    struct stat folder{};
    const bool found = stat(path.parent_path().c_str(), &folder) == 0;
    if (found && (folder.st_uid == 0 || lchown(path.c_str(), folder.st_uid, folder.st_gid) == 0)) continue;
    return Error{ErrorCode::kIo, fmt::format("cannot change the owner of {}: {}", path.native(), std::strerror(errno))};
  }
  return Done{};
}

}  // namespace redraft::tools
