#include "server/replica/disk/storage.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/crc32c.h"
#include "raft/stored.h"
#include "server/replica/disk/incoming_directory.h"
#include "server/replica/disk/long_log.h"

namespace redraft::replica {
namespace {

std::optional<raft::LogIndex> installed_by(const DiskRequest& request) {
  if (!request.raft.restart_after) return std::nullopt;
  return request.raft.restart_after->index;
}

constexpr std::size_t kAppendMax = std::size_t{1} << 20;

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
      options_(std::move(options)),
      stamp_(files, directory_.path()),
      reserve_(files, directory_.path(), options_.reserve_bytes),
      retention_(identity_, hard_state_, places_, reserve_, options_.archive) {}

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
      return Error{ErrorCode::kCorrupt, fmt::format("the directory {} has a Raft log but no identity file: it is "
                                                    "corrupt or was copied incompletely",
                                                    directory)};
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
  if (Status begun = storage->begin_boot(); !begun) return begun.error();
  if (Status found = storage->reserve_.find(); !found) return found.error();
  Result<std::string> snapshots = data.snapshot_directory();
  if (!snapshots) return snapshots.error();
  storage->snapshot_directory_ = *snapshots;
  return storage;
}

// Finds out whether the directory is a copy, and raises the boot number. The original of a copy may have used the next
// boot numbers: peers would refuse them, and the node would take that boot's log entries for those of its own clients.
// A copy therefore continues at the Unix time in seconds.
Status Storage::begin_boot() {
  identity_ = *directory_.identity();
  if (Status examined = stamp_.examine(identity_); !examined) return examined;
  if (stamp_.is_copy()) {
    identity_.boot = std::max(identity_.boot, stamp_.examined_at_s());
    if (Status set = directory_.set_identity(identity_); !set) return set;
  }
  if (Result<std::uint64_t> boot = directory_.raise_boot(options_.lease_us); !boot) return boot.error();
  identity_ = *directory_.identity();
  return stamp_.is_copy() ? Status(Done{}) : stamp_.renew(identity_);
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
  if (request.repaired && stamp_.is_copy()) {
    if (Status renewed = stamp_.renew(identity_); !renewed) return renewed;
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
  if (Status cleared = unsynced_->clear(); !cleared || stamp_.is_copy()) return cleared;
  return stamp_.renew(identity_);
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
  done.log_needed = retention_.needed_bytes();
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
    done.log_bytes = log_->size_on_disk();
    done.log_needed = retention_.needed_bytes();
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
