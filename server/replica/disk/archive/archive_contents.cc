#include "server/replica/disk/archive/archive_contents.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/format_utc.h"
#include "base/hex.h"
#include "snapshot/codec.h"
#include "snapshot/snapshot_reader.h"

namespace redraft::replica {
namespace {

Result<ArchivedSnapshot> read_snapshot_header(FileSystem& files, const std::string& path,
                                              const snapshot::FileName& name) {
  const auto reader = snapshot::SnapshotReader::open(files, path);
  if (!reader) return reader.error();
  const snapshot::Metadata& metadata = (*reader)->metadata();
  if (metadata.index != name.index || metadata.term != name.term) {
    return Error{ErrorCode::kCorrupt, path + ": the file does not match its name"};
  }
  return ArchivedSnapshot{.index = name.index, .term = name.term, .clock_ms = metadata.clock_ms, .path = path};
}

std::string missing_entries(const std::string& folder, std::uint64_t first, std::uint64_t last) {
  return fmt::format("{}/{}-*.wal is missing: entries {} to {}", folder, hex_number(first), first, last);
}

}  // namespace

std::string describe(const RestorableRange& range) {
  return fmt::format("from {} (index {}) to {} (index {})", format_utc(range.first_ms), range.first_index,
                     format_utc(range.last_ms), range.last_index);
}

Result<ArchiveContents> ArchiveContents::list(FileSystem& files, const std::string& folder) {
  const auto names = files.list(folder);
  if (!names) return names.error();
  ArchiveContents contents;
  contents.folder = folder;
  for (const std::string& name : *names) {
    const std::string path = folder + "/" + name;
    if (std::optional<ArchivedLog> log = parse_archived_log_name(name)) {
      log->path = path;
      contents.add(std::move(*log));
    }
    const auto parsed = snapshot::parse_name(name);
    if (!parsed || parsed->kind != snapshot::FileName::Kind::kFinished) continue;
    if (Result<ArchivedSnapshot> header = read_snapshot_header(files, path, *parsed)) {
      contents.add(std::move(*header));
    } else {
      contents.unreadable.push_back({path, parsed->index, header.error()});
    }
  }
  auto pieces = wal::list_pieces(files, folder);
  if (!pieces) return pieces.error();
  contents.legacy = std::move(*pieces);
  contents.read_origin(files);
  return contents;
}

void ArchiveContents::add(ArchivedLog log) {
  const auto place = std::ranges::upper_bound(logs, log.first, {}, &ArchivedLog::first);
  logs.insert(place, std::move(log));
}

void ArchiveContents::add(ArchivedSnapshot snapshot) {
  std::erase_if(snapshots, [&](const ArchivedSnapshot& other) { return other.path == snapshot.path; });
  const auto place = std::ranges::upper_bound(snapshots, snapshot.index, {}, &ArchivedSnapshot::index);
  snapshots.insert(place, std::move(snapshot));
}

// Read errors are ignored here, because they are reported when the log file is verified or restored.
void ArchiveContents::read_origin(FileSystem& files) {
  std::uint64_t next = 1;
  for (auto log = logs.begin(); log != logs.end() && log->first <= next && origin_ms == 0; ++log) {
    static_cast<void>(read_archived_log(files, *log, [this](const raft::Entry& entry) {
      origin_ms = clock_of(entry);
      return origin_ms == 0;
    }));
    next = log->last + 1;
  }
}

std::uint64_t ArchiveContents::last_index() const {
  std::uint64_t last = snapshots.empty() ? 0 : snapshots.back().index;
  for (const ArchivedLog& log : logs) last = std::max(last, log.last);
  return last;
}

std::vector<ArchivedLog> ArchiveContents::runs() const {
  std::vector<ArchivedLog> found;
  for (const ArchivedLog& log : logs) {
    if (found.empty() || log.first > found.back().last + 1) found.push_back({.first = log.first});
    found.back().last = std::max(found.back().last, log.last);
    found.back().last_ms = std::max(found.back().last_ms, log.last_ms);
  }
  return found;
}

std::vector<RestorableRange> ArchiveContents::ranges(const ArchiveManifest::IdleTimes& idle_until_ms) const {
  const std::vector<ArchivedLog> all_runs = runs();
  std::vector<RestorableRange> found;
  if (origin_ms != 0 && !all_runs.empty() && all_runs.front().first == 1) {
    found.push_back({1, origin_ms, all_runs.front().last, all_runs.front().last_ms});
  }
  auto run = all_runs.begin();
  for (const ArchivedSnapshot& start : snapshots) {
    if (!found.empty() && start.index <= found.back().last_index) continue;
    found.push_back({start.index, start.clock_ms, start.index, start.clock_ms});
    while (run != all_runs.end() && run->last <= start.index) ++run;
    if (run == all_runs.end() || run->first > start.index + 1) continue;
    found.back().last_index = run->last;
    found.back().last_ms = std::max(start.clock_ms, run->last_ms);
  }
  for (RestorableRange& range : found) {
    const auto idle = idle_until_ms.find(range.last_index);
    if (idle != idle_until_ms.end()) range.last_ms = std::max(range.last_ms, idle->second);
  }
  return found;
}

std::vector<std::string> ArchiveContents::missing(const ArchiveManifest& manifest) const {
  std::vector<std::string> found;
  for (const std::string& name : manifest.files) {
    const std::string path = folder + "/" + name;
    // Archive format 1 replaced a log file by a longer copy of the same segment, so a later file also counts.
    const auto piece = wal::parse_piece_name(name);
    const bool present = piece ? !legacy.empty() && std::pair(legacy.back().segment, legacy.back().end) >=
                                                        std::pair(piece->segment, piece->end)
                               : std::ranges::count(snapshots, path, &ArchivedSnapshot::path) != 0 ||
                                     std::ranges::count(unreadable, path, &Unreadable::path) != 0;
    if (!present) found.push_back(path + " is missing");
  }
  const std::vector<ArchivedLog> all_runs = runs();
  for (const auto& [first, last] : manifest.runs) {
    std::uint64_t next = first;
    for (const ArchivedLog& run : all_runs) {
      if (run.last < next || run.first > last) continue;
      if (run.first > next) found.push_back(missing_entries(folder, next, run.first - 1));
      next = run.last + 1;
    }
    if (next <= last) found.push_back(missing_entries(folder, next, last));
  }
  return found;
}

}  // namespace redraft::replica
