#include "server/replica/disk/graph_files.h"

#include <memory>
#include <span>
#include <vector>

namespace redraft::replica {
namespace {

constexpr std::uint64_t kFreeBytesForGraphs = std::uint64_t{128} << 20;
// Small syncs do not delay those of the Raft log for long.
constexpr std::uint64_t kGraphBytesPerSync = std::uint64_t{4} << 20;
constexpr const char* kNewGraphFile = "/new.tmp";

std::string graph_folder_in(const std::string& directory) {
  return directory + "/" + std::string(kGraphFolder);
}

Status write_graph_piece(FileSystem& files, const std::string& folder, const std::string& name, std::uint64_t offset,
                         std::string_view bytes) {
  const Result<std::unique_ptr<File>> file =
      files.open(folder + kNewGraphFile, offset == 0 ? OpenMode::kCreateOrTruncate : OpenMode::kReadWrite);
  if (!file) return file.error();
  Status status = (*file)->write_at(offset, std::span(&bytes, 1));
  const bool syncs = !name.empty() || offset / kGraphBytesPerSync != (offset + bytes.size()) / kGraphBytesPerSync;
  if (status && syncs) status = (*file)->sync_data();
  if (!status || name.empty()) return status;
  status = files.rename(folder + kNewGraphFile, folder + "/" + name);
  return status ? files.sync_directory(folder) : status;
}

}  // namespace

Result<std::string> read_graph_file(FileSystem& files, const std::string& directory, const std::string& name,
                                    std::uint64_t offset, std::size_t size) {
  const Result<std::unique_ptr<File>> file = files.open(graph_folder_in(directory) + "/" + name, OpenMode::kRead);
  if (!file) return file.error();
  std::string bytes(size, '\0');
  const Result<std::size_t> filled = (*file)->read_at(offset, bytes);
  if (!filled) return filled.error();
  bytes.resize(*filled);
  return bytes;
}

Status write_graph_file(FileSystem& files, const std::string& directory, const std::string& name, std::uint64_t offset,
                        std::string_view bytes) {
  const std::string folder = graph_folder_in(directory);
  const Result<std::uint64_t> free_bytes = files.free_bytes(directory);
  Status status = Done{};
  if (free_bytes && *free_bytes < kFreeBytesForGraphs) status = Error{ErrorCode::kNoSpace, "less than 128 MB are free"};
  if (status && offset == 0) status = files.make_directories(folder);
  if (status) status = write_graph_piece(files, folder, name, offset, bytes);
  if (!status && files.exists(folder + kNewGraphFile)) static_cast<void>(files.remove(folder + kNewGraphFile));
  return status;
}

Status keep_graph_files(FileSystem& files, const std::string& directory, std::string_view names) {
  const std::string folder = graph_folder_in(directory);
  if (!files.exists(folder)) return Done{};
  const Result<std::vector<std::string>> present = files.list(folder);
  if (!present) return present.error();
  for (const std::string& name : *present) {
    if (names.contains(name)) continue;
    if (Status removed = files.remove(folder + "/" + name); !removed) return removed;
  }
  return Done{};
}

}  // namespace redraft::replica
