#include "server/tools/restore/restore_tool.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <memory>
#include <system_error>
#include <utility>

#include "base/format_utc.h"
#include "base/hex.h"
#include "resp/number.h"
#include "server/net/disk_threads.h"
#include "server/net/exit_status.h"
#include "server/tools/backup/backup_manifest.h"
#include "server/tools/directory_owner.h"
#include "server/tools/restore/new_group.h"

namespace redraft::tools {
namespace {

constexpr const char* kUsage =
    "Usage: redraft-server --restore BACKUP|ARCHIVE|- --dir DIR [--shard N] [--node-id ID] [--cluster ID]\n"
    "       [--to-index [SHARD:]INDEX | --to-time TIME]\n"
    "TIME: milliseconds since 1970, or a time with its zone: 2026-01-31T12:00:00Z, 2026-01-31T13:00:00.250+01:00";

constexpr std::string_view kUnfinishedShardSuffix = ".restoring";

Result<RestoreOptions> parse_options(std::span<const std::string> arguments) {
  const auto invalid = [](const std::string& why) { return Error{ErrorCode::kInvalid, why}; };
  if (arguments.size() < 2) return invalid("--restore needs a backup or an archive");
  RestoreOptions options;
  options.source.paths = {arguments[1]};
  for (std::size_t i = 2; i < arguments.size(); i += 2) {
    const std::string& name = arguments[i];
    if (i + 1 == arguments.size()) return invalid(fmt::format("{} needs a value", name));
    if (const Status set = options.set(name, arguments[i + 1]); !set) return set.error();
  }
  if (options.to.directory.empty()) return invalid("--restore needs --dir, the new data directory");
  return options;
}

// A stream is copied into the destination. Meanwhile that looks like an unfinished restore, on which no node starts.
Result<std::unique_ptr<RestoreSource>> open_restore_source(FileSystem& files, const RestoreOptions& options) {
  if (std::ranges::none_of(options.source.paths, is_streamed)) return RestoreSource::open(files, options.source);
  const auto placeholder = replica::NewCluster::begin(files, options.to.directory, {});
  if (!placeholder) return placeholder.error();
  SourceOptions source = options.source;
  source.scratch = options.to.directory;
  return RestoreSource::open(files, source);
}

Status remove_restored_tree(const std::string& path) {
  std::error_code error;
  std::filesystem::remove_all(path, error);
  if (error) return Error{ErrorCode::kIo, fmt::format("cannot remove {}: {}", path, error.message())};
  return Done{};
}

Status check_is_free_for_shards(FileSystem& files, const std::string& directory) {
  if (Status made = files.make_directories(directory); !made) return made;
  const Result<std::vector<std::string>> names = files.list(directory);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    const Result<std::vector<std::string>> inside = files.list(directory + "/" + name);
    if (name != "identity" && (!shard_in_file_name(name) || (inside && inside->empty()))) continue;
    return Error{ErrorCode::kInvalid,
                 fmt::format("{} already has {}: empty it, or name another directory", directory, name)};
  }
  return Done{};
}

// An empty directory that the operator has prepared for the shard is replaced, and keeps its owner.
Status name_shard_directory(FileSystem& files, const std::string& directory) {
  const std::string unfinished = directory + std::string(kUnfinishedShardSuffix);
  struct stat prepared{};
  if (geteuid() == 0 && stat(directory.c_str(), &prepared) == 0 &&
      lchown(unfinished.c_str(), prepared.st_uid, prepared.st_gid) != 0) {
    return Error{ErrorCode::kIo, fmt::format("cannot change the owner of {}: {}", unfinished, std::strerror(errno))};
  }
  return files.rename(unfinished, directory);
}

// The directories get their names when all are complete, so a failure leaves no part of a cluster.
Status restore_all_shards(FileSystem& files, RestoreSource& source, const RestorePlan& plan,
                          const RestoreDestination& to, OfflineRestore& result) {
  if (Status free = check_is_free_for_shards(files, to.directory); !free) return free;
  // Restoring from a stream leaves an empty log and a lock file in the directory, which are removed here.
  if (rmdir((to.directory + "/wal").c_str()) == 0) {
    rmdir((to.directory + "/snapshot").c_str());
    unlink((to.directory + "/lock").c_str());
  }
  for (const RestorePlan::Shard& shard : plan.shards) {
    const std::string directory = BackupManifest::shard_path(to.directory, shard.number);
    const std::string unfinished = directory + std::string(kUnfinishedShardSuffix);
    const Status removed = remove_restored_tree(unfinished);
    Result<RestoreSummary> summary = removed ? source.restore(shard.number, {unfinished, to.node}) : removed.error();
    result.groups.push_back({shard.number, directory, summary ? *summary : RestoreSummary()});
    if (summary) continue;
    for (const OfflineRestore::Group& group : result.groups) {
      // The next restore removes whatever is left.
      static_cast<void>(remove_restored_tree(group.directory + std::string(kUnfinishedShardSuffix)));
    }
    return summary.error();
  }
  for (const OfflineRestore::Group& group : result.groups) {
    if (Status named = name_shard_directory(files, group.directory); !named) return named;
  }
  return files.sync_directory(to.directory);
}

Result<OfflineRestore> restore_lone_shard(RestoreSource& source, const RestoreDestination& to) {
  const std::uint32_t shard = source.lone_shard();
  const Result<RestoreSummary> summary = source.restore_alone(shard, to);
  if (!summary) return summary.error();
  return OfflineRestore{
      {{shard, to.directory, *summary}},
      {summary->text},
      {fmt::format("this is only shard {} of a cluster with several shards. Shards that are restored one by one do not "
                   "fit together: a command across shards may be in one and not in another. To restore the cluster, "
                   "give the backup or the archives of all shards at once",
                   shard)}};
}

Result<OfflineRestore> fill_directories(FileSystem& files, const RestoreOptions& options) {
  const Result<std::unique_ptr<RestoreSource>> opened = open_restore_source(files, options);
  if (!opened) return opened.error();
  RestoreSource& source = **opened;
  if (source.lone_shard() != 0 && options.shard == 0) return restore_lone_shard(source, options.to);
  const Result<RestorePlan> plan = source.plan(options.shard);
  if (!plan) return plan.error();
  OfflineRestore result;
  const std::uint32_t shard = options.shard != 0 ? options.shard : plan->shards.front().number;
  if (options.shard == 0 && plan->shards.size() > 1) {
    if (const Status all = restore_all_shards(files, source, *plan, options.to, result); !all) return all.error();
  } else {
    Result<RestoreSummary> summary = source.restore(shard, options.to);
    if (!summary) return summary.error();
    result.groups.push_back({shard, options.to.directory, std::move(*summary)});
  }
  result.lines = plan->lines;
  for (const auto& [number, directory, summary] : result.groups) {
    result.lines.push_back(
        number == 0
            ? summary.text
            : fmt::format("Restored {} as the only node of shard {} of the new cluster {}, at Raft index {}, {}",
                          directory, number, hex_number(plan->id), summary.point.index.value,
                          format_utc(summary.point.clock_ms)));
  }
  if (plan->shards.size() > 1) {
    result.lines.push_back(fmt::format("{} all of the shards {}, each with --meet and the address of the first",
                                       options.shard == 0 ? "Start" : "Restore and start", shard_numbers(*plan)));
  }
  return result;
}

}  // namespace

Status RestoreOptions::set(const std::string& name, const std::string& value) {
  const auto invalid = [](const std::string& why) { return Error{ErrorCode::kInvalid, why}; };
  const std::optional<std::uint64_t> number = resp::parse_uint64(value);
  if (name == "--dir") {
    to.directory = value;
  } else if (name == "--node-id") {
    if (resp::parse_int64(value).value_or(0) < 1 || !number) {
      return invalid(fmt::format("invalid --node-id '{}': expected a positive integer", value));
    }
    to.node = raft::NodeId{*number};
  } else if (name == "--shard") {
    if (number.value_or(0) == 0 || *number > replica::kShardIdMax) {
      return invalid(fmt::format("invalid --shard '{}': expected a shard's number, starting at 1", value));
    }
    shard = static_cast<std::uint32_t>(*number);
  } else {
    return source.set(name, value);
  }
  return Done{};
}

Result<OfflineRestore> restore(FileSystem& files, const RestoreOptions& options) {
  const DirectoryOwner owner(options.to.directory);
  Result<OfflineRestore> result = fill_directories(files, options);
  // Change the owner even after a failed restore, which leaves the lock file and the folders behind.
  const Status owned = owner.chown_new_files();
  if (!result || !owned) return result ? owned.error() : result.error();
  if (const std::vector<std::string>& users = result->groups.front().summary.users; !users.empty()) {
    result->lines.push_back(
        "The requirepass and the users in the configuration of the restored node take effect at its start.");
    result->lines.push_back(restored_users_text(users));
  }
  for (const OfflineRestore::Group& group : result->groups) {
    for (const std::string& warning : group.summary.point.warnings) {
      result->warnings.push_back("the restore skipped a corrupt file: " + warning);
    }
  }
  return result;
}

std::optional<int> run_restore_tool(std::span<const std::string> arguments) {
  if (arguments.empty() || arguments[0] != "--restore") return std::nullopt;
  const Result<RestoreOptions> options = parse_options(arguments);
  if (!options) {
    std::fprintf(stderr, "%s\n%s\n", options.error().message.c_str(), kUsage);
    return static_cast<int>(net::ExitStatus::kConfiguration);
  }
  const Result<OfflineRestore> result = restore(*posix_file_system(), *options);
  if (!result) {
    std::fprintf(stderr, "Restore failed: %s\n", result.error().message.c_str());
    return static_cast<int>(net::status_of_start(result.error()));
  }
  for (const std::string& warning : result->warnings) std::fprintf(stderr, "Warning: %s\n", warning.c_str());
  for (const std::string& line : result->lines) std::printf("%s\n", line.c_str());
  return static_cast<int>(net::ExitStatus::kClean);
}

}  // namespace redraft::tools
