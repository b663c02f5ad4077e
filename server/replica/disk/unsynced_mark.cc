#include "server/replica/disk/unsynced_mark.h"

#include <array>
#include <utility>

namespace redraft::replica {
namespace {

constexpr const char* kBootId = "/proc/sys/kernel/random/boot_id";

// Without a kernel boot id, assume that the machine has rebooted.
std::string machine_boot(FileSystem& files) {
  std::array<char, 64> text{};
  Result<std::unique_ptr<File>> file = files.open(kBootId, OpenMode::kRead);
  const Result<std::size_t> size = file ? (*file)->read_at(0, text) : Result<std::size_t>(file.error());
  return size && *size != 0 ? std::string(text.data(), *size) : "unknown";
}

}  // namespace

Result<UnsyncedMark> UnsyncedMark::open(FileSystem& files, const std::string& directory) {
  std::string boot = machine_boot(files);
  Result<wal::TwoSlotFile> file = wal::TwoSlotFile::open(files, directory, "unsynced");
  if (!file && file.error().code == ErrorCode::kCorrupt) {
    return UnsyncedMark(wal::TwoSlotFile::anew(files, directory, "unsynced"), std::move(boot), true);
  }
  if (!file) return file.error();
  const bool lost = !file->value().empty() && (file->value() != boot || boot == "unknown");
  return UnsyncedMark(std::move(*file), std::move(boot), lost);
}

Status UnsyncedMark::write(const std::string& boot) {
  if (file_.value() == boot && !lost_) return Done{};
  if (Status written = file_.write(boot); !written) return written;
  lost_ = false;
  return Done{};
}

}  // namespace redraft::replica
