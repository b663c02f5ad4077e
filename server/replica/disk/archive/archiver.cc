#include "server/replica/disk/archive/archiver.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/format_utc.h"
#include "server/replica/disk/archive/archive.h"
#include "server/replica/disk/write_access.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kArchiveRetry_us = 1'000'000;
constexpr std::uint64_t kCorruptSnapshotRetry_us = 2'000'000;
constexpr std::uint64_t kScrubBytesPerSurvey = std::uint64_t{4} << 20;
constexpr std::uint64_t kSurveyPausePerFile_us = 100;  // a folder with very many files is listed less often
constexpr std::uint64_t kRecordsPerProgress = 64;

}  // namespace

Archiver::Archiver(FileSystem& node_files, FileSystem& archive_files, ArchiveFeed& feed, Options options, Warn warn)
    : node_files_(node_files),
      archive_files_(archive_files),
      feed_(feed),
      options_(std::move(options)),
      warn_(std::move(warn)),
      folder_(archive_files, options_.interval_us / 1000, [this] { return progress(); }) {
  view_.enabled = true;
  if (options_.required_by) view_.required_by = options_.required_by();
  view_.interval_s = options_.interval_us / 1'000'000;
  feed_.publish(view_, {}, std::nullopt);
}

void Archiver::step(std::uint64_t now_us) {
  feed_.alive();
  now_us_ = now_us;
  offer_ = feed_.offer();
  if (offer_.name.empty() || now_us < retry_us_) return;
  // List the snapshots after reading the offer, so that the list includes any snapshot that the offered log refers to
  // in a restart record.
  const Result<Snapshots> snapshots = snapshot::list_snapshots(node_files_, options_.snapshots);
  if (snapshots && !pass_is_due(*snapshots)) return;
  const Result<std::optional<Problem>> problem = snapshots ? pass(*snapshots) : snapshots.error();
  if (!problem) folder_.discard_unfinished();
  if (!problem || problem->has_value()) retry_us_ = now_us + kArchiveRetry_us;
  if (stopping_) return;
  if (problem) return report(*problem);
  report(Problem{.reason = explain_archive_access(problem.error()).message, .failed = true});
}

void Archiver::force_pass(std::uint64_t now_us) {
  retry_us_ = next_interval_us_ = 0;
  step(now_us);
}

bool Archiver::pass_is_due(const Snapshots& snapshots) const {
  if (!state_ || view_.starting || !view_.error.empty()) return true;
  if (now_us_ >= std::min(next_interval_us_, next_survey_us_)) return true;
  // The log may be old, as after a restore, and the archive would seem to lag for a whole interval.
  if (!state_->is_current && confirmed_since_open()) return true;
  const bool segment_is_full = !offer_.pieces.empty() && state_->cursor.position.segment < offer_.pieces.back().segment;
  const bool new_snapshot = !snapshots.empty() && !state_->copied.contains(snapshots.front().path) &&
                            !corrupt_.contains(snapshots.front().path);
  return segment_is_full || new_snapshot || !folder_.manifest_exists();
}

Result<std::optional<Archiver::Problem>> Archiver::pass(const Snapshots& snapshots) {
  if (Status mounted = options_.check_volume ? options_.check_volume() : Done{}; !mounted) return mounted.error();
  if (Status surveyed = survey(); !surveyed) return surveyed.error();
  next_interval_us_ = now_us_ + options_.interval_us;
  if (Status copied = copy_all(snapshots); !copied) return copied.error();
  if (state_->diverged) {
    folder_.discard_unfinished();
    warn_(
        fmt::format("This node's Raft log does not continue the archive in {}, as happens when the data directory is "
                    "restored from a copy. That folder is kept, and archiving continues in a new timeline",
                    view_.folder));
    ++view_.timeline;
    if (Status opened = open_folder(); !opened) return opened.error();
  }

  // The manifest is left as it is while there is a problem, so that --check and --restore see what is missing.
  const std::optional<Problem> problem = find_problem(snapshots);
  if (problem || folder_.ranges().empty()) return problem;
  if (Status labeled = folder_.label(offer_.shard); !labeled) return labeled.error();
  const bool confirmed = confirmed_since_open() && offer_.confirmed.applied.index.value <= state_->cursor.committed;
  const std::uint64_t idle_until_ms = confirmed ? offer_.confirmed.clock_ms : 0;
  if (Status done = folder_.commit(idle_until_ms, folder_.retention_horizon(options_.keep_ms)); !done) {
    return done.error();
  }
  state_->is_current = state_->is_current || confirmed;
  restorable_ = first_unarchived();
  return problem;
}

// ---- The folder

// Checks that no known file has disappeared from the archive folder, and verifies some of the files.
Status Archiver::survey() {
  const bool due = now_us_ >= next_survey_us_;
  if (state_ && !due && view_.error.empty() && folder_.manifest_exists()) return Done{};
  if (Status opened = state_ ? notice_changes() : open_folder(); !opened) return opened;
  if (Status intact = folder_.scrub(due ? kScrubBytesPerSurvey : 0); !intact) return intact;
  const std::uint64_t pause_us = folder_.contents().logs.size() * kSurveyPausePerFile_us;
  if (due) next_survey_us_ = now_us_ + std::max(options_.interval_us, pause_us);
  return Done{};
}

// Opens the folder of this node's newest timeline, and restarts reading the node's log from its beginning.
Status Archiver::open_folder() {
  const bool is_first = view_.folder.empty();
  state_.reset();
  restorable_ = {};
  feed_.keep_from(0);
  if (Status made = archive_files_.make_directories(options_.archive); !made) return made;
  const auto names = archive_files_.list(options_.archive);
  if (!names) return names.error();
  view_.timeline = std::max<std::uint64_t>(view_.timeline, 1);
  for (const std::string& name : *names) {
    const Timeline timeline = parse_timeline_name(name);
    if (timeline.node_name == offer_.name) view_.timeline = std::max(view_.timeline, timeline.number);
  }
  const std::string path = options_.archive + "/" + timeline_name(offer_.name, view_.timeline);
  if (Status opened = folder_.open(path); !opened) return opened;
  view_.folder = path;
  state_ = FolderState{};
  state_->opened_us = now_us_;
  state_->inherited_index = folder_.contents().last_index();
  if (!is_first) return Done{};
  for (const std::string& line : folder_.missing_at_open()) warn_("The archive has lost a file: " + line);
  view_.lost_files += folder_.missing_at_open().size();
  return Done{};
}

Status Archiver::notice_changes() {
  const Result<ArchiveFolder::Changes> changes = folder_.changes();
  if (!changes) state_.reset();
  if (!changes) return changes.error();
  if (!changes->lost.empty()) {
    view_.lost_files += changes->lost.size();
    warn_(fmt::format("The archive in {} has lost {} files, such as {}. Re-archiving whatever this node still has",
                      view_.folder, changes->lost.size(), changes->lost.front()));
    report(Problem{.reason = "files have disappeared from " + view_.folder});
  }
  return changes->any ? open_folder() : Status(Done{});
}

// ---- Copying

// Copies the log before the snapshots. Comparing the log reveals whether the node's history has diverged from the
// archive, in which case its snapshots must not be copied into this timeline.
Status Archiver::copy_all(const Snapshots& snapshots) {
  const ArchiveContents& contents = folder_.contents();
  const ArchiveFeed::EntryId applied = offer_.confirmed.applied;
  const bool archive_is_ahead = applied.index.value < state_->inherited_index ||
                                std::ranges::any_of(
                                    contents.snapshots,
                                    [&](const ArchivedSnapshot& file) {
                                      return file.index <= applied.index.value && file.term > applied.term.value;
                                    });
  if (confirmed_since_open() && archive_is_ahead) state_->diverged = true;
  if (awaits_first_snapshot()) {
    if (Status begun = begin_timeline(snapshots); !begun || awaits_first_snapshot()) return begun;
  }
  state_->floor_index =
      std::max(view_.timeline > 1 ? contents.snapshots.front().index : 0, folder_.retention_horizon(options_.keep_ms));
  for (const wal::Piece& piece : offer_.pieces) {
    if (piece.segment < state_->cursor.position.segment || state_->diverged) continue;
    if (Status copied = copy_segment(piece, snapshots); !copied) return copied;
  }
  return state_->diverged ? Status(Done{}) : copy_snapshots(snapshots);
}

// Starts a timeline other than the first by copying a fresh snapshot. The timeline cannot start from the node's log,
// which may still hold entries of the abandoned history.
Status Archiver::begin_timeline(const Snapshots& snapshots) {
  if (state_->start_index == 0 && confirmed_since_open()) state_->start_index = offer_.confirmed.applied.index.value;
  if (state_->start_index == 0 || snapshots.empty() || snapshots.front().index < state_->start_index) return Done{};
  return copy_snapshot(snapshots.front());
}

// Archives the committed entries of one log segment. The cursor advances only once they are durable in the archive.
Status Archiver::copy_segment(const wal::Piece& piece, const Snapshots& snapshots) {
  Cursor cursor = state_->cursor;
  const std::uint64_t offset = piece.segment == cursor.position.segment ? cursor.position.offset : 0;
  Status status = Done{};
  const auto visit = [&](const wal::RecordView& record) {
    cursor.filter.add(record);
    status = copy_committed(cursor);
    if (status && record.sequence.value % kRecordsPerProgress == 0) status = progress();
    return status && !state_->diverged;
  };
  if (offset < piece.end) {
    if (Status read = wal::read_intact_records(node_files_, piece, offset, visit); !read) return read;
  }
  if (status && &piece == &offer_.pieces.back()) {
    cursor.filter.expect(offer_.next_sequence);
    // The node may have taken a snapshot since it last reported its commit index.
    if (!snapshots.empty()) cursor.filter.commit({snapshots.front().index}, {snapshots.front().term});
    status = copy_committed(cursor);
    cursor.filter.commit(offer_.committed.index, offer_.committed.term);
    if (status) status = copy_committed(cursor);
  }
  if (!status || state_->diverged) return status;
  if (Status finished = folder_.finish_log(); !finished) return finished;
  cursor.position = {piece.segment, piece.end};
  state_->cursor = std::move(cursor);
  feed_.keep_from(first_unarchived().segment);
  return Done{};
}

Status Archiver::copy_committed(Cursor& cursor) {
  const std::vector<ArchivedSnapshot>& snapshots = folder_.contents().snapshots;
  while (const std::optional<raft::Entry> entry = state_->diverged ? std::nullopt : cursor.filter.next()) {
    const auto fingerprint = ArchiveFolder::Fingerprint::of(*entry);
    // Terms never decrease along a log, so an entry whose term is below an earlier snapshot's is from an abandoned
    // history.
    const auto later = std::ranges::upper_bound(snapshots, fingerprint.index, {}, &ArchivedSnapshot::index);
    if (later != snapshots.begin() && fingerprint.term < std::prev(later)->term) continue;
    if (fingerprint.index <= state_->floor_index) continue;
    if (!folder_.continues_log(*entry)) {
      if (Status finished = folder_.finish_log(); !finished) return finished;
    }
    const Result<bool> conflicts = folder_.conflicts_with(fingerprint);
    if (!conflicts) return conflicts.error();
    state_->diverged = *conflicts;
    if (Status added = *conflicts ? Status(Done{}) : folder_.append(*entry); !added) return added;
    // A new cluster has nothing to restore before its first entry with a clock.
    if (cursor.committed != 0 || fingerprint.clock_ms != 0) {
      cursor.committed = std::max(cursor.committed, fingerprint.index);
    }
  }
  return Done{};
}

Status Archiver::copy_snapshots(const Snapshots& snapshots) {
  Cursor& cursor = state_->cursor;
  bool is_newest = true;
  for (const snapshot::SnapshotFile& file : snapshots) {
    // A node can snapshot entries before they are durable in its own log. Postpone copying such a snapshot until the
    // log has caught up, or the archive would show a gap.
    const std::uint64_t logged = cursor.filter.last_index().value;
    if (logged != 0 && logged < file.index && !cursor.filter.lost_tail()) continue;
    cursor.committed = std::max(cursor.committed, file.index);
    const bool useful = std::exchange(is_newest, false) || folder_.log_with(file.index + 1) != nullptr;
    if (!useful || file.index < state_->floor_index || state_->copied.contains(file.path)) continue;
    if (Status copied = copy_snapshot(file); !copied || state_->diverged) return copied;
  }
  std::erase_if(state_->copied, [&](const std::string& path) {
    return std::ranges::count(snapshots, path, &snapshot::SnapshotFile::path) == 0;
  });
  return Done{};
}

// Copies one of the node's snapshots to the archive, and skips it if it is corrupt. If the archive needs a snapshot,
// find_problem then requests a new one, which may get the same file name as the corrupt one.
Status Archiver::copy_snapshot(const snapshot::SnapshotFile& file) {
  if (corrupt_.contains(file.path) && (view_.error.empty() || now_us_ < next_recheck_us_)) return Done{};
  const auto source = snapshot::SnapshotReader::open(node_files_, file.path);
  if (!source && source.error().code == ErrorCode::kNotFound) return Done{};  // a newer snapshot has replaced it
  if (source) {
    const snapshot::Metadata& metadata = (*source)->metadata();
    const Result<bool> conflicts = folder_.conflicts_with({metadata.index, metadata.term, metadata.clock_ms});
    if (!conflicts) return conflicts.error();
    state_->diverged = *conflicts;
    if (*conflicts) return Done{};
  }
  const Status added = source ? folder_.add(**source) : Error{ErrorCode::kCorrupt, source.error().message};
  if (!added && added.error().code != ErrorCode::kCorrupt) return added;
  if (added) {
    corrupt_.erase(file.path);
    state_->copied.insert(file.path);
    return Done{};
  }
  folder_.discard_unfinished();
  next_recheck_us_ = now_us_ + kCorruptSnapshotRetry_us;
  if (corrupt_.insert(file.path).second) warn_(fmt::format("Cannot archive {}: {}", file.path, added.error().message));
  return Done{};
}

// ---- The status

std::optional<Archiver::Problem> Archiver::find_problem(const Snapshots& snapshots) const {
  if (awaits_first_snapshot()) {
    return Problem{fmt::format("timeline {} waits for its first snapshot", view_.timeline), state_->start_index};
  }
  const ArchiveContents& contents = folder_.contents();
  const Cursor& cursor = state_->cursor;
  const std::vector<RestorableRange> ranges = folder_.ranges();
  const std::uint64_t restorable = ranges.empty() ? 0 : ranges.back().last_index;
  const std::uint64_t committed =
      std::max(cursor.committed, cursor.filter.lost_tail() ? offer_.committed.index.value : 0);
  if (committed == 0 && ranges.empty()) return std::nullopt;
  if (const std::uint64_t needed = std::max(committed, contents.last_index()); restorable < needed) {
    return Problem{fmt::format("the entries after {} cannot be restored until the next snapshot", restorable), needed};
  }
  // A node discards its snapshots when a consistency check finds that its state has diverged.
  const std::uint64_t newest = contents.snapshots.empty() ? 0 : contents.snapshots.back().index;
  if (newest > (snapshots.empty() ? 0 : snapshots.front().index)) {
    return Problem{
        fmt::format("the node no longer has the archived snapshot at index {}, which the next snapshot will replace",
                    newest),
        newest};
  }
  return std::nullopt;
}

bool Archiver::awaits_first_snapshot() const {
  return view_.timeline > 1 && folder_.contents().snapshots.empty();
}

wal::Position Archiver::first_unarchived() const {
  return state_->cursor.filter.first_waiting().value_or(state_->cursor.position);
}

Status Archiver::progress() {
  feed_.alive();
  return stopping_ ? Status(Error{ErrorCode::kInvalid, "the node is shutting down"}) : Done{};
}

void Archiver::report(const std::optional<Problem>& problem) {
  if (problem && (view_.error.empty() || failed_ != problem->failed)) {
    failed_ = problem->failed;
    warn_(problem->failed
              ? fmt::format("Archiving has failed, and the Raft log grows until it resumes: {}", problem->reason)
              : fmt::format("The archive cannot restore the newest state: {}", problem->reason));
  }
  view_.ranges = state_ ? folder_.ranges() : std::vector<RestorableRange>();
  const bool healthy = !problem && !view_.ranges.empty();
  if (healthy && !view_.error.empty()) warn_("The archive can be restored again, " + describe(view_.ranges.back()));
  view_.error = problem ? problem->reason : "";
  view_.starting = !problem && !healthy;
  view_.files = folder_.files_written();
  if (options_.required_by) view_.required_by = options_.required_by();
  std::optional<ArchiveFeed::SnapshotRequest> request;
  if (problem && problem->snapshot_index != 0) request = {raft::LogIndex{problem->snapshot_index}, now_us_};
  report_losses();
  feed_.publish(view_, restorable_, request);
}

void Archiver::report_losses() {
  const std::uint64_t lost = feed_.view().lost_segments;
  if (std::exchange(reported_lost_segments_, lost) != lost) {
    warn_(fmt::format("The archive was too far behind: {} log segments were deleted before they were archived", lost));
  }
  if (view_.ranges.size() < 2) return;
  const RestorableRange& before = view_.ranges[view_.ranges.size() - 2];
  const RestorableRange& after = view_.ranges.back();
  if (std::exchange(reported_gap_, after.first_index) == after.first_index) return;
  warn_(fmt::format("The archive has a gap: no point between {} (index {}) and {} (index {}) can be restored from it",
                    format_utc(before.last_ms), before.last_index, format_utc(after.first_ms), after.first_index));
}

}  // namespace redraft::replica
