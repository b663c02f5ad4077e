#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/result.h"
#include "server/replica/settings/settings.h"

namespace redraft::replica {

// Returns a text that changes whenever the file is written or replaced.
[[nodiscard]] std::string file_state(const std::string& path);
// Returns the modification time of a regular file in milliseconds since 1970. Returns nothing for a pipe.
[[nodiscard]] std::optional<std::int64_t> modified_ms(const std::string& path);

// Notices edits of the files from which a running process has read its configuration.
class ConfigFiles {
 public:
  explicit ConfigFiles(const Settings& settings) : source_(settings.values().source) {}

  // Reads the configuration again as at the start. Returns nothing if no file has changed since the last reading, and
  // if a part of the configuration came from a pipe.
  [[nodiscard]] std::optional<Result<Settings>> read_if_changed();

 private:
  ConfigSource source_;
};

}  // namespace redraft::replica
