#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/little_endian.h"
#include "raft/stored.h"
#include "server/replica/disk/long_log.h"
#include "server/replica/disk/snapshot_files.h"
#include "server/replica/disk/storage.h"
#include "snapshot/snapshot_directory.h"

// The functions of Storage that load the data directory at startup.

namespace redraft::replica {
namespace {

Error corrupt_directory(const std::string& what) {
  return {ErrorCode::kCorrupt, what};
}

}  // namespace

Result<std::unique_ptr<Recovered>> Storage::recover(const Progress& progress) {
  auto recovered = std::make_unique<Recovered>();
  recovered->identity = identity_;
  recovered->bootstrap_refusal = options_.bootstrap_refusal;
  Result<RepairMark> mark = RepairMark::open(files_, directory_.group_path());
  if (!mark) return mark.error();
  mark_.emplace(std::move(*mark));
  Result<UnsyncedMark> unsynced = UnsyncedMark::open(files_, directory_.group_path());
  if (!unsynced) return unsynced.error();
  unsynced_.emplace(std::move(*unsynced));
  const bool diverged = mark_->repair() == Repair::kState;
  if (diverged) {
    if (Status forgotten = forget_state(); !forgotten) return forgotten.error();
    recovered->warnings.emplace_back(
        "This node's data had diverged from the majority's: discarding it and fetching a snapshot from a peer");
  }
  if (Status loaded = load_snapshot_into(*recovered, progress); !loaded) return loaded.error();
  raft::Restored& restored = recovered->restored;
  if (Status there = mark_lost_log(restored.snapshot); !there) return there.error();

  Result<LogContents> contents = open_log(restored.snapshot);
  if (!contents) return contents.error();
  Result<bool> vote_known = recover_vote(*contents, recovered->warnings);
  if (!vote_known) return vote_known.error();
  restored.hard_state = hard_state_;
  if (diverged) {
    contents->entries.clear();
    contents->places.clear();
  }
  // Lost unsynced writes start a repair only if the node has peers. A single node continues with the log that it has.
  const bool forgot = unsynced_->lost() && has_peers(*recovered, *contents);
  if (forgot)
    recovered->warnings.emplace_back(
        "The machine went down before the newest writes were synced: this node may have lost them");
  if (diverged || contents->hole() || !*vote_known || forgot) {
    if (Status begun = begin_repair(*recovered, *contents, *vote_known); !begun) return begun.error();
  }
  if (unsynced_->lost()) {
    if (Status cleared = unsynced_->clear(); !cleared) return cleared.error();
  }
  // Delete stale snapshot files only now that recovery cannot refuse the directory, so that a refusal leaves them
  // intact.
  Status cleaned =
      snapshot::remove_newer(files_, snapshot_directory_, restored.snapshot.index.value, restored.snapshot.term.value);
  if (cleaned) cleaned = snapshot::clean_directory(files_, snapshot_directory_);
  // Sync the directory, because a snapshot's file name may so far be only in the page cache.
  if (cleaned) cleaned = files_.sync_directory(snapshot_directory_);
  if (cleaned) cleaned = retention_.note_snapshot(files_, snapshot_directory_, restored.snapshot.index);
  if (!cleaned) return cleaned.error();
  restored.commit_index = contents->commit_index;
  restored.entries = std::move(contents->entries);
  for (const raft::Entry& entry : restored.entries) {
    std::ranges::move(user_changes(entry), std::back_inserter(recovered->user_changes));
  }
  if (diverged) restored.commit_index = {};
  // After a loss of unsynced writes, distrust the logged commit index: other nodes may have lost those entries too.
  if (mark_->repair() == Repair::kUnsynced) restored.commit_index = restored.snapshot.index;
  places_ = std::move(contents->places);
  if (Status reloaded = reload_uncommitted(restored, *log_, places_); !reloaded) return reloaded.error();
  retention_.note_hard_state(contents->hard_state_record);
  restored.restart_log = !contents->leads_to_snapshot();
  restored.may_vote = mark_->repair() == Repair::kNone && !stamp_.is_copy();
  restored.is_copy = stamp_.is_copy() && mark_->repair() != Repair::kVote;
  recovered->repair = mark_->repair();
  recovered->diverged = diverged;
  recovered->log_bytes = log_->size_on_disk();
  recovered->log_room = retention_.room();
  return recovered;
}

Status Storage::load_snapshot_into(Recovered& recovered, const Progress& progress) {
  raft::Restored& restored = recovered.restored;
  const auto load_state = [&](snapshot::SnapshotReader& reader) -> Status {
    Result<LoadedSnapshot> loaded = load_snapshot(reader, progress);
    if (!loaded) return loaded.error();
    restored.snapshot = loaded->metadata;
    recovered.store = std::move(loaded->store);
    recovered.fragments = std::move(loaded->fragments);
    return Done{};
  };
  Result<snapshot::Selection> selection = snapshot::open_newest(files_, snapshot_directory_, load_state);
  if (!selection) return selection.error();
  for (const std::string& problem : selection->problems) {
    recovered.warnings.push_back("Ignoring a corrupt snapshot: " + problem);
  }
  if (selection->reader == nullptr) {
    recovered.store = std::make_unique<store::Store>(store::Options{.databases = options_.databases});
  }
  restored.commit_index = restored.applied_index = restored.snapshot.index;
  return Done{};
}

Result<LogContents> Storage::open_log(const raft::SnapshotMetadata& snapshot) {
  Result<std::string> directory = directory_.log_directory();
  if (!directory) return directory.error();
  LogContents contents(snapshot.index, snapshot.term, PayloadDropper(options_.replay_memory_max));
  options_.segment_size = std::min(options_.segment_size, retention_.bounds().segment_size_max());
  // The log's copy of the term and vote may be in any segment, so all are read unless the vote file can be used.
  wal::Log::Supersedes supersedes;
  if (snapshot.index.value != 0 && vote_file_reaches(snapshot.term)) {
    supersedes = [&contents](const wal::RecordView& record) { return contents.supersedes_earlier(record); };
  }
  Result<std::unique_ptr<wal::Log>> log = wal::Log::open(
      files_, *directory,
      {.segment_size = options_.segment_size,
       .salt_seed = options_.seed + identity_.boot,
       .recycled_segments_max = ~std::size_t{0},  // LogRetention limits them by size
       .start_job = options_.start_job},
      [&contents](const wal::RecordView& record) { contents.add(record); }, {}, supersedes);
  if (!log) return log.error();
  log_ = std::move(*log);
  retention_.attach(*log_, options_.segment_size);
  retention_.notify_archive();
  contents.finish(log_->recovery());
  if (log_is_lost_) contents.lost_end(*directory + ": all segments of the Raft log are missing");
  if (Status read = read_extent(contents); !read) return read.error();
  if (contents.malformed())
    return corrupt_directory(fmt::format("the Raft log in {} has records that this version cannot read", *directory));
  return contents;
}

// Detects a data directory that has been used before but has no log segment, and marks it for repair (row 16). Such a
// directory must not be treated as new, because a new log could replace one that the file system only failed to show.
// The test is reliable because a node creates its first segment before it joins a cluster or votes.
Status Storage::mark_lost_log(const raft::SnapshotMetadata& snapshot) {
  Result<bool> has_log = directory_.has_log();
  if (!has_log) return has_log.error();
  const std::string path = directory_.group_path();
  bool has_past = identity_.cluster_id != ClusterId{} || snapshot.index.value != 0;
  for (const char* name : {"/vote", "/extent"}) {
    const auto file = files_.open(path + name, OpenMode::kRead);
    if (!file && file.error().code != ErrorCode::kNotFound) return file.error();
    has_past = has_past || file.ok();
  }
  log_is_lost_ = !*has_log && has_past;
  if (!log_is_lost_ || mark_->repair() == Repair::kState) return Done{};
  if (!options_.has_peers && snapshot.configuration.members().size() < 2) {
    return corrupt_directory(
        fmt::format("{}/wal: all segments of the Raft log are missing. This node has no peers to repair it: restore it "
                    "from a backup",
                    path));
  }
  return mark_->set(Repair::kEntries);
}

// Detects missing segments at the end of the log, which would otherwise just look like a shorter log. The file `extent`
// records the number of the newest segment (row 16, in part).
Status Storage::read_extent(LogContents& contents) {
  const std::string directory = directory_.group_path();
  Result<wal::TwoSlotFile> file = wal::TwoSlotFile::open(files_, directory, "extent");
  const bool lost = !file && file.error().code == ErrorCode::kCorrupt;
  if (!file && !lost) return file.error();
  extent_.emplace(lost ? wal::TwoSlotFile::anew(files_, directory, "extent") : std::move(*file));
  const std::string& value = extent_->value();
  noted_segment_ = value.size() == sizeof noted_segment_ ? load_little<std::uint64_t>(value.data()) : 0;
  if (log_->recovered_segment() < noted_segment_) {
    contents.lost_end(fmt::format("{}/wal: the newest segment, number {}, is missing", directory, noted_segment_));
  }
  return Done{};
}

Status Storage::note_extent() {
  const std::uint64_t newest = log_->newest_segment();
  if (newest <= noted_segment_) return Done{};
  std::string value(sizeof newest, '\0');
  store_little(value.data(), newest);
  if (Status written = extent_->write(value); !written) {
    // On a full disk, `extent` keeps an older segment number. That is safe: it only detects fewer losses.
    return written.error().code == ErrorCode::kNoSpace ? Status(Done{}) : written;
  }
  noted_segment_ = newest;
  return Done{};
}

// Returns true if the vote file is intact and has at least this term.
bool Storage::vote_file_reaches(raft::Term term) {
  const Result<wal::TwoSlotFile> vote = directory_.open_vote();
  if (!vote || vote->absent()) return false;
  const Result<raft::HardState> voted = raft::decode_hard_state(vote->value());
  return voted && voted->term >= term;
}

// Recovers the term and vote, and returns false if they are lost. A vote is written to the vote file and then to the
// log, and is sent only when both copies are durable. Either copy alone therefore covers every vote that was sent.
Result<bool> Storage::recover_vote(const LogContents& contents, std::vector<std::string>& warnings) {
  hard_state_ = contents.hard_state;
  Result<wal::TwoSlotFile> vote = directory_.open_vote();
  const bool log_was_skipped = log_->recovery().skipped_before.value != 0 && contents.hard_state_record.value == 0;
  const bool file_lost = !vote && !log_was_skipped && vote.error().code == ErrorCode::kCorrupt;
  if (!vote && !file_lost) return vote.error();
  if (!file_lost) {
    vote_.emplace(std::move(*vote));
    if (vote_->absent()) return contents.hard_state_known() && !log_was_skipped;
    Result<raft::HardState> voted = raft::decode_hard_state(vote_->value());
    if (!voted)
      return corrupt_directory(fmt::format("{}/vote: cannot decode the term and vote", directory_.group_path()));
    // The vote file is written before the log record, so the two may differ. The copy with the later term wins.
    if (contents.hard_state.term <= voted->term) hard_state_ = *voted;
    // An entry of a later term shows that the file is outdated (row 15).
    return !log_was_skipped || contents.entries.empty() || contents.entries.back().term <= voted->term;
  }
  const bool known = contents.hard_state_known();
  warnings.push_back(vote.error().message + (known ? "; recovered the term and vote from the Raft log"
                                                   : "; the Raft log has lost the term and vote too"));
  vote_.emplace(directory_.new_vote());
  if (known && hard_state_ != raft::HardState{}) {
    if (Status written = write_vote(hard_state_); !written) return written.error();
  }
  return known;
}

// Returns true if the settings or the contents of the data directory show that this node has peers.
bool Storage::has_peers(const Recovered& recovered, const LogContents& contents) const {
  return options_.has_peers || contents.members_seen > 1 ||
         recovered.restored.snapshot.configuration.members().size() > 1 || mark_->repair() == Repair::kState;
}

// Durably marks this node as needing repair by a peer, and then makes the log continue after its last verified entry.
// Fails if the node has no peers.
Status Storage::begin_repair(Recovered& recovered, const LogContents& contents, bool vote_known) {
  const raft::Restored& restored = recovered.restored;
  std::string what = contents.hole() ? contents.hole()->describe() : "";
  if (!vote_known) what += (what.empty() ? "" : "; ") + std::string("the current term and vote are lost");
  if (!has_peers(recovered, contents)) {
    for (const std::string& warning : recovered.warnings) what = warning + "; " + what;
    return corrupt_directory(what + ". This node has no peers to repair it: restore it from a backup");
  }
  if (!what.empty()) recovered.warnings.push_back(what);
  const bool only_unsynced =
      !contents.hole() && (mark_->repair() == Repair::kNone || mark_->repair() == Repair::kUnsynced);
  const Repair why = !vote_known ? Repair::kVote : only_unsynced ? Repair::kUnsynced : Repair::kEntries;
  if (Status marked = mark_->set(why); !marked) return marked;
  if (!vote_known) {
    // Even though the vote is lost, the term must not fall below that of the last entry (pitfall A4).
    if (!contents.entries.empty()) hard_state_.term = std::max(hard_state_.term, contents.entries.back().term);
    if (Status written = write_vote(hard_state_); !written) return written;
    recovered.restored.hard_state = hard_state_;
  }
  raft::LogIndex last = restored.snapshot.index;
  raft::Term last_term = restored.snapshot.term;
  if (!contents.entries.empty()) {
    last = contents.entries.back().index;
    last_term = contents.entries.back().term;
  }
  const std::string header = encode_repair(last, last_term);
  const wal::Record record{kRepairRecord, header, {}, 0};
  if (Result<wal::Sequence> written = log_->append(std::span(&record, 1)); !written) return written.error();
  Status synced = log_->sync();
  if (synced) retention_.notify_archive();
  return synced;
}

}  // namespace redraft::replica
