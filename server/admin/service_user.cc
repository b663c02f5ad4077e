#include "server/admin/service_user.h"

#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

namespace redraft::admin {
namespace {

constexpr const char* kServiceUserName = "redraft";

}  // namespace

std::optional<ServiceUser> ServiceUser::find() {
  const passwd* const entry = getpwnam(kServiceUserName);
  return entry == nullptr ? std::nullopt : std::optional(ServiceUser{entry->pw_uid, entry->pw_gid});
}

bool ServiceUser::is_meant_by(const std::string& path) const {
  const auto owns = [this](const std::filesystem::path& one) {
    struct stat file{};
    return stat(one.c_str(), &file) == 0 && (file.st_uid == user || file.st_gid == group);
  };
  std::error_code unknown;
  return owns(path) || owns(std::filesystem::absolute(path, unknown).parent_path());
}

Status ServiceUser::become() const {
  if (initgroups(kServiceUserName, group) == 0 && setgid(group) == 0 && setuid(user) == 0) return Done{};
  return invalid_input(std::string("Cannot act as the user redraft: ") + std::strerror(errno));
}

}  // namespace redraft::admin
