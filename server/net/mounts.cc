#include "server/net/mounts.h"

#include <fmt/core.h>
#include <mntent.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <memory>
#include <vector>

namespace redraft::net {
namespace {

using MountPoints = std::vector<std::filesystem::path>;

// Returns nothing if the table does not exist.
MountPoints mount_points_in(const char* table) {
  MountPoints points;
  const std::unique_ptr<FILE, decltype([](FILE* file) { endmntent(file); })> file(setmntent(table, "re"));
  mntent entry{};
  std::array<char, 8192> line{};
  while (file != nullptr && getmntent_r(file.get(), &entry, line.data(), line.size()) != nullptr) {
    points.emplace_back(entry.mnt_dir);
  }
  return points;
}

MountPoints configured_mount_points() {
  MountPoints points = mount_points_in("/etc/fstab");
  std::error_code no_systemd;
  for (const auto& unit : std::filesystem::directory_iterator("/etc/systemd/system", no_systemd)) {
    if (unit.path().extension() != ".mount") continue;
    std::ifstream file(unit.path());
    constexpr std::string_view kWhere = "Where=";
    for (std::string line; std::getline(file, line);) {
      if (line.starts_with(kWhere)) points.emplace_back(line.substr(kWhere.size()));
    }
  }
  return points;
}

std::filesystem::path without_links(const std::filesystem::path& path) {
  std::error_code error;
  std::filesystem::path resolved = std::filesystem::weakly_canonical(path, error);
  return error ? path : resolved;
}

}  // namespace

bool is_within(const std::filesystem::path& path, const std::filesystem::path& directory) {
  const std::filesystem::path relative = path.lexically_normal().lexically_relative(directory.lexically_normal());
  return !relative.empty() && *relative.begin() != "..";
}

Status check_mounted(const std::string& path) {
  const std::filesystem::path real = without_links(path);
  for (const std::filesystem::path& configured : configured_mount_points()) {
    if (!is_within(path, configured) && !is_within(real, configured)) continue;
    const std::filesystem::path expected = without_links(configured);
    if (expected == "/" || !is_within(real, expected)) continue;
    // A volume further down the path will do. Cloud images list a disk for /mnt that many machines do not have.
    const auto has_path = [&](const auto& point) { return is_within(real, point) && is_within(point, expected); };
    const MountPoints mounted = mount_points_in("/proc/self/mounts");
    if (mounted.empty() || std::ranges::any_of(mounted, has_path)) continue;
    return Error{ErrorCode::kNotFound, fmt::format("the volume {} is not mounted", configured.string())};
  }
  return Done{};
}

}  // namespace redraft::net
