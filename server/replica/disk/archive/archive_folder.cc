#include "server/replica/disk/archive/archive_folder.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "server/replica/disk/archive/legacy_archive.h"
#include "snapshot/codec.h"

namespace redraft::replica {
namespace {

constexpr const char* kIncomingName = "incoming.tmp";
constexpr std::size_t kSnapshotCopySize = std::size_t{1} << 20;
constexpr std::uint64_t kSnapshotSyncSize = std::uint64_t{8} << 20;  // keeps each sync short
constexpr std::uint64_t kScrubCostOfOpen = 16 << 10;                 // opening a file counts as reading this many bytes
constexpr int kReadFailuresMax = 3;

bool is_data_file(const std::string& name) {
  const auto parsed = snapshot::parse_name(name);
  return (parsed && parsed->kind == snapshot::FileName::Kind::kFinished) || parse_archived_log_name(name) ||
         wal::parse_piece_name(name);
}

std::string file_name(const std::string& path) {
  return path.substr(path.rfind('/') + 1);
}

}  // namespace

// ---- The listing

Status ArchiveFolder::open(const std::string& path) {
  contents_ = {};
  names_.clear();
  fingerprints_.clear();
  newest_scrub_ = {.paced = false};
  if (Status made = files_.make_directories(path); !made) return made;
  const auto names = files_.list(path);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (is_data_file(name)) names_.insert(name);
    if (!name.ends_with(".tmp")) continue;
    if (Status removed = files_.remove(path + "/" + name); !removed) return removed;
  }
  Result<ArchiveContents> contents = ArchiveContents::list(files_, path);
  if (!contents) return contents.error();
  contents_ = std::move(*contents);
  const Result<ArchiveManifest> manifest = ArchiveManifest::read(files_, path);
  if (!manifest && manifest.error().code != ErrorCode::kCorrupt) return manifest.error();
  idle_until_ms_ = idle_times_of(manifest);
  missing_at_open_ = manifest ? contents_.missing(*manifest) : std::vector<std::string>();
  if (contents_.unreadable.empty()) return Done{};
  return quarantine(contents_.unreadable.front().path, contents_.unreadable.front().error);
}

// Omits ranges that end before the log files of format 2 begin. Only --check reads the log files of format 1, so each
// snapshot from that period would otherwise look like a separate range.
std::vector<RestorableRange> ArchiveFolder::ranges() const {
  std::vector<RestorableRange> found = contents_.ranges(idle_until_ms_);
  if (contents_.legacy.empty() || found.empty()) return found;
  const std::uint64_t first = contents_.logs.empty() ? found.back().last_index : contents_.logs.front().first;
  std::erase_if(found, [first](const RestorableRange& range) { return range.last_index + 1 < first; });
  return found;
}

Result<ArchiveFolder::Changes> ArchiveFolder::changes() {
  auto names = files_.list(contents_.folder);
  if (!names && names.error().code != ErrorCode::kNotFound) return names.error();
  if (!names) return Changes{.any = true, .lost = {names_.begin(), names_.end()}};
  std::erase_if(*names, [this](const std::string& name) { return !names_.contains(name) && !is_data_file(name); });
  Changes found{.any = !std::ranges::equal(*names, names_), .lost = {}};
  std::ranges::set_difference(names_, *names, std::back_inserter(found.lost));
  return found;
}

bool ArchiveFolder::manifest_exists() const {
  return files_.exists(path_of(kManifestName));
}

// ---- Comparing

ArchiveFolder::Fingerprint ArchiveFolder::Fingerprint::of(const raft::Entry& entry) {
  return {entry.index.value, entry.term.value, clock_of(entry), entry.payload_crc};
}

bool ArchiveFolder::Fingerprint::matches(const Fingerprint& other) const {
  return term == other.term && (clock_ms == 0 || other.clock_ms == 0 || clock_ms == other.clock_ms) &&
         (!crc || !other.crc || crc == other.crc);
}

const ArchivedLog* ArchiveFolder::log_with(std::uint64_t index) const {
  const auto after = std::ranges::upper_bound(contents_.logs, index, {}, &ArchivedLog::first);
  return after != contents_.logs.begin() && std::prev(after)->last >= index ? &*std::prev(after) : nullptr;
}

Result<bool> ArchiveFolder::conflicts_with(const Fingerprint& fingerprint) {
  const std::uint64_t index = fingerprint.index;
  const auto file = std::ranges::lower_bound(contents_.snapshots, index, {}, &ArchivedSnapshot::index);
  const bool has_snapshot = file != contents_.snapshots.end() && file->index == index;
  if (has_snapshot && !fingerprint.matches({index, file->term, file->clock_ms})) return true;
  const ArchivedLog* const log = log_with(index);
  if (log == nullptr) return false;
  if (fingerprints_.empty() || index < fingerprints_.front().index || index > fingerprints_.back().index) {
    std::vector<Fingerprint> found;
    const Status read = read_archived_log(files_, *log, [&found](const raft::Entry& entry) {
      found.push_back(Fingerprint::of(entry));
      return true;
    });
    if (!read) return quarantine(log->path, read.error());
    fingerprints_ = std::move(found);
    newest_scrub_.done.insert(log->path);
  }
  return !fingerprint.matches(fingerprints_[index - fingerprints_.front().index]);
}

// ---- Adding files

bool ArchiveFolder::continues_log(const raft::Entry& entry) const {
  return !writer_ || entry.index.value == writer_->log().last + 1;
}

Status ArchiveFolder::append(const raft::Entry& entry) {
  if (log_with(entry.index.value) != nullptr) return Done{};
  if (!writer_) {
    Result<ArchivedLogWriter> created = ArchivedLogWriter::create(files_, path_of(kIncomingName));
    if (!created) return created.error();
    writer_.emplace(std::move(*created));
  }
  return writer_->add(entry);
}

Status ArchiveFolder::finish_log() {
  if (!writer_) return Done{};
  if (Status finished = writer_->finish(); !finished) return finished;
  ArchivedLog log = writer_->log();
  writer_.reset();
  if (Status intact = verify(log); !intact) return intact;
  const std::string name = archived_log_name(log);
  if (Status named = rename_temporary(name); !named) return named;
  log.path = path_of(name);
  contents_.add(std::move(log));
  contents_.read_origin(files_);
  return Done{};
}

Status ArchiveFolder::add(snapshot::SnapshotReader& source) {
  const snapshot::Metadata& metadata = source.metadata();
  const std::string name = snapshot::finished_name(metadata.index, metadata.term);
  if (names_.contains(name)) {
    const auto archived = snapshot::SnapshotReader::open(files_, path_of(name));
    if (archived && (*archived)->key() == source.key()) return Done{};
  }
  if (Status copied = copy(source, path_of(kIncomingName)); !copied) return copied;
  if (Status intact = verify_snapshot(path_of(kIncomingName)); !intact) return intact;
  if (Status named = rename_temporary(name); !named) return named;
  contents_.add(ArchivedSnapshot{metadata.index, metadata.term, metadata.clock_ms, path_of(name)});
  return Done{};
}

Status ArchiveFolder::copy(snapshot::SnapshotReader& source, const std::string& path) {
  const auto target = files_.open(path, OpenMode::kCreateOrTruncate);
  if (!target) return target.error();
  const std::uint64_t size = source.key().size;
  std::string buffer;
  for (std::uint64_t offset = 0; offset < size;) {
    if (Status going = progress_(); !going) return going;
    buffer.resize(static_cast<std::size_t>(std::min<std::uint64_t>(kSnapshotCopySize, size - offset)));
    if (Status read = source.read_range(offset, buffer); !read) return Error{ErrorCode::kCorrupt, read.error().message};
    if (Status written = (*target)->write_at(offset, std::array{std::string_view(buffer)}); !written) return written;
    offset += buffer.size();
    if (offset < size && offset % kSnapshotSyncSize != 0) continue;
    if (Status durable = (*target)->sync_data(); !durable) return durable;
  }
  return Done{};
}

Status ArchiveFolder::rename_temporary(const std::string& name) {
  if (Status named = files_.rename(path_of(kIncomingName), path_of(name)); !named) return named;
  if (Status synced = files_.sync_directory(contents_.folder); !synced) return synced;
  if (!is_data_file(name)) return Done{};
  names_.insert(name);
  newest_scrub_.done.insert(path_of(name));
  ++files_written_;
  return Done{};
}

// The folder's name cannot tell the shard, because a group archives before it becomes one.
Status ArchiveFolder::label(std::uint32_t shard) {
  const std::string name = "shard-" + std::to_string(shard) + ".txt";
  if (shard == 0 || files_.exists(path_of(name))) return Done{};
  const auto names = files_.list(contents_.folder);
  if (!names) return names.error();
  for (const std::string& other : *names) {
    if (!other.starts_with("shard-") || !other.ends_with(".txt")) continue;
    if (Status removed = files_.remove(path_of(other)); !removed) return removed;
  }
  return write_text(name, "This folder has an archive of shard " + std::to_string(shard) +
                              ". To restore the cluster, give redraft-admin restore the archives of all shards.\n");
}

void ArchiveFolder::discard_unfinished() {
  writer_.reset();
  // If the temporary file cannot be removed, the next write overwrites it or the next `open` deletes it.
  if (!contents_.folder.empty()) static_cast<void>(files_.remove(path_of(kIncomingName)));
}

// ---- Verifying

Status ArchiveFolder::verify(const ArchivedLog& log) {
  if (Status going = progress_(); !going) return going;
  return read_archived_log(files_, log, [this](const raft::Entry& entry) {
    bytes_read_ += entry.payload.size();
    return true;
  });
}

Status ArchiveFolder::verify_snapshot(const std::string& path) {
  const auto reader = snapshot::SnapshotReader::open(files_, path);
  if (!reader) return reader.error();
  bytes_read_ += (*reader)->key().size;
  for (;;) {
    if (Status going = progress_(); !going) return going;
    const auto chunk = (*reader)->next_chunk();
    if (!chunk) return chunk.error();
    if (!*chunk) return Done{};
  }
}

Status ArchiveFolder::scrub(std::uint64_t budget) {
  const std::uint64_t base = contents_.snapshots.empty() ? 0 : contents_.snapshots.back().index;
  if (Status intact = continue_scrub(newest_scrub_, budget, base, ~std::uint64_t{0}); !intact) return intact;
  return continue_scrub(history_scrub_, budget, 0, base);
}

// Continues verifying the snapshots and log files that are needed to restore an index in [`first`, `end`).
Status ArchiveFolder::continue_scrub(Scrub& scrub, std::uint64_t budget, std::uint64_t first, std::uint64_t end) {
  scrub.credit = std::min<std::int64_t>(scrub.credit, 0) + static_cast<std::int64_t>(budget);
  Status status = Done{};
  // Verifies one file. Returns false if the scrub must stop, because its budget is used up or the file is bad.
  const auto check = [&](const std::string& path, const auto& read_back) {
    if (scrub.done.contains(path)) return true;
    if (scrub.paced && scrub.credit <= 0) return false;
    bytes_read_ = kScrubCostOfOpen;
    if (const Status intact = read_back(); !intact) status = quarantine(path, intact.error());
    if (!status) return false;
    if (scrub.paced) scrub.credit -= static_cast<std::int64_t>(bytes_read_);
    if (path == unreadable_path_) read_failures_ = 0;
    scrub.done.insert(path);
    return true;
  };
  for (const ArchivedSnapshot& file : contents_.snapshots) {
    if (file.index < first || file.index >= end) continue;
    if (!check(file.path, [&] { return verify_snapshot(file.path); })) return status;
  }
  for (const ArchivedLog& log : contents_.logs) {
    if (log.last > first && log.last <= end && !check(log.path, [&] { return verify(log); })) return status;
  }
  scrub.done.clear();
  scrub.paced = true;
  return status;
}

// Renames a corrupt file to *.corrupt, so that the next `changes` reports it as lost. An I/O error may be transient, so
// it counts as corruption only when it repeats.
Error ArchiveFolder::quarantine(const std::string& path, Error error) {
  if (std::exchange(unreadable_path_, path) != path) read_failures_ = 0;
  const bool bad_sector = error.code == ErrorCode::kIo && ++read_failures_ >= kReadFailuresMax;
  if (error.code != ErrorCode::kCorrupt && !bad_sector) return error;
  const Status renamed = files_.rename(path, path + ".corrupt");
  error.message += renamed ? "; the file was renamed to *.corrupt" : "; " + renamed.error().message;
  return error;
}

// ---- The manifest and retention

std::uint64_t ArchiveFolder::retention_horizon(std::uint64_t keep_ms) const {
  for (auto file = contents_.snapshots.rbegin(); file != contents_.snapshots.rend() && keep_ms != 0; ++file) {
    if (file->clock_ms + keep_ms <= contents_.snapshots.back().clock_ms) return file->index;
  }
  return 0;
}

// The manifest is written before expired files are deleted, so that it never lists a deleted file.
Status ArchiveFolder::commit(std::uint64_t idle_until_ms, std::uint64_t horizon) {
  std::uint64_t& known_ms = idle_until_ms_[contents_.last_index()];
  known_ms = std::max(known_ms, idle_until_ms);
  const std::vector<std::string> expired = forget_before(horizon);
  if (Status written = write_manifest(); !written) return written;
  for (const std::string& path : expired) {
    if (Status going = progress_(); !going) return going;
    if (Status removed = files_.remove(path); !removed) return removed;
  }
  return Done{};
}

std::vector<std::string> ArchiveFolder::forget_before(std::uint64_t horizon) {
  std::vector<std::string> expired;
  const auto forget = [&](auto& list, const auto& is_expired) {
    for (const auto& file : list) {
      if (is_expired(file)) expired.push_back(file.path);
    }
    std::erase_if(list, is_expired);
  };
  forget(contents_.snapshots, [horizon](const ArchivedSnapshot& file) { return file.index < horizon; });
  if (!expired.empty() && !contents_.legacy.empty()) {
    const std::size_t needed = first_piece_for(files_, contents_.legacy, raft::LogIndex{horizon + 1});
    const bool superseded = needed + 1 == contents_.legacy.size() && log_with(horizon + 1) != nullptr;
    const std::uint64_t first_kept = contents_.legacy[needed].segment + (superseded ? 1 : 0);
    forget(contents_.legacy, [first_kept](const wal::Piece& piece) { return piece.segment < first_kept; });
  }
  forget(contents_.logs, [horizon](const ArchivedLog& log) { return log.last <= horizon; });
  for (const std::string& path : expired) names_.erase(file_name(path));
  return expired;
}

Status ArchiveFolder::write_manifest() {
  ArchiveManifest manifest;
  manifest.interval_ms = interval_ms_;
  const std::vector<RestorableRange> all_ranges = ranges();
  for (const RestorableRange& range : all_ranges) manifest.idle_until_ms[range.last_index] = range.last_ms;
  idle_until_ms_ = manifest.idle_until_ms;
  for (const ArchivedSnapshot& file : contents_.snapshots) {
    const bool begins_range = std::ranges::binary_search(all_ranges, file.index, {}, &RestorableRange::first_index);
    if (begins_range || &file == &contents_.snapshots.back()) manifest.files.push_back(file_name(file.path));
  }
  if (!contents_.legacy.empty()) manifest.files.push_back(file_name(contents_.legacy.back().path));
  for (const ArchivedLog& run : contents_.runs()) manifest.runs[run.first] = run.last;
  return write_text(kManifestName, manifest.encode());
}

Status ArchiveFolder::write_text(const std::string& name, std::string_view text) {
  const auto file = files_.open(path_of(kIncomingName), OpenMode::kCreateOrTruncate);
  if (!file) return file.error();
  if (Status written = (*file)->write_at(0, std::array{text}); !written) return written;
  if (Status synced = (*file)->sync_data(); !synced) return synced;
  return rename_temporary(name);
}

}  // namespace redraft::replica
