#include "server/admin/archive_access.h"

#include <acl/libacl.h>
#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <future>
#include <memory>
#include <thread>

#include "base/unique_fd.h"
#include "server/net/mounts.h"

namespace redraft::admin {
namespace {

constexpr std::chrono::seconds kVolumePatience{5};

Error volume_failure(std::string_view action, const std::string& path) {
  return {ErrorCode::kIo, fmt::format("cannot {} {}: {}", action, path, std::strerror(errno))};
}

bool mode_admits(const struct stat& directory, const ServiceUser& service) {
  const mode_t needed = directory.st_uid == service.user    ? S_IRWXU
                        : directory.st_gid == service.group ? S_IRWXG
                                                            : S_IRWXO;
  return (directory.st_mode & needed) == needed;
}

// Returns false if the file system has no ACLs, or if the user's entry would widen a mask that limits other users.
bool add_to_acl(int directory, mode_t mode, uid_t user) {
  using Acl = std::unique_ptr<std::remove_pointer_t<acl_t>, int (*)(void*)>;
  const bool has_mask = acl_extended_fd(directory) > 0;
  const Acl present(acl_get_fd(directory), acl_free);
  if (present == nullptr || (has_mask && (mode & S_IRWXG) != S_IRWXG)) return false;
  const std::unique_ptr<char, int (*)(void*)> text(acl_to_any_text(present.get(), nullptr, ',', TEXT_NUMERIC_IDS),
                                                   acl_free);
  if (text == nullptr) return false;
  const std::string entry = fmt::format(",user:{}:rwx", user);
  if (std::string_view(text.get()).contains(entry)) return true;
  const Acl wider(acl_from_text((text.get() + entry + (has_mask ? "" : ",mask::rwx")).c_str()), acl_free);
  return wider != nullptr && acl_valid(wider.get()) == 0 && acl_set_fd(directory, wider.get()) == 0;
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
  const bool has_acl = acl_extended_fd(shared.get()) > 0;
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
