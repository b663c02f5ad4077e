#include "server/tools/restore_tool.h"

#include <fmt/core.h>
#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <map>
#include <memory>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "base/crc32c.h"
#include "base/file_system.h"
#include "base/format_utc.h"
#include "resp/number.h"
#include "server/net/clock.h"
#include "server/net/disk_threads.h"
#include "server/net/entropy.h"
#include "server/net/exit_status.h"
#include "server/replica/disk/archive.h"
#include "server/replica/disk/archive_manifest.h"
#include "server/replica/disk/new_cluster.h"
#include "server/replica/state/entry_payload.h"
#include "server/replica/state/map_changes.h"
#include "server/tools/backup_manifest.h"
#include "server/tools/directory_owner.h"
#include "server/tools/utc_time.h"
#include "snapshot/snapshot_reader.h"

namespace redraft::tools {
namespace {

constexpr const char* kUsage =
    "Usage: redraft-server --restore FILE|ARCHIVE|- --dir DIR [--node-id ID] [--to-index INDEX | --to-time TIME]\n"
    "       redraft-server --restore BACKUP-DIR --shard N --dir DIR [--node-id ID]\n"
    "TIME: milliseconds since 1970, or a time with its zone: 2026-01-31T12:00:00Z, 2026-01-31T13:00:00.250+01:00";

Result<RestoreOptions> parse_options(std::span<const std::string> arguments) {
  const auto invalid = [](const std::string& why) { return Error{ErrorCode::kInvalid, why}; };
  if (arguments.size() < 2) return invalid("--restore needs a backup or an archive");
  RestoreOptions options;
  options.source = arguments[1];
  for (std::size_t i = 2; i < arguments.size(); i += 2) {
    const std::string& name = arguments[i];
    if (i + 1 == arguments.size()) return invalid(fmt::format("{} needs a value", name));
    if (const Status set = options.set(name, arguments[i + 1]); !set) return set.error();
  }
  if (options.directory.empty()) return invalid("--restore needs --dir, the new data directory");
  return options;
}

// Copies standard input, a pipe or a device to the file `path`.
Status spool(FileSystem& files, const std::string& source, const std::string& path) {
  const auto unreadable = [&] {
    return Error{ErrorCode::kIo,
                 fmt::format("cannot read {}: {}", source == "-" ? "standard input" : source, std::strerror(errno))};
  };
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> opened(
      source == "-" ? nullptr : std::fopen(source.c_str(), "rbe"), std::fclose);
  std::FILE* const input = source == "-" ? stdin : opened.get();
  if (input == nullptr) return unreadable();
  const auto file = files.open(path, OpenMode::kCreateOrTruncate);
  if (!file) return file.error();
  std::vector<char> buffer(std::size_t{1} << 20);
  for (std::uint64_t offset = 0; std::feof(input) == 0;) {
    const std::size_t count = std::fread(buffer.data(), 1, buffer.size(), input);
    if (std::ferror(input) != 0) return unreadable();
    if (Status written = (*file)->write_at(offset, std::array{std::string_view(buffer.data(), count)}); !written) {
      return written;
    }
    offset += count;
  }
  return Done{};
}

Result<replica::RestoredPoint> restore_file(FileSystem& files, const std::string& path, replica::NewCluster& cluster) {
  auto snapshot = snapshot::SnapshotReader::open(files, path);
  if (!snapshot) return snapshot.error();
  if (Status added = cluster.add(**snapshot); !added) return added.error();
  const snapshot::Metadata& metadata = (*snapshot)->metadata();
  return replica::RestoredPoint{.index = raft::LogIndex{metadata.index}, .clock_ms = metadata.clock_ms};
}

// Restores a backup. Reading a backup starts at its footer, so input from a stream is first copied to a temporary file
// in the new data directory.
Result<replica::RestoredPoint> restore_backup(FileSystem& files, const RestoreOptions& options,
                                              replica::NewCluster& cluster) {
  std::error_code unknown;
  if (options.source != "-" && std::filesystem::is_regular_file(options.source, unknown)) {
    return restore_file(files, options.source, cluster);
  }
  const std::string path = options.directory + "/restore-input.tmp";
  const Status spooled = spool(files, options.source, path);
  Result<replica::RestoredPoint> moment = spooled ? restore_file(files, path, cluster) : spooled.error();
  const Status removed = files.remove(path);
  if (moment) return removed ? moment : removed.error();
  if (moment.error().code != ErrorCode::kCorrupt) return moment;
  return Error{ErrorCode::kCorrupt, fmt::format("the input is truncated or corrupt: {}", moment.error().message)};
}

// Returns the entry that follows a shard's snapshot in the restored log, and makes the group a shard of a new cluster.
// All shards of one backup get the same cluster id, which is how they recognize each other.
raft::Entry entry_of_restore(const BackupManifest& manifest, const snapshot::Metadata& metadata,
                             const replica::NewNames& random) {
  wal::Identity identity;
  replica::assign_new_identity(identity, random);
  const std::string group(identity.cluster_id.begin(), identity.cluster_id.end());
  std::map<store::ShardId, store::SlotSet> slots;
  for (const BackupManifest::Shard& shard : manifest.shards) slots[shard.number] = shard.slots;
  const std::string change = replica::encode_map_change(replica::map_change::Restore{manifest.id, group, slots});
  replica::PayloadWriter payload;
  payload.add({.id = commands::CommandId::kShardMap}, std::array{std::string_view(change)});
  raft::Entry entry;
  entry.index = raft::LogIndex{metadata.index + 1};
  entry.term = raft::Term{metadata.term};
  entry.payload = payload.finish({static_cast<std::uint8_t>(metadata.feature_level), metadata.clock_ms, manifest.id});
  entry.payload_crc = crc32c(entry.payload.view());
  return entry;
}

// Restores one shard of a backup. The files of the other shards need not be there.
Result<RestoreSummary> restore_shard(FileSystem& files, const RestoreOptions& options,
                                     const replica::NewNames& random) {
  const Result<BackupManifest> manifest = BackupManifest::read(files, options.source);
  if (!manifest) return manifest.error();
  const auto shard = std::ranges::find(manifest->shards, options.shard, &BackupManifest::Shard::number);
  if (shard == manifest->shards.end()) {
    return Error{ErrorCode::kInvalid, fmt::format("{} is a backup of the shards {}: choose one of them with --shard",
                                                  options.source, manifest->numbers())};
  }
  const auto snapshot = shard->open(files, options.source);
  if (!snapshot) return snapshot.error();
  auto cluster = replica::NewCluster::begin(files, options.directory, random, options.node);
  if (!cluster) return cluster.error();
  const snapshot::Metadata& metadata = (*snapshot)->metadata();
  Status added = (*cluster)->add(**snapshot);
  if (added) added = (*cluster)->add(entry_of_restore(*manifest, metadata, random));
  const Result<std::string> id = added ? (*cluster)->finish() : added.error();
  if (!id) return id.error();
  return RestoreSummary{
      *id,
      {.index = raft::LogIndex{metadata.index}, .clock_ms = metadata.clock_ms},
      fmt::format("Restored {} as the only node of shard {} of a new cluster, at Raft index {}, {}\n"
                  "Restore all of the shards {}, and start each but the first with --meet and the first one's address",
                  options.directory, shard->number, metadata.index, format_utc(metadata.clock_ms),
                  manifest->numbers())};
}

// Waits until the archive covers `time_ms`, if that time has already passed. A running node extends its archive once
// per interval, even while the cluster is idle. If the archive still ends too early, the restore reports the error.
void wait_until_archived(FileSystem& files, const std::string& folder, std::uint64_t time_ms) {
  constexpr std::uint64_t kSlack_ms = 3000;
  for (bool first = true;; first = false) {
    const Result<replica::ArchiveManifest> manifest = replica::ArchiveManifest::read(files, folder);
    if (!manifest || manifest->idle_until_ms.empty()) return;
    const std::uint64_t end_ms = manifest->idle_until_ms.rbegin()->second;
    const std::uint64_t overdue_ms = end_ms + manifest->interval_ms + kSlack_ms;
    const std::uint64_t now_ms = net::read_clocks().wall_ms;
    if (time_ms <= end_ms || time_ms > now_ms + kSlack_ms || now_ms >= overdue_ms) return;
    if (first) {
      std::fprintf(stderr, "The archive ends at %s. Waiting until %s for its node to archive the requested time\n",
                   format_utc(end_ms).c_str(), format_utc(overdue_ms).c_str());
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

Result<RestoreSummary> fill_directory(FileSystem& files, const RestoreOptions& options) {
  const std::string& source = options.source;
  if (source != "-" && !files.exists(source)) {
    return Error{ErrorCode::kNotFound, fmt::format("{}: no such file or directory", source)};
  }
  const bool of_shards = source != "-" && is_backup_of_shards(files, source);
  if (options.shard != 0 && !of_shards) {
    return Error{ErrorCode::kInvalid, "--shard needs the directory of a backup of several shards"};
  }
  std::optional<std::string> archive;
  if (std::error_code unknown; source != "-" && !of_shards && std::filesystem::is_directory(source, unknown)) {
    Result<std::string> found = replica::find_archive(files, source, options.target);
    if (!found) return found.error();
    archive = std::move(*found);
    if (options.target.time_ms) wait_until_archived(files, *archive, *options.target.time_ms);
  } else if (options.target.index || options.target.time_ms) {
    return Error{ErrorCode::kInvalid, "a backup holds one point in time: --to-index and --to-time need an archive"};
  }
  replica::NewNames random{};
  net::random_bytes(std::span(reinterpret_cast<char*>(random.data()), random.size()));
  if (of_shards) return restore_shard(files, options, random);
  auto cluster = replica::NewCluster::begin(files, options.directory, random, options.node);
  if (!cluster) return cluster.error();
  const Result<replica::RestoredPoint> moment =
      archive ? replica::restore_archive(files, *archive, options.target, **cluster)
              : restore_backup(files, options, **cluster);
  if (!moment) return moment.error();
  const Result<std::string> id = (*cluster)->finish();
  if (!id) return id.error();
  for (const std::string& warning : moment->warnings) {
    std::fprintf(stderr, "Warning: the restore skipped a corrupt file: %s\n", warning.c_str());
  }
  return RestoreSummary{
      *id, *moment,
      fmt::format("Restored {} as the only node of the new cluster {}, at Raft index {}, {}{}", options.directory, *id,
                  moment->index.value, format_utc(moment->clock_ms),
                  moment->certain ? "" : "\nWarning: the last restored entries may never have been committed")};
}

}  // namespace

Status RestoreOptions::set(const std::string& name, const std::string& value) {
  const auto invalid = [](const std::string& why) { return Error{ErrorCode::kInvalid, why}; };
  const std::optional<std::uint64_t> number = resp::parse_uint64(value);
  if (name == "--dir") {
    directory = value;
  } else if (name == "--node-id") {
    if (resp::parse_int64(value).value_or(0) < 1 || !number) {
      return invalid(fmt::format("invalid --node-id '{}': expected a positive integer", value));
    }
    node = raft::NodeId{*number};
  } else if (name == "--shard") {
    if (number.value_or(0) == 0 || *number > replica::kShardIdMax) {
      return invalid(fmt::format("invalid --shard '{}': expected a shard's number, starting at 1", value));
    }
    shard = static_cast<std::uint32_t>(*number);
  } else if (name == "--to-index") {
    if (!number) return invalid(fmt::format("invalid --to-index '{}': expected a Raft log index", value));
    target.index = raft::LogIndex{*number};
  } else if (name == "--to-time") {
    target.time_ms = number ? number : parse_time_with_zone(value);
    if (!target.time_ms) return invalid(fmt::format("--to-time '{}' is not a valid time, or has no time zone", value));
  } else {
    return invalid(fmt::format("unknown option '{}'", name));
  }
  if (target.index && target.time_ms) return invalid("give only one of --to-index and --to-time");
  return Done{};
}

Result<RestoreSummary> restore(FileSystem& files, const RestoreOptions& options) {
  const DirectoryOwner owner(options.directory);
  Result<RestoreSummary> summary = fill_directory(files, options);
  // Change the owner even after a failed restore, which leaves the lock file and the folders behind.
  const Status owned = owner.chown_new_files();
  if (summary && !owned) return owned.error();
  return summary;
}

std::optional<int> run_restore_tool(std::span<const std::string> arguments) {
  if (arguments.empty() || arguments[0] != "--restore") return std::nullopt;
  const Result<RestoreOptions> options = parse_options(arguments);
  if (!options) {
    std::fprintf(stderr, "%s\n%s\n", options.error().message.c_str(), kUsage);
    return static_cast<int>(net::ExitStatus::kConfiguration);
  }
  const Result<RestoreSummary> summary = restore(*posix_file_system(), *options);
  if (!summary) {
    std::fprintf(stderr, "Restore failed: %s\n", summary.error().message.c_str());
    return static_cast<int>(net::status_of_start(summary.error()));
  }
  std::printf("%s\n", summary->text.c_str());
  return static_cast<int>(net::ExitStatus::kClean);
}

}  // namespace redraft::tools
