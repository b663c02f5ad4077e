#include "server/replica/settings/config_files.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include <utility>
#include <vector>

namespace redraft::replica {

std::string file_state(const std::string& path) {
  struct stat file{};
  if (path.empty() || stat(path.c_str(), &file) != 0) return "none ";
  // The status time also changes with the permissions.
  return fmt::format("{}:{}:{}.{} ", file.st_ino, file.st_size, file.st_ctim.tv_sec, file.st_ctim.tv_nsec);
}

std::optional<std::int64_t> modified_ms(const std::string& path) {
  struct stat file{};
  if (stat(path.c_str(), &file) != 0 || !S_ISREG(file.st_mode)) return std::nullopt;
  return file.st_mtim.tv_sec * 1000 + file.st_mtim.tv_nsec / 1'000'000;
}

std::optional<Result<Settings>> ConfigFiles::read_if_changed() {
  if (source_.has_pipe) return std::nullopt;
  bool has_changed = false;
  for (auto& [path, state] : source_.files) {
    const std::string present = file_state(path);
    if (std::exchange(state, present) != present) has_changed = true;
  }
  if (!has_changed) return std::nullopt;
  std::vector<std::string> warnings;
  Result<Settings> settings = Settings::from_command_line(source_.arguments, warnings);
  if (settings) source_ = settings->values().source;
  return settings;
}

}  // namespace redraft::replica
