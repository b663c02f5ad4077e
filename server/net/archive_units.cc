#include "server/net/archive_units.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <set>

#include "server/net/mounts.h"
#include "server/replica/settings/settings.h"
#include "server/replica/settings/settings_file.h"

namespace redraft::net {
namespace {

// Returns the entries in the order of their names, or nothing if the directory cannot be read.
std::set<std::filesystem::path> entries_of(const std::filesystem::path& directory) {
  std::error_code unreadable;
  return {std::filesystem::directory_iterator(directory, unreadable), std::filesystem::directory_iterator()};
}

// The `install` of release 0.6.0 made a directory for its drop-in that only root can read, and later ones open it up.
bool is_from_earlier_install(const std::filesystem::path& unit) {
  return unit.filename() == "redraft-server.service.d" && access(unit.c_str(), R_OK) != 0;
}

// Returns the first line that the start of the service depends on and that names the archive, or an empty string.
std::string line_requiring_archive(const std::filesystem::path& file, const NodeDirectories& node) {
  const auto is_archive = [&](const std::string& path) {
    if (!path.starts_with('/')) return false;
    return file.filename() == kArchiveDropIn || (is_within(node.archive, path) && !is_within(node.data, path));
  };
  std::ifstream lines(file);
  for (std::string line; std::getline(lines >> std::ws, line);) {
    const std::size_t equals = line.find('=');
    const std::string key = line.substr(0, line.find_first_of(" \t="));
    if (equals == std::string::npos || (key != "RequiresMountsFor" && key != "ReadWritePaths")) continue;
    const auto paths = replica::split_quoted(line.substr(equals + 1));
    if (paths && std::ranges::any_of(*paths, is_archive)) return line;
  }
  return {};
}

}  // namespace

NodeDirectories NodeDirectories::of_configuration(const std::string& file) {
  std::vector<std::string> warnings;
  const Result<replica::Settings> settings = replica::Settings::from_command_line(std::array{file}, warnings);
  return settings ? NodeDirectories{settings->values().dir, *settings->find("archive-dir")} : NodeDirectories{};
}

std::string units_requiring_archive(const NodeDirectories& node) {
  std::vector<std::string> findings;
  for (const std::filesystem::path& unit : entries_of(kUnitDirectory)) {
    if (!unit.filename().string().starts_with("redraft")) continue;
    if (!node.archive.empty() && is_from_earlier_install(unit)) {
      findings.push_back(fmt::format("{} has RequiresMountsFor= if redraft-admin install of release 0.6.0 wrote it",
                                     (unit / kArchiveDropIn).string()));
    }
    for (const std::filesystem::path& file : unit.extension() == ".d" ? entries_of(unit) : std::set{unit}) {
      if (file.extension() != ".service" && file.extension() != ".conf") continue;
      const std::string line = line_requiring_archive(file, node);
      if (!line.empty()) findings.push_back(fmt::format("{} has {}", file.string(), line));
    }
  }
  return fmt::to_string(fmt::join(findings, ", and "));
}

}  // namespace redraft::net
