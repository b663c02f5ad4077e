#include <dirent.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <climits>
#include <cstring>
#include <utility>

#include "base/file_system.h"
#include "base/unique_fd.h"

namespace redraft {
namespace {

Error system_error(std::string_view action, const std::string& path, int number) {
  ErrorCode code = ErrorCode::kIo;
  if (number == ENOSPC || number == EDQUOT) code = ErrorCode::kNoSpace;
  if (number == ENOENT) code = ErrorCode::kNotFound;
  return {code, std::string(action) + " " + path + ": " + std::strerror(number)};
}

// Calls again what a signal interrupted. Not for close: the descriptor is gone all the same.
template <class Call>
auto uninterrupted(const Call& call) {
  auto result = call();
  while (result < 0 && errno == EINTR) result = call();
  return result;
}

bool is_local(const struct statfs& volume) {
  constexpr auto kLocalTypes = std::to_array<std::uint32_t>(
      {EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC, TMPFS_MAGIC, OVERLAYFS_SUPER_MAGIC});
  return std::ranges::contains(kLocalTypes, static_cast<std::uint32_t>(volume.f_type));
}

// FUSE, SMB and overlay file systems may renumber their files at each mount.
bool keeps_inode_numbers(const std::string& path) {
  struct statfs volume {};
  if (::statfs(path.c_str(), &volume) != 0) return false;
  return volume.f_type == NFS_SUPER_MAGIC || (is_local(volume) && volume.f_type != OVERLAYFS_SUPER_MAGIC);
}

std::uint64_t nanoseconds_of(const statx_timestamp& time) {
  return static_cast<std::uint64_t>(time.tv_sec) * 1'000'000'000 + time.tv_nsec;
}

class PosixFile final : public File {
 public:
  PosixFile(UniqueFd descriptor, std::string path) : descriptor_(std::move(descriptor)), path_(std::move(path)) {}

  Status write_at(std::uint64_t offset, std::span<const std::string_view> parts) override {
    bool directly = takes_directly(offset, parts);
    std::vector<iovec>& rest = gathered_;  // kept between calls: an append allocates nothing
    rest.clear();
    for (const std::string_view part : parts) {
      // pwritev reads only; iovec lacks the const.
      if (!part.empty()) rest.push_back({const_cast<char*>(part.data()), part.size()});
    }
    std::size_t first = 0;
    while (first < rest.size()) {
      const int count = static_cast<int>(std::min<std::size_t>(rest.size() - first, IOV_MAX));
      const int fd = directly ? direct_.get() : descriptor_.get();
      const ssize_t written =
          uninterrupted([&] { return ::pwritev(fd, &rest[first], count, static_cast<off_t>(offset)); });
      if (written < 0) {
        // The rest of a short write need not be aligned, and a file system may come to refuse what it took before.
        if (errno == EINVAL && std::exchange(directly, false)) continue;
        return error("write", errno);
      }
      if (written == 0) return Error{ErrorCode::kIo, "write " + path_ + ": the system call wrote 0 bytes"};
      offset += static_cast<std::uint64_t>(written);
      auto left = static_cast<std::size_t>(written);
      while (first < rest.size() && left >= rest[first].iov_len) left -= rest[first++].iov_len;
      if (left > 0) {
        rest[first].iov_base = static_cast<char*>(rest[first].iov_base) + left;
        rest[first].iov_len -= left;
      }
    }
    return Done{};
  }

  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    std::size_t filled = 0;
    while (filled < into.size()) {
      const ssize_t count = uninterrupted([&] {
        return ::pread(descriptor_.get(), into.data() + filled, into.size() - filled,
                       static_cast<off_t>(offset + filled));
      });
      if (count < 0) return error("read", errno);
      if (count == 0) break;
      filled += static_cast<std::size_t>(count);
    }
    return filled;
  }

  void write_directly() override {
    if (direct_.valid()) return;
    struct statx status {};
    const bool known = ::statx(descriptor_.get(), "", AT_EMPTY_PATH, STATX_DIOALIGN, &status) == 0 &&
                       (status.stx_mask & STATX_DIOALIGN) != 0 && status.stx_dio_offset_align != 0;
    if (!known || status.stx_dio_mem_align > kBlock || status.stx_dio_offset_align > kSector) return;
    // A second descriptor: reads stay cached and of any size. Not by the name, which may have changed since.
    const std::string self = "/proc/self/fd/" + std::to_string(descriptor_.get());
    direct_ = UniqueFd(uninterrupted([&] { return ::open(self.c_str(), O_WRONLY | O_DIRECT | O_CLOEXEC); }));
  }

  Result<bool> allocate(std::uint64_t size) override {
    if (uninterrupted([&] { return ::fallocate(descriptor_.get(), 0, 0, static_cast<off_t>(size)); }) == 0) return true;
    // A system call filter may answer ENOSYS or EPERM.
    if (errno == EOPNOTSUPP || errno == ENOSYS || errno == EPERM) return false;
    return error("fallocate", errno);
  }

  void allocate_past_end(std::uint64_t size) override {
    struct statfs volume {};
    if (::fstatfs(descriptor_.get(), &volume) != 0 || !is_local(volume)) return;
    uninterrupted([&] { return ::fallocate(descriptor_.get(), FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(size)); });
  }

  Status sync_data() override {
    if (uninterrupted([&] { return ::fdatasync(descriptor_.get()); }) != 0) {
      return error("fdatasync", errno);
    }
    // What is on the disk and has no name is lost with this process.
    if (is_removed()) return Error{ErrorCode::kIo, error("sync", ENOENT).message};
    return Done{};
  }

  Result<std::uint64_t> size() override {
    struct stat status {};
    if (::fstat(descriptor_.get(), &status) != 0) return error("stat", errno);
    return static_cast<std::uint64_t>(status.st_size);
  }

  Status truncate(std::uint64_t size) override {
    if (uninterrupted([&] { return ::ftruncate(descriptor_.get(), static_cast<off_t>(size)); }) != 0) {
      return error("truncate", errno);
    }
    return Done{};
  }

 private:
  static constexpr std::size_t kBlock = 4096;
  static constexpr std::size_t kSector = 512;

  // Asks for the count of names alone. Since Linux 6.13 whoever asks for a file's times, as fstat does, makes the next
  // write change them, and the next sync has the inode to write too. Some sandboxes refuse statx.
  [[nodiscard]] bool is_removed() const {
    struct statx names {};
    if (::statx(descriptor_.get(), "", AT_EMPTY_PATH, STATX_NLINK, &names) == 0) return names.stx_nlink == 0;
    struct stat status {};
    return ::fstat(descriptor_.get(), &status) == 0 && status.st_nlink == 0;
  }

  // By the name that the file has now: it may have been renamed since it was opened.
  [[nodiscard]] Error error(std::string_view action, int number) const {
    std::array<char, PATH_MAX> name{};
    const std::string self = "/proc/self/fd/" + std::to_string(descriptor_.get());
    const ssize_t size = ::readlink(self.c_str(), name.data(), name.size());
    return system_error(action, size > 0 ? std::string(name.data(), static_cast<std::size_t>(size)) : path_, number);
  }

  [[nodiscard]] bool takes_directly(std::uint64_t offset, std::span<const std::string_view> parts) const {
    if (!direct_.valid() || parts.size() != 1) return false;
    return std::bit_cast<std::uintptr_t>(parts[0].data()) % kBlock == 0 && offset % kSector == 0 &&
           parts[0].size() % kSector == 0;
  }

  UniqueFd descriptor_;
  UniqueFd direct_;
  std::string path_;
  std::vector<iovec> gathered_;
};

class PosixLock final : public FileLock {
 public:
  explicit PosixLock(UniqueFd descriptor) : descriptor_(std::move(descriptor)) {}

 private:
  UniqueFd descriptor_;  // flock ends with its last descriptor
};

std::string parent_of(const std::string& path) {
  const auto slash = path.find_last_of('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

class PosixFileSystem final : public FileSystem {
 public:
  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    int flags = O_CLOEXEC;
    switch (mode) {
      case OpenMode::kRead:
        flags |= O_RDONLY;
        break;
      case OpenMode::kReadWrite:
        flags |= O_RDWR;
        break;
      case OpenMode::kCreateNew:
        flags |= O_RDWR | O_CREAT | O_EXCL;
        break;
      case OpenMode::kCreateOrTruncate:
        flags |= O_RDWR | O_CREAT | O_TRUNC;
        break;
    }
    const int fd = uninterrupted([&] { return ::open(path.c_str(), flags, 0640); });
    if (fd < 0) return system_error("open", path, errno);
    return std::unique_ptr<File>(std::make_unique<PosixFile>(UniqueFd(fd), path));
  }

  Status rename(const std::string& from, const std::string& to) override {
    if (::rename(from.c_str(), to.c_str()) != 0) return system_error("rename", from, errno);
    return Done{};
  }

  Status remove(const std::string& path) override {
    if (::unlink(path.c_str()) != 0) return system_error("unlink", path, errno);
    return Done{};
  }

  Status make_directories(const std::string& path) override {
    if (exists(path)) return Done{};
    const std::string parent = parent_of(path);
    if (Status made = make_directories(parent); !made) return made;
    if (::mkdir(path.c_str(), 0750) != 0 && errno != EEXIST) return system_error("mkdir", path, errno);
    return sync_directory(parent);
  }

  Result<std::vector<std::string>> list(const std::string& directory) override {
    DIR* stream = ::opendir(directory.c_str());
    if (stream == nullptr) return system_error("list", directory, errno);
    std::vector<std::string> names;
    errno = 0;
    while (const dirent* entry = ::readdir(stream)) {
      const std::string_view name = entry->d_name;
      if (name != "." && name != "..") names.emplace_back(name);
      errno = 0;
    }
    const int failure = errno;  // the end of the names and an error look alike but for this
    ::closedir(stream);
    if (failure != 0) return system_error("list", directory, failure);
    std::ranges::sort(names);
    return names;
  }

  Status sync_directory(const std::string& directory) override {
    const UniqueFd descriptor(
        uninterrupted([&] { return ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); }));
    if (!descriptor.valid()) return system_error("open", directory, errno);
    // EINVAL: this file system has no such thing for directories, so that there is nothing to wait for.
    if (uninterrupted([&] { return ::fsync(descriptor.get()); }) != 0 && errno != EINVAL) {
      return system_error("fsync", directory, errno);
    }
    return Done{};
  }

  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override {
    UniqueFd descriptor(uninterrupted([&] { return ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0640); }));
    if (!descriptor.valid()) return system_error("open", path, errno);
    if (uninterrupted([&] { return ::flock(descriptor.get(), LOCK_EX | LOCK_NB); }) != 0) {
      if (errno == EWOULDBLOCK) return Error{ErrorCode::kInUse, path + " is locked by another process"};
      return system_error("lock", path, errno);
    }
    return std::unique_ptr<FileLock>(std::make_unique<PosixLock>(std::move(descriptor)));
  }

  bool exists(const std::string& path) override {
    return ::access(path.c_str(), F_OK) == 0 || (errno != ENOENT && errno != ENOTDIR);
  }

  Result<FileStatus> status(const std::string& path) override {
    struct statx file {};
    constexpr unsigned kWanted = STATX_BASIC_STATS | STATX_BTIME;
    if (uninterrupted([&] { return ::statx(AT_FDCWD, path.c_str(), 0, kWanted, &file); }) != 0) {
      const int number = errno;
      Error error = system_error("stat", path, number);
      if (number == EPERM || number == ENOSYS) error.code = ErrorCode::kUnsupported;  // some sandboxes refuse statx
      return error;
    }
    return FileStatus{.inode = keeps_inode_numbers(path) ? std::uint64_t{file.stx_ino} : 0,
                      .birth_ns = (file.stx_mask & STATX_BTIME) != 0 ? nanoseconds_of(file.stx_btime) : 0,
                      .modified_ns = nanoseconds_of(file.stx_mtime),
                      .changed_ns = nanoseconds_of(file.stx_ctime),
                      .allocated_bytes = std::uint64_t{file.stx_blocks} * 512};
  }

  Result<std::uint64_t> free_bytes(const std::string& directory) override {
    struct statvfs status {};
    if (uninterrupted([&] { return ::statvfs(directory.c_str(), &status); }) != 0) {
      return system_error("statvfs", directory, errno);
    }
    return static_cast<std::uint64_t>(status.f_bavail) * status.f_frsize;
  }
};

}  // namespace

std::unique_ptr<FileSystem> posix_file_system() {
  return std::make_unique<PosixFileSystem>();
}

}  // namespace redraft
