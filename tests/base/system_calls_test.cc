// Injects each error that the man pages allow for a system call, and checks how the file system layer handles it. The
// functions below override those of libc in this program.

#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdarg>
#include <functional>
#include <map>
#include <string>

#include "base/file_system.h"

namespace {

// The failure planned for a function: the number of calls that succeed first, and the error of the next call.
struct Planned {
  int before = 0;
  int error = 0;
};
std::map<std::string, Planned>& planned() {
  static std::map<std::string, Planned> calls;
  return calls;
}

// Returns whether this call is the one that must fail, and sets errno if so.
bool fails(const char* name) {
  const auto found = planned().find(name);
  if (found == planned().end() || found->second.before-- > 0) return false;
  errno = found->second.error;
  planned().erase(found);
  return true;
}

template <class Function>
Function* real(const char* name) {
  return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

}  // namespace

extern "C" {
dirent* readdir(DIR* stream) {
  return fails("readdir") ? nullptr : real<dirent*(DIR*)>("readdir")(stream);
}
int fsync(int fd) {
  return fails("fsync") ? -1 : real<int(int)>("fsync")(fd);
}
int fdatasync(int fd) {
  return fails("fdatasync") ? -1 : real<int(int)>("fdatasync")(fd);
}
int ftruncate(int fd, off_t size) noexcept {
  return fails("ftruncate") ? -1 : real<int(int, off_t)>("ftruncate")(fd, size);
}
int flock(int fd, int operation) noexcept {
  return fails("flock") ? -1 : real<int(int, int)>("flock")(fd, operation);
}
int access(const char* path, int mode) noexcept {
  return fails("access") ? -1 : real<int(const char*, int)>("access")(path, mode);
}
int statvfs(const char* path, struct statvfs* status) noexcept {
  return fails("statvfs") ? -1 : real<int(const char*, struct statvfs*)>("statvfs")(path, status);
}
int statx(int fd, const char* path, int flags, unsigned mask, struct statx* status) noexcept {
  if (fails("statx")) return -1;
  return real<int(int, const char*, int, unsigned, struct statx*)>("statx")(fd, path, flags, mask, status);
}
int open(const char* path, int flags, ...) {
  va_list arguments;
  va_start(arguments, flags);
  const int mode = va_arg(arguments, int);
  va_end(arguments);
  return fails("open") ? -1 : real<int(const char*, int, int)>("open")(path, flags, mode);
}
ssize_t pread(int fd, void* into, size_t size, off_t offset) {
  if (fails("pread")) return -1;
  return real<ssize_t(int, void*, size_t, off_t)>("pread")(fd, into, size > 3 ? 3 : size, offset);
}
// Simulates short writes by accepting at most 700 bytes, as a slow disk with a full queue might.
ssize_t pwritev(int fd, const iovec* parts, int, off_t offset) {
  const bool directly = (::fcntl(fd, F_GETFL) & O_DIRECT) != 0;
  if (fails(directly ? "direct pwritev" : "pwritev")) return -1;
  const size_t size = parts->iov_len > 700 && !directly ? 700 : parts->iov_len;
  return real<ssize_t(int, const void*, size_t, off_t)>("pwrite")(fd, parts->iov_base, size, offset);
}
}

namespace redraft {
namespace {

class SystemCalls : public ::testing::Test {
 protected:
  SystemCalls() {
    EXPECT_NE(::mkdtemp(directory_.data()), nullptr);
    auto file = files_->open(directory_ + "/file", OpenMode::kCreateNew);
    EXPECT_TRUE(file.ok());
    file_ = std::move(*file);
  }
  ~SystemCalls() override {
    EXPECT_TRUE(planned().empty()) << planned().begin()->first << " was not called so often";
    planned().clear();
  }

  Status write(std::string_view bytes) { return file_->write_at(0, {&bytes, 1}); }
  std::string read(std::size_t size) {
    std::string bytes(size, '?');
    EXPECT_EQ(file_->read_at(0, bytes).value(), size);
    return bytes;
  }

  std::string directory_ = ::testing::TempDir() + "redraft-system-calls-XXXXXX";
  std::unique_ptr<FileSystem> files_ = posix_file_system();
  std::unique_ptr<File> file_;
};

TEST_F(SystemCalls, AFailedListingIsAnErrorNotAPartialList) {
  for (const int before : {0, 1, 2, 3}) {
    planned()["readdir"] = {before, EIO};
    const auto names = files_->list(directory_);
    ASSERT_FALSE(names.ok()) << before;
    EXPECT_NE(names.error().message.find("Input/output error"), std::string::npos) << names.error().message;
  }
  EXPECT_EQ(files_->list(directory_).value(), std::vector<std::string>{"file"});
}

TEST_F(SystemCalls, InterruptedCallsAreRetried) {
  const std::map<std::string, std::function<bool()>> calls = {
      {"open", [&] { return files_->open(directory_ + "/file", OpenMode::kReadWrite).ok(); }},
      {"pwritev", [&] { return write("abc").ok(); }},
      {"pread", [&] { return read(3) == "abc"; }},
      {"fdatasync", [&] { return file_->sync_data().ok(); }},
      {"ftruncate", [&] { return file_->truncate(3).ok(); }},
      {"fsync", [&] { return files_->sync_directory(directory_).ok(); }},
      {"flock", [&] { return files_->lock(directory_ + "/lock").ok(); }},
      {"statvfs", [&] { return files_->free_bytes(directory_).ok(); }}};
  for (const std::string name : {"open", "pwritev", "pread", "fdatasync", "ftruncate", "fsync", "flock", "statvfs"}) {
    planned()[name] = {0, EINTR};
    EXPECT_TRUE(calls.at(name)()) << name;
    EXPECT_TRUE(planned().empty()) << name;
  }
}

TEST_F(SystemCalls, ADirectorySyncErrorIsIgnoredOnlyIfUnsupported) {
  planned()["fsync"] = {0, EINVAL};
  EXPECT_TRUE(files_->sync_directory(directory_).ok());
  planned()["fsync"] = {0, EIO};
  EXPECT_FALSE(files_->sync_directory(directory_).ok());
  planned()["fdatasync"] = {0, EINVAL};  // for a file, this error means that nothing is on disk
  EXPECT_FALSE(file_->sync_data().ok());
}

TEST_F(SystemCalls, ShortWritesAndReadsContinue) {
  std::string bytes(5000, 'x');
  for (std::size_t i = 0; i < bytes.size(); ++i) bytes[i] = static_cast<char>('a' + i % 23);
  ASSERT_TRUE(write(bytes).ok());
  EXPECT_EQ(read(bytes.size()), bytes);
}

TEST_F(SystemCalls, ARefusedDirectWriteFallsBackToThePageCache) {
  file_->write_directly();
  alignas(4096) static std::array<char, 8192> block;
  block.fill('d');
  planned()["direct pwritev"] = {0, EINVAL};
  ASSERT_TRUE(write({block.data(), block.size()}).ok());
  planned().clear();  // not every file system supports direct I/O
  EXPECT_EQ(read(block.size()), std::string(block.size(), 'd'));
}

TEST_F(SystemCalls, AFullDiskIsDistinguishedFromAnIoError) {
  for (const int error : {ENOSPC, EDQUOT}) {
    planned()["pwritev"] = {0, error};
    EXPECT_EQ(write("abc").error().code, ErrorCode::kNoSpace);
  }
  for (const int error : {EIO, EROFS, EFBIG, EINVAL}) {
    planned()["pwritev"] = {0, error};
    EXPECT_EQ(write("abc").error().code, ErrorCode::kIo);
  }
}

TEST_F(SystemCalls, AnErrorUsesTheCurrentFileName) {
  ASSERT_TRUE(files_->rename(directory_ + "/file", directory_ + "/final").ok());
  planned()["pwritev"] = {0, EIO};
  const std::string message = write("abc").error().message;
  EXPECT_NE(message.find("/final: Input/output error"), std::string::npos) << message;
}

// If the data directory is removed under a running node, the next write must report an error.
TEST_F(SystemCalls, SyncOfADeletedFileFails) {
  ASSERT_TRUE(write("abc").ok());
  ASSERT_TRUE(file_->sync_data().ok());
  ASSERT_TRUE(files_->remove(directory_ + "/file").ok());
  EXPECT_FALSE(file_->sync_data().ok());
  planned()["statx"] = {0, EPERM};
  EXPECT_FALSE(file_->sync_data().ok());
}

TEST_F(SystemCalls, APathThatCannotBeCheckedCountsAsExisting) {
  for (const int error : {EIO, EACCES, ELOOP}) {
    planned()["access"] = {0, error};
    EXPECT_TRUE(files_->exists(directory_ + "/file"));
  }
  planned()["access"] = {0, ENOENT};
  EXPECT_FALSE(files_->exists(directory_ + "/file"));
}

}  // namespace
}  // namespace redraft
