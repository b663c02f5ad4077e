#include "server/replica/disk/archive/archive.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <string_view>
#include <utility>

#include "base/format_utc.h"
#include "server/replica/disk/archive/legacy_archive.h"
#include "snapshot/snapshot_directory.h"

namespace redraft::replica {
namespace {

constexpr std::string_view kTimelineInfix = "-timeline";
constexpr std::uint64_t kTimelinesListedMax = 1000;

// Moves the corrupt snapshots out of `contents.snapshots`.
Status verify_snapshots(FileSystem& files, ArchiveContents& contents) {
  for (ArchivedSnapshot& file : std::exchange(contents.snapshots, {})) {
    const auto reader = snapshot::SnapshotReader::open(files, file.path);
    if (const Status intact = reader ? (*reader)->verify() : Status(reader.error()); !intact) {
      contents.unreadable.push_back({file.path, file.index, intact.error()});
    } else {
      contents.snapshots.push_back(std::move(file));
    }
  }
  for (const ArchiveContents::Unreadable& file : contents.unreadable) {
    if (file.error.code == ErrorCode::kUnsupported) return file.error;
  }
  return Done{};
}

// Reads all log files, of either archive format, and replaces `contents.logs` with the runs of consecutive entries that
// are readable. Returns one message for each corrupt file.
std::vector<std::string> verify_logs(FileSystem& files, ArchiveContents& contents) {
  std::vector<ArchivedLog> runs;
  std::uint64_t origin_ms = 0;
  std::vector<std::string> damage = scan_archive(files, contents, [&](const raft::Entry& entry) {
    if (runs.empty() || entry.index.value != runs.back().last + 1) runs.push_back({.first = entry.index.value});
    runs.back().last = entry.index.value;
    runs.back().last_ms = clock_of(entry, runs.back().last_ms);
    if (origin_ms == 0 && runs.back().first == 1) origin_ms = runs.back().last_ms;
    return true;
  });
  contents.logs = std::move(runs);
  contents.origin_ms = origin_ms;
  return damage;
}

void describe_ranges(const ArchiveContents& contents, ArchiveReport& report) {
  for (std::size_t i = 0; i < report.ranges.size(); ++i) {
    const RestorableRange& range = report.ranges[i];
    if (i > 0) {
      const RestorableRange& before = report.ranges[i - 1];
      report.lines.push_back(fmt::format("Gap: no point between {} and {} can be restored", format_utc(before.last_ms),
                                         format_utc(range.first_ms)));
    }
    report.lines.push_back("Restorable " + describe(range));
  }
  if (report.ranges.empty()) {
    report.damage.push_back(
        fmt::format("{}: nothing can be restored, because the archive has no base snapshot", contents.folder));
  } else if (report.ranges.back().last_index < contents.last_index()) {
    report.damage.push_back(
        fmt::format("{}: the entries after {} cannot be restored, because no snapshot follows the gap there",
                    contents.folder, report.ranges.back().last_index));
  }
}

// Lists the node's other timelines beside `folder`, from their file names alone.
void describe_other_timelines(FileSystem& files, const std::string& folder, ArchiveReport& report) {
  const Timeline own = parse_timeline_name(folder.substr(0, folder.find_last_not_of('/') + 1));
  for (std::uint64_t number = 1; number <= kTimelinesListedMax; ++number) {
    if (number == own.number) continue;
    const std::string other = timeline_name(own.node_name, number);
    const Result<ArchiveContents> contents = ArchiveContents::list(files, other);
    if (!contents && number > own.number) return;
    if (!contents) continue;
    const Result<ArchiveManifest> manifest = ArchiveManifest::read(files, other);
    report.lines.push_back(
        fmt::format("{} timeline, not checked: {}", number < own.number ? "Earlier" : "Later", other));
    for (const RestorableRange& range : contents->ranges(idle_times_of(manifest))) {
      report.lines.push_back("  " + describe(range));
    }
  }
}

}  // namespace

bool is_archive(FileSystem& files, const std::string& path) {
  const auto names = files.list(path);
  const auto snapshots = snapshot::list_snapshots(files, path);
  const auto belongs = [](const std::string& name) {
    return name == kManifestName || parse_archived_log_name(name) || wal::parse_piece_name(name);
  };
  return (names && std::ranges::any_of(*names, belongs)) || (snapshots && !snapshots->empty());
}

// Every timeline but the first begins with a snapshot.
bool begins_after(FileSystem& files, const std::string& folder, const RestoreTarget& target) {
  if (!target.index && !target.time_ms) return false;
  const Result<ArchiveContents> contents = ArchiveContents::list(files, folder);
  // Leave it to the restore to report an unreadable or empty folder.
  if (!contents || contents->snapshots.empty() || !contents->unreadable.empty()) return false;
  const ArchivedSnapshot& first = contents->snapshots.front();
  return target.index ? first.index > target.index->value : first.clock_ms > *target.time_ms;
}

std::string timeline_name(const std::string& node_name, std::uint64_t timeline) {
  return timeline == 1 ? node_name : node_name + std::string(kTimelineInfix) + std::to_string(timeline);
}

Timeline parse_timeline_name(const std::string& name) {
  const std::size_t infix = name.rfind(kTimelineInfix);
  if (infix == std::string::npos) return {.node_name = name};
  Timeline timeline{.node_name = name.substr(0, infix)};
  std::from_chars(name.data() + infix + kTimelineInfix.size(), name.data() + name.size(), timeline.number);
  return timeline_name(timeline.node_name, timeline.number) == name ? timeline : Timeline{.node_name = name};
}

Result<std::string> find_archive(FileSystem& files, const std::string& path, const RestoreTarget& target) {
  const auto names = files.list(path);
  if (!names) return names.error();
  if (is_archive(files, path)) return path;
  std::map<std::string, std::map<std::uint64_t, std::string>> nodes;
  std::string list;
  for (const std::string& name : *names) {
    const std::string folder = path + "/" + name;
    if (!is_archive(files, folder)) continue;
    const Timeline timeline = parse_timeline_name(name);
    nodes[timeline.node_name][timeline.number] = folder;
    list += "\n  " + folder;
  }
  if (nodes.empty()) return Error{ErrorCode::kNotFound, path + " is not an archive"};
  if (nodes.size() > 1)
    return Error{ErrorCode::kInvalid, path + " has the archives of several nodes. Name one:" + list};
  const auto& timelines = nodes.begin()->second;
  auto chosen = std::prev(timelines.end());
  while (chosen != timelines.begin() && begins_after(files, chosen->second, target)) --chosen;
  return chosen->second;
}

std::vector<std::string> scan_archive(FileSystem& files, const ArchiveContents& contents, const EntryVisitor& visitor) {
  std::vector<std::string> damage;
  raft::LogIndex last;
  bool wanted = true;
  const auto visit = [&](const raft::Entry& entry) {
    if (wanted && entry.index > last) wanted = visitor(entry);
    last = std::max(last, entry.index);
    return wanted;
  };
  auto log = contents.logs.begin();
  const auto read_logs_up_to = [&](std::uint64_t index) {
    for (; wanted && log != contents.logs.end() && log->first <= index; ++log) {
      if (const Status read = read_archived_log(files, *log, visit); !read) damage.push_back(read.error().message);
    }
  };
  const std::vector<std::string> legacy_damage =
      scan_legacy_log(files, contents.legacy, [&](const raft::Entry& entry, bool certain) {
        read_logs_up_to(certain ? entry.index.value : ~std::uint64_t{0});
        return visit(entry);
      });
  read_logs_up_to(~std::uint64_t{0});
  damage.insert(damage.end(), legacy_damage.begin(), legacy_damage.end());
  return damage;
}

Result<ArchiveReport> report_archive(FileSystem& files, const std::string& folder) {
  // Read the manifest before listing the folder, because a running node adds files first and updates the manifest last.
  const Result<ArchiveManifest> manifest = ArchiveManifest::read(files, folder);
  Result<ArchiveContents> contents = ArchiveContents::list(files, folder);
  if (!contents) return contents.error();
  ArchiveReport report;
  report.damage = manifest ? contents->missing(*manifest) : std::vector{manifest.error().message};
  describe_other_timelines(files, folder, report);
  report.lines.push_back("Archive " + folder);
  if (Status verified = verify_snapshots(files, *contents); !verified) return verified.error();
  for (const ArchiveContents::Unreadable& file : contents->unreadable) report.damage.push_back(file.error.message);
  for (const ArchivedSnapshot& file : contents->snapshots) {
    report.lines.push_back(
        fmt::format("Snapshot {}: the state at index {}, time {}", file.path, file.index, file.clock_ms));
  }
  const std::size_t log_files = contents->logs.size() + contents->legacy.size();
  for (std::string& line : verify_logs(files, *contents)) report.damage.push_back(std::move(line));
  report.lines.push_back(
      fmt::format("Log: {} files, up to entry {}", log_files, contents->logs.empty() ? 0 : contents->logs.back().last));
  report.ranges = contents->ranges(idle_times_of(manifest));
  describe_ranges(*contents, report);
  return report;
}

}  // namespace redraft::replica
