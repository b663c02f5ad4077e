#include "server/admin/archive_access.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <linux/limits.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <future>
#include <map>
#include <thread>

#include "base/little_endian.h"
#include "base/unique_fd.h"
#include "server/net/mounts.h"

namespace redraft::admin {
namespace {

constexpr std::chrono::seconds kVolumePatience{5};
constexpr const char* kAclAttribute = "system.posix_acl_access";
constexpr std::uint16_t kAllPermissions = ACL_READ | ACL_WRITE | ACL_EXECUTE;
constexpr auto kNoAclId = static_cast<std::uint32_t>(ACL_UNDEFINED_ID);

// The permissions by tag and id, which is also the order that the kernel requires.
using Acl = std::map<std::pair<std::uint16_t, std::uint32_t>, std::uint16_t>;

Error volume_failure(std::string_view action, const std::string& path) {
  return {ErrorCode::kIo, fmt::format("cannot {} {}: {}", action, path, std::strerror(errno))};
}

bool mode_admits(const struct stat& directory, const ServiceUser& service) {
  const mode_t needed = directory.st_uid == service.user    ? S_IRWXU
                        : directory.st_gid == service.group ? S_IRWXG
                                                            : S_IRWXO;
  return (directory.st_mode & needed) == needed;
}

// A directory without an ACL has the one that its mode stands for.
Acl read_acl(int directory, mode_t mode) {
  Acl acl{{{ACL_USER_OBJ, kNoAclId}, (mode >> 6) & kAllPermissions},
          {{ACL_GROUP_OBJ, kNoAclId}, (mode >> 3) & kAllPermissions},
          {{ACL_OTHER, kNoAclId}, mode & kAllPermissions}};
  std::string bytes(XATTR_SIZE_MAX, '\0');
  bytes.resize(
      static_cast<std::size_t>(std::max<ssize_t>(0, fgetxattr(directory, kAclAttribute, bytes.data(), bytes.size()))));
  for (std::size_t at = sizeof(posix_acl_xattr_header); at < bytes.size(); at += sizeof(posix_acl_xattr_entry)) {
    const char* const entry = bytes.data() + at;
    acl[{load_little<std::uint16_t>(entry), load_little<std::uint32_t>(entry + 4)}] =
        load_little<std::uint16_t>(entry + 2);
  }
  return acl;
}

// Returns false, with errno set, if the ACL cannot be stored.
bool add_to_acl(int directory, mode_t mode, uid_t user) {
  Acl acl = read_acl(directory, mode);
  // The mask must permit everything for the new entry, so the other entries take over its present limit.
  std::uint16_t& mask = acl.try_emplace({ACL_MASK, kNoAclId}, kAllPermissions).first->second;
  for (auto& [who, permissions] : acl) {
    if (who.first == ACL_USER || who.first == ACL_GROUP_OBJ || who.first == ACL_GROUP) permissions &= mask;
  }
  mask = kAllPermissions;
  acl[{ACL_USER, user}] = kAllPermissions;
  std::string bytes;
  append_little<std::uint32_t>(bytes, POSIX_ACL_XATTR_VERSION);
  for (const auto& [who, permissions] : acl) {
    append_little(bytes, who.first);
    append_little(bytes, permissions);
    append_little(bytes, who.second);
  }
  return fsetxattr(directory, kAclAttribute, bytes.data(), bytes.size(), 0) == 0;
}

// Other machines can write to the shared directory, so a symbolic link in it is never followed.
Result<std::string> give_subdirectory(int shared, const std::string& path, mode_t mode, const ServiceUser& service) {
  const std::string name = fmt::format("user-{}", service.user);
  const std::string own_path = std::filesystem::path(path) / name;
  if (mkdirat(shared, name.c_str(), 0750) != 0 && errno != EEXIST) return volume_failure("create", own_path);
  const UniqueFd own(openat(shared, name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  if (!own.valid() || fchown(own.get(), service.user, service.group) != 0) return volume_failure("take", own_path);
  const mode_t passable = (mode & ALLPERMS) | S_IXGRP | S_IXOTH;
  if (passable != (mode & ALLPERMS) && fchmod(shared, passable) != 0) return volume_failure("open up", path);
  return own_path;
}

Result<ArchiveAccess> grant_now(const std::string& path, const ServiceUser& service) {
  if (Status mounted = net::check_mounted(path); !mounted) return mounted.error();
  std::error_code error;
  std::filesystem::create_directories(path, error);
  if (error) return Error{ErrorCode::kIo, fmt::format("cannot create {}: {}", path, error.message())};
  const UniqueFd shared(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  struct stat status{};
  struct stat root{};
  if (!shared.valid() || fstat(shared.get(), &status) != 0 || stat("/", &root) != 0)
    return volume_failure("open", path);
  ArchiveAccess access{.directory = path, .is_on_root_disk = status.st_dev == root.st_dev};
  // With an ACL, the mode's group bits are only the mask, so they do not show what the group may do.
  const bool has_acl = fgetxattr(shared.get(), kAclAttribute, nullptr, 0) > 0;
  if (mode_admits(status, service) && (!has_acl || status.st_uid == service.user)) return access;
  if (add_to_acl(shared.get(), status.st_mode, service.user)) return access;
  const Result<std::string> own = give_subdirectory(shared.get(), path, status.st_mode, service);
  if (!own) return own.error();
  access.directory = *own;
  return access;
}

}  // namespace

Result<ArchiveAccess> grant_archive_access(const std::string& directory, const ServiceUser& service) {
  std::packaged_task task([directory, service] { return grant_now(directory, service); });
  std::future<Result<ArchiveAccess>> result = task.get_future();
  std::thread(std::move(task)).detach();
  if (result.wait_for(kVolumePatience) == std::future_status::ready) return result.get();
  return Error{ErrorCode::kTimedOut, fmt::format("the volume of {} does not answer", directory)};
}

}  // namespace redraft::admin
