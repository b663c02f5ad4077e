#include "server/tools/directory_owner.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <system_error>

namespace redraft::tools {

DirectoryOwner::DirectoryOwner(const std::string& directory) : directory_(directory) {
  for (const std::filesystem::path& path : list()) existing_.insert(path);
}

// Lists the files of the data directory, each folder before its contents. Missing folders are skipped.
std::vector<std::filesystem::path> DirectoryOwner::list() const {
  std::vector<std::filesystem::path> paths;
  for (const char* folder : {".", "wal", "snapshot"}) {
    std::error_code error;
    for (std::filesystem::directory_iterator file(directory_ / folder, error), end; file != end;
         file.increment(error)) {
      paths.push_back(file->path());
    }
  }
  return paths;
}

Status DirectoryOwner::chown_new_files() const {
  if (geteuid() != 0) return Done{};
  for (const std::filesystem::path& path : list()) {
    if (existing_.contains(path)) continue;
    struct stat folder {};
    const bool found = stat(path.parent_path().c_str(), &folder) == 0;
    if (found && (folder.st_uid == 0 || lchown(path.c_str(), folder.st_uid, folder.st_gid) == 0)) continue;
    return Error{ErrorCode::kIo, fmt::format("cannot change the owner of {}: {}", path.native(), std::strerror(errno))};
  }
  return Done{};
}

}  // namespace redraft::tools
