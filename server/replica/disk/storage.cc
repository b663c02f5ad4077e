#include "server/replica/disk/storage.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "raft/stored.h"
#include "server/replica/disk/incoming_directory.h"
#include "server/replica/disk/long_log.h"
#include "server/replica/disk/snapshot_files.h"
#include "snapshot/snapshot_directory.h"

namespace redraft::replica {
namespace {

std::optional<raft::LogIndex> installed_by(const DiskRequest& request) {
  if (!request.raft.restart_after) return std::nullopt;
  return request.raft.restart_after->index;
}

constexpr std::size_t kAppendMax = std::size_t{1} << 20;

Error damaged(const std::string& what) {
  return {ErrorCode::kCorrupt, what};
}

// Returns true if the request writes nothing but command entries. Only such a request may be reported before its sync.
bool holds_commands_only(const DiskRequest& request) {
  const bool else_asked = request.raft.hard_state || request.raft.restart_after || request.raft.forgot ||
                          request.bootstrap || request.repaired || request.mark_diverged;
  return request.raft.wanted() && !else_asked && std::ranges::all_of(request.raft.entries, [](const auto& entry) {
           return entry.type == raft::EntryType::kCommand;
         });
}

}  // namespace

Storage::Storage(FileSystem& files, wal::DataDirectory directory, Options options)
    : files_(files),
      directory_(std::move(directory)),
      options_(options),
      reserve_(files, directory_.path(), options.reserve_bytes),
      retention_(identity_, hard_state_, places_, reserve_, options.archive) {}

Result<std::unique_ptr<Storage>> Storage::open(FileSystem& files, const std::string& directory,
                                               const Options& options) {
  Result<wal::DataDirectory> opened = wal::DataDirectory::open(files, directory);
  if (!opened) return opened.error();
  std::unique_ptr<Storage> storage(new Storage(files, std::move(*opened), options));
  wal::DataDirectory& data = storage->directory_;
  if (Status settled = IncomingDirectory(files, directory).settle(data); !settled) return settled.error();
  if (Status resumed = storage->resume_group_change(); !resumed) return resumed.error();
  if (!data.identity()) {
    Result<bool> has_log = data.has_log();
    if (!has_log) return has_log.error();
    if (*has_log) {
      return damaged(fmt::format(
          "the directory {} has a Raft log but no identity file: it is corrupt or was copied incompletely", directory));
    }
    wal::Identity fresh;
    fresh.node_id = options.joins ? 0 : options.node == 0 ? 1 : options.node;
    fresh.incarnation = options.seed;
    if (Status set = data.set_identity(fresh); !set) return set.error();
  } else if (options.node != 0 && data.identity()->node_id != options.node &&
             data.identity()->claimed_node != options.node) {
    return Error{ErrorCode::kInvalid, fmt::format("the directory {0} belongs to node {1}, not to node {2}. If "
                                                  "--restore created it, repeat the restore with --node-id {2}",
                                                  directory, data.identity()->node_id, options.node)};
  }
  if (Result<std::uint64_t> boot = data.raise_boot(options.lease_us); !boot) return boot.error();
  storage->identity_ = *data.identity();
  if (Status found = storage->reserve_.find(); !found) return found.error();
  Result<std::string> snapshots = data.snapshot_directory();
  if (!snapshots) return snapshots.error();
  storage->snapshot_directory_ = *snapshots;
  return storage;
}

Result<std::unique_ptr<Recovered>> Storage::recover(const Progress& progress) {
  auto recovered = std::make_unique<Recovered>();
  recovered->identity = identity_;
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
  for (raft::Entry& entry : contents->entries) restored.entries.push_back(std::move(entry));
  recovered->user_changes = user_changes(restored.entries);
  if (diverged) restored.commit_index = {};
  // After a loss of unsynced writes, distrust the logged commit index: other nodes may have lost those entries too.
  if (mark_->repair() == Repair::kUnsynced) restored.commit_index = restored.snapshot.index;
  places_ = std::move(contents->places);
  if (Status reloaded = reload_uncommitted(restored, *log_, places_); !reloaded) return reloaded.error();
  retention_.note_hard_state(contents->hard_state_record);
  restored.restart_log = !contents->leads_to_snapshot();
  restored.may_vote = mark_->repair() == Repair::kNone;
  recovered->repair = mark_->repair();
  recovered->diverged = diverged;
  recovered->log_bytes = log_->size_on_disk();
  recovered->log_room = retention_.room();
  return recovered;
}

Status Storage::load_snapshot_into(Recovered& recovered, const Progress& progress) {
  raft::Restored& restored = recovered.restored;
  Result<snapshot::Selection> selection = snapshot::open_newest(files_, snapshot_directory_);
  if (!selection) return selection.error();
  for (const std::string& problem : selection->problems) {
    recovered.warnings.push_back("Ignoring a corrupt snapshot: " + problem);
  }
  if (selection->reader != nullptr) {
    Result<LoadedSnapshot> loaded = load_snapshot(*selection->reader, progress);
    if (!loaded) return loaded.error();
    restored.snapshot = loaded->metadata;
    recovered.store = std::move(loaded->store);
    recovered.fragments = std::move(loaded->fragments);
  } else {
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
  Result<std::unique_ptr<wal::Log>> log =
      wal::Log::open(files_, *directory,
                     {.segment_size = options_.segment_size,
                      .salt_seed = options_.seed + identity_.boot,
                      .recycled_segments_max = ~std::size_t{0}},  // LogRetention limits them by size
                     [&contents](const wal::RecordView& record) { contents.add(record); });
  if (!log) return log.error();
  log_ = std::move(*log);
  retention_.attach(*log_, options_.segment_size);
  retention_.notify_archive();
  contents.finish(log_->recovery());
  if (log_is_lost_) contents.lost_end(*directory + ": all segments of the Raft log are missing");
  if (Status read = read_extent(contents); !read) return read.error();
  if (contents.malformed())
    return damaged(fmt::format("the Raft log in {} has records that this version cannot read", *directory));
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
    return damaged(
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

// Recovers the term and vote, and returns false if they are lost. A vote is written to the vote file and then to the
// log, and is sent only when both copies are durable. Either copy alone therefore covers every vote that was sent.
Result<bool> Storage::recover_vote(const LogContents& contents, std::vector<std::string>& warnings) {
  hard_state_ = contents.hard_state;
  Result<wal::TwoSlotFile> vote = directory_.open_vote();
  const bool file_lost = !vote && vote.error().code == ErrorCode::kCorrupt;
  if (!vote && !file_lost) return vote.error();
  if (!file_lost) {
    vote_.emplace(std::move(*vote));
    if (vote_->absent()) return contents.hard_state_known();
    Result<raft::HardState> voted = raft::decode_hard_state(vote_->value());
    if (!voted) return damaged(fmt::format("{}/vote: cannot decode the term and vote", directory_.group_path()));
    // The vote file is written before the log record, so the two may differ. The copy with the later term wins.
    if (contents.hard_state.term <= voted->term) hard_state_ = *voted;
    return true;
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
    return damaged(what + ". This node has no peers to repair it: restore it from a backup");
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

// Creates the first log segment if there is none, as when the disk was full at the first start. A directory with a vote
// or a cluster id but no segment would look as if it had lost its log (see mark_lost_log).
Status Storage::begin_log() {
  if (log_->newest_segment() != 0) return Done{};
  const Result<bool> has_log = directory_.has_log();
  if (!has_log) return has_log.error();
  return *has_log ? Status(Done{}) : log_->begin();
}

Status Storage::write_metadata(const DiskRequest& request) {
  if (request.bootstrap || request.raft.hard_state) {
    if (Status begun = begin_log(); !begun) return begun;
  }
  if (request.bootstrap) {
    wal::Identity identity = identity_;
    identity.cluster_id = *request.bootstrap;
    identity.founded_alone = request.bootstraps_alone;
    if (request.assigned_node != 0) {
      identity.claimed_node = identity.node_id;
      identity.node_id = request.assigned_node;
    }
    if (Status set = directory_.set_identity(identity); !set) return set;
    identity_ = identity;
  }
  if (request.repaired && (mark_->repair() == Repair::kEntries || mark_->repair() == Repair::kUnsynced)) {
    if (Status set = mark_->set(Repair::kNone); !set) return set;
  }
  if (request.raft.forgot && mark_->repair() == Repair::kNone) {
    if (Status set = mark_->set(Repair::kEntries); !set) return set;
  }
  if (request.mark_diverged) {
    if (Status set = mark_->set(Repair::kState); !set) return set;
  }
  // A vote is durable in its own file before the record that repeats it, see recover_vote.
  if (request.raft.hard_state && *request.raft.hard_state != hard_state_) return write_vote(*request.raft.hard_state);
  return Done{};
}

Result<std::vector<DiskDone>> Storage::execute(std::vector<DiskRequest> requests) {
  std::vector<DiskRequest> all = std::exchange(stalled_, {});
  all.insert(all.end(), std::make_move_iterator(requests.begin()), std::make_move_iterator(requests.end()));
  // Requests for a group that this node is leaving are dropped without a result.
  if (!all.empty() && all.back().change_group) all.erase(all.begin(), all.end() - 1);
  Status written = write(all);
  if (!written && written.error().code == ErrorCode::kNoSpace) {
    const std::uint64_t before = log_->size_on_disk();
    Status compacted = retention_.compact(true);
    if (!compacted && compacted.error().code != ErrorCode::kNoSpace) return compacted.error();
    if (log_->size_on_disk() < before) written = write(all);
  }
  if (!written) {
    if (written.error().code != ErrorCode::kNoSpace) return written.error();
    return stall(std::move(all));
  }
  if (Status durable = make_durable(all); !durable) return durable.error();
  if (Status kept = retention_.keep_within_bounds(); !kept) return kept.error();
  std::vector<DiskDone> done;
  for (const DiskRequest& request : all) {
    DiskDone& one = done.emplace_back(report());
    one.ticket = request.raft.ticket;
    one.bootstrapped = request.bootstrap || request.change_group;
    one.repaired = request.repaired && mark_->repair() == Repair::kNone;
    one.diverged = request.mark_diverged;
    if (Status finished = finish(request, one); !finished) return finished.error();
  }
  return done;
}

// Syncs the log, unless appendfsync lets all requests be reported first. In that case the unsynced mark is set instead,
// or the log is synced anyway if the disk is too full for the mark. The mark is cleared once no write has been reported
// early between two syncs.
Status Storage::make_durable(const std::vector<DiskRequest>& requests) {
  if (std::ranges::all_of(requests, [](const auto& one) { return one.lazy && holds_commands_only(one); })) {
    reported_early_ = true;
    Status marked = unsynced_->set();
    if (marked || marked.error().code != ErrorCode::kNoSpace) return marked;
  }
  if (Status synced = log_->sync(); !synced) return synced;
  retention_.notify_archive();
  if (Status noted = note_extent(); !noted) return noted;
  if (std::exchange(reported_early_, false)) return Done{};
  Status cleared = unsynced_->clear();
  return cleared || cleared.error().code == ErrorCode::kNoSpace ? Status(Done{}) : cleared;
}

Status Storage::end() {
  if (log_ == nullptr || !unsynced_) return Done{};
  if (Status synced = log_->sync(); !synced) return synced;
  retention_.notify_archive();
  return unsynced_->clear();
}

Status Storage::write(const std::vector<DiskRequest>& requests) {
  if (!requests.empty() && requests.back().change_group) return change_group(*requests.back().change_group);
  for (const DiskRequest& request : requests) {
    if (Status written = write_metadata(request); !written) return written;
  }
  return append(requests);
}

DiskDone Storage::report() {
  DiskDone done;
  done.low_space = reported_low_space_ = reserve_.spent();
  done.log_bytes = log_->size_on_disk();
  done.log_room = retention_.room();
  return done;
}

// Does the parts of a request that need no free space and so also work on a full disk: reading and compacting the log.
Status Storage::finish(const DiskRequest& request, DiskDone& done) {
  if (request.load) load(*request.load, done);
  if (request.bounds) retention_.set_bounds(*request.bounds);
  for (const auto& index : {request.snapshot_taken, installed_by(request)}) {
    if (!index) continue;
    if (Status noted = retention_.note_snapshot(files_, snapshot_directory_, *index); !noted) return noted;
  }
  if (request.release_below) {
    retention_.note_needed_from(*request.release_below);
    Status released = retention_.compact(request.make_room);
    // If compaction fails for lack of space, it is retried after the next snapshot.
    if (!released && released.error().code != ErrorCode::kNoSpace) return released;
    done.released_below = request.release_below;
    done.log_bytes = log_->size_on_disk();
  }
  done.log_room = retention_.room();
  return Done{};
}

std::vector<DiskDone> Storage::stall(std::vector<DiskRequest> requests) {
  reserve_.give_up();
  std::vector<DiskDone> done;
  done.push_back(report());
  done.back().no_space = true;
  for (DiskRequest& request : requests) {
    if (request.load || request.release_below || request.snapshot_taken) {
      done.push_back(report());
      done.back().no_space = true;
      // The error can be ignored here, because a permanent error recurs in the next sync.
      static_cast<void>(finish(request, done.back()));
      request.load.reset();
      request.snapshot_taken.reset();
      request.release_below.reset();
    }
    const bool waits = request.raft.wanted() || request.bootstrap || request.repaired || request.mark_diverged;
    if (waits || request.change_group) stalled_.push_back(std::move(request));
  }
  return done;
}

std::optional<DiskDone> Storage::space_change() {
  if (reserve_.spent() == reported_low_space_) return std::nullopt;
  DiskDone news = report();
  news.unsolicited = true;
  return news;
}

Status Storage::write_vote(const raft::HardState& hard_state) {
  if (Status written = vote_->write(raft::encode_hard_state(hard_state)); !written) return written;
  hard_state_ = hard_state;
  return Done{};
}

Status Storage::append(const std::vector<DiskRequest>& requests) {
  records_.clear();
  headers_.clear();
  std::size_t entries = 0;
  for (const DiskRequest& request : requests) entries += request.raft.entries.size();
  headers_.resize(entries * raft::kEntryHeaderSize);  // allocated up front, because `records_` holds views into it
  std::deque<std::string> hard_states;
  char* header = headers_.data();
  for (const DiskRequest& request : requests) {
    if (request.raft.restart_after) {
      std::string behind = raft::encode_snapshot_metadata(*request.raft.restart_after);
      behind.push_back(request.raft.keep_entries_after_snapshot ? 1 : 0);
      const std::uint32_t crc = crc32c(behind);
      records_.push_back({kRestartRecord, {}, SharedBytes::copy_of(behind), crc});
    }
    if (request.raft.hard_state) {
      hard_states.push_back(raft::encode_hard_state(*request.raft.hard_state));
      records_.push_back({kHardStateRecord, hard_states.back(), {}, 0});
    }
    for (const raft::Entry& entry : request.raft.entries) {
      raft::encode_entry_header({entry.index, entry.term, entry.type, entry.payload_crc, request.raft.commit_index},
                                header);
      records_.push_back({kEntryRecord, {header, raft::kEntryHeaderSize}, entry.payload, entry.payload_crc});
      header += raft::kEntryHeaderSize;
    }
  }
  wal::Sequence sequence = log_->next_sequence();
  Status written = append_records();
  records_.clear();
  if (!written) return written;
  for (const DiskRequest& request : requests) {
    if (request.raft.restart_after) {
      places_.restart_after(request.raft.restart_after->index, request.raft.keep_entries_after_snapshot);
      ++sequence.value;
    }
    if (request.raft.hard_state) {
      hard_state_ = *request.raft.hard_state;
      retention_.note_hard_state(sequence);
      ++sequence.value;
    }
    for (const raft::Entry& entry : request.raft.entries) {
      places_.remember(entry.index, sequence);
      ++sequence.value;
    }
  }
  return Done{};
}

// Appends `records_` in groups small enough to waste little of a segment and never to need a larger segment. If one
// group fails, the retry writes all records again, and the new copies supersede the groups that had succeeded.
Status Storage::append_records() {
  std::size_t begin = 0;
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < records_.size(); ++i) {
    bytes += records_[i].payload.size();
    const bool last = i + 1 == records_.size();
    if (!last && bytes + records_[i + 1].payload.size() <= kAppendMax) continue;
    Result<wal::Sequence> appended = log_->append(std::span(records_).subspan(begin, i + 1 - begin));
    if (!appended) return appended.error();
    begin = i + 1;
    bytes = 0;
  }
  return Done{};
}

// Reads entries from the log for a follower. Data that fails its checksum is never returned (row 8): an unreadable
// entry counts as missing, and the follower gets a snapshot instead.
void Storage::load(const raft::LogRead& read, DiskDone& done) {
  done.load = read;
  std::size_t bytes = 0;
  for (raft::LogIndex index = read.first; index <= read.last; ++index) {
    Result<raft::Entry> entry = read_entry(*log_, places_, index);
    if (!entry) {
      if (entry.error().code != ErrorCode::kNotFound) done.unreadable = entry.error().message;
      break;
    }
    if (!done.loaded.empty() && bytes + entry->payload.size() > read.bytes_max) break;
    bytes += entry->payload.size();
    done.loaded.push_back(std::move(*entry));
  }
}

Result<bool> Storage::idle() {
  if (!reserve_.restore()) return false;
  // Do not preallocate on a nearly full disk: a snapshot needs the remaining space so that the log can be compacted.
  if (reserve_.spent()) return true;
  Result<bool> prepared = log_->prepare_next();
  if (!prepared) {
    if (prepared.error().code != ErrorCode::kNoSpace) return prepared.error();
    return true;
  }
  if (!*prepared) return false;
  if (Status marked = log_->write_idle_marker(); !marked) {
    if (marked.error().code != ErrorCode::kNoSpace) return marked.error();
    return true;
  }
  if (Status synced = log_->sync(); !synced) return synced.error();
  return true;
}

}  // namespace redraft::replica
