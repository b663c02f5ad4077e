#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/file_system.h"
#include "base/result.h"

namespace redraft::tools {

// Takes the place of the command in a line for a key that a command on another shard has changed. The key follows it.
inline constexpr std::string_view kCrossShardWrite = "(changed-by-another-shard)";

// One command of the Raft log, or a remark about an entry. The views are valid only during the visit.
struct LogLine {
  std::uint64_t index = 0;                       // 0 for a remark about missing entries
  std::uint64_t time_ms = 0;                     // 0 if no entry up to here has a time
  std::optional<std::uint64_t> db = {};          // only for the commands of clients
  std::span<const std::string_view> words = {};  // the command, without passwords
  std::string remark = {};                       // instead of a command, such as "(membership)"

  // Returns the command as it would be typed into redis-cli, with long arguments shortened, or the remark.
  [[nodiscard]] std::string command_text() const;
  // Returns the whole line, with the index and time that a restore accepts.
  [[nodiscard]] std::string text() const;
};
using LogVisitor = std::function<void(const LogLine&)>;

// These visit the commands of an archive's folder, or of a stopped node's data directory, in log order. Entries that a
// later leader overwrote are left out. The listing continues after a corrupt or missing part of the log, and the error
// then names every such part.
[[nodiscard]] Status list_archive(FileSystem& files, const std::string& folder, const LogVisitor& visitor);
[[nodiscard]] Status list_directory(FileSystem& files, const std::string& path, const LogVisitor& visitor);

}  // namespace redraft::tools
