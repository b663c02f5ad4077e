#include "server/net/apply_record_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <type_traits>

#include "base/check.h"
#include "base/unique_fd.h"
#include "server/net/say.h"

namespace redraft::net {
namespace {

using BootId = std::array<char, 40>;

// Returns zeros if the kernel has no boot id.
BootId read_boot_id() {
  BootId id{};
  const UniqueFd fd(open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC));
  if (!fd.valid() || read(fd.get(), id.data(), id.size()) <= 0) return {};
  return id;
}

// Maps the file into memory, and sets errno on failure. Allocates the file's disk blocks first, because a write to a
// hole in the mapping would raise SIGBUS on a full disk.
void* map_shared(const std::string& path, std::size_t size) {
  const UniqueFd fd(open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644));
  if (!fd.valid()) return MAP_FAILED;
  if (const int failure = posix_fallocate(fd.get(), 0, static_cast<off_t>(size)); failure != 0) {
    errno = failure;
    return MAP_FAILED;
  }
  return mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd.get(), 0);
}

void* map_private(void* address, std::size_t size) {
  const int flags = MAP_PRIVATE | MAP_ANONYMOUS | (address != nullptr ? MAP_FIXED : 0);
  return mmap(address, size, PROT_READ | PROT_WRITE, flags, -1, 0);
}

}  // namespace

struct ApplyRecordFile::Contents {
  BootId boot_id;
  replica::ApplyRecord record;
};
static_assert(std::is_trivially_copyable_v<replica::ApplyRecord>);

ApplyRecordFile::ApplyRecordFile(const std::string& directory) : path_(directory + "/applying") {
  void* mapping = map_shared(path_, sizeof(Contents));
  if (mapping == MAP_FAILED) {
    say::warning(
        "Cannot memory-map {}: {}. If a command crashes this process, the node will not be able to identify that "
        "command afterwards",
        path_, std::strerror(errno));
    mapping = map_private(nullptr, sizeof(Contents));
    ensure(mapping != MAP_FAILED, "there is memory for the apply record");
  }
  contents_ = static_cast<Contents*>(mapping);
}

ApplyRecordFile::~ApplyRecordFile() {
  munmap(contents_, sizeof(Contents));
}

void ApplyRecordFile::begin_process(std::uint64_t incarnation, std::uint64_t boot) {
  const BootId boot_id = read_boot_id();
  if (boot_id == BootId{} || boot_id != contents_->boot_id) contents_->record = {};
  contents_->boot_id = boot_id;
  contents_->record.begin_process(incarnation, boot);
}

replica::ApplyRecord& ApplyRecordFile::record() const {
  return contents_->record;
}

bool ApplyRecordFile::detach_after_fault(const void* address) const {
  const auto offset = reinterpret_cast<std::uintptr_t>(address) - reinterpret_cast<std::uintptr_t>(contents_);
  // Delete the file, which will no longer be updated: its stale record would claim that later commands never ran.
  if (offset >= sizeof(Contents) || (unlink(path_.c_str()) != 0 && errno != ENOENT)) return false;
  if (map_private(contents_, sizeof(Contents)) == MAP_FAILED) return false;
  contents_->record = {};  // a new record assumes that any command may have been completed
  return true;
}

}  // namespace redraft::net
