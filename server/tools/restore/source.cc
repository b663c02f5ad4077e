#include "server/tools/restore/source.h"

#include <fmt/core.h>

#include <filesystem>
#include <optional>
#include <system_error>

#include "resp/number.h"
#include "server/replica/state/shards/map_records.h"
#include "server/tools/backup/backup_manifest.h"
#include "server/tools/restore/archive_source.h"
#include "server/tools/restore/backup_source.h"
#include "server/tools/utc_time.h"

namespace redraft::tools {

Status SourceOptions::set(const std::string& name, const std::string& value) {
  const auto invalid = [](const std::string& why) { return Error{ErrorCode::kInvalid, why}; };
  if (name == "--to-index") {
    const std::size_t colon = value.find(':');
    const bool names_shard = colon != std::string::npos;
    const std::uint64_t shard = names_shard ? resp::parse_uint64(value.substr(0, colon)).value_or(0) : 0;
    const std::optional<std::uint64_t> index = resp::parse_uint64(names_shard ? value.substr(colon + 1) : value);
    if (!index || (names_shard && shard == 0) || shard > replica::kShardIdMax) {
      return invalid(fmt::format("invalid --to-index '{}': expected a Raft log index, or SHARD:INDEX", value));
    }
    target.index = raft::LogIndex{*index};
    index_shard = static_cast<std::uint32_t>(shard);
  } else if (name == "--to-time") {
    const std::optional<std::uint64_t> number = resp::parse_uint64(value);
    target.time_ms = number ? number : parse_time_with_zone(value);
    if (!target.time_ms) return invalid(fmt::format("--to-time '{}' is not a valid time, or has no time zone", value));
  } else if (name == "--cluster") {
    if (value.empty()) return invalid("--cluster must not be empty");
    cluster = value;
  } else {
    return invalid(fmt::format("unknown option '{}'", name));
  }
  if (target.index && target.time_ms) return invalid("give only one of --to-index and --to-time");
  return Done{};
}

bool is_archive_directory(FileSystem& files, const std::string& path) {
  std::error_code unknown;
  return path != "-" && std::filesystem::is_directory(path, unknown) && !is_backup_of_shards(files, path);
}

bool is_streamed(const std::string& path) {
  std::error_code unknown;
  return path == "-" || std::filesystem::is_other(path, unknown);
}

Result<std::unique_ptr<RestoreSource>> RestoreSource::open(FileSystem& files, const SourceOptions& options) {
  if (options.paths.empty()) return Error{ErrorCode::kInvalid, "a backup or an archive is needed"};
  for (const std::string& path : options.paths) {
    if (path != "-" && !files.exists(path)) return Error{ErrorCode::kNotFound, path + ": no such file or directory"};
    if (is_archive_directory(files, path)) continue;
    if (options.paths.size() > 1) {
      return Error{ErrorCode::kInvalid, path + " is a backup, which cannot be combined with other sources"};
    }
    if (options.target.index || options.target.time_ms) {
      return Error{ErrorCode::kInvalid, "a backup holds one point in time: --to-index and --to-time need an archive"};
    }
    return open_backup(files, path, options.scratch);
  }
  return open_archives(files, options);
}

}  // namespace redraft::tools
