#include "server/replica/disk/log_retention.h"

#include <span>
#include <vector>

#include "raft/stored.h"
#include "snapshot/snapshot_directory.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kSegmentsToCome = 2;  // the log must leave space for this many new segments

}  // namespace

// The log after the newest snapshot must be kept. The log after the previous one should be kept too, in case the newest
// turns out to be corrupt (row 9).
Status LogRetention::note_snapshot(FileSystem& files, const std::string& directory, raft::LogIndex index) {
  if (index <= snapshot_) return Done{};
  Result<std::vector<snapshot::SnapshotFile>> snapshots = snapshot::list_snapshots(files, directory);
  if (!snapshots) return snapshots.error();
  snapshot_ = index;
  room_ = log_room(files, directory, log_->size_on_disk());
  older_snapshot_ = {};
  for (const snapshot::SnapshotFile& file : *snapshots) {
    if (file.index < index.value) older_snapshot_ = std::max(older_snapshot_, raft::LogIndex{file.index});
  }
  return Done{};
}

wal::Sequence LogRetention::first_needed() const {
  return places_.first_from(snapshot_ + 1).value_or(log_->next_sequence());
}

std::uint64_t LogRetention::needed_bytes() const {
  return log_->size_from(first_needed()) + kSegmentsToCome * segment_size_;
}

// Returns the first log record worth keeping. Records from before the newest snapshot are useful to followers that were
// down briefly or are catching up, and for recovering from the previous snapshot.
wal::Sequence LogRetention::first_to_keep() const {
  const auto place = [this](raft::LogIndex index) { return places_.first_from(index).value_or(log_->next_sequence()); };
  const wal::Sequence after_snapshot = first_needed();
  const raft::LogIndex tail{snapshot_.value - std::min(snapshot_.value, bounds_.tail_entries)};
  wal::Sequence keep = std::max(place(tail + 1), log_->first_within(bounds_.tail_bytes, after_snapshot));
  if (needed_from_.value != 0 && needed_from_ <= tail) keep = std::min(keep, place(needed_from_));
  if (older_snapshot_.value != 0) keep = std::min(keep, place(older_snapshot_ + 1));
  return std::min(keep, after_snapshot);
}

Status LogRetention::compact(bool free_space) {
  const bool scarce = free_space || reserve_.spent();
  const std::uint64_t usable = bounds().bytes - std::min(bounds().bytes, kSegmentsToCome * segment_size_);
  Status done = scarce ? Status(Done{}) : delete_before(first_to_keep(), 0);
  if (done) done = delete_before(first_needed(), scarce ? 0 : usable);
  const Status dropped = log_->drop_spares(scarce ? 0 : bounds().bytes);
  return done ? dropped : done;
}

// Segments that are not archived yet are kept, until the log exceeds its bound by archive-backlog or the disk is full.
wal::Sequence LogRetention::first_to_archive(bool free_space) const {
  const bool waits =
      archive_ != nullptr && !free_space && log_->size_in_use() <= bounds().bytes + archive_->backlog_max();
  return waits ? log_->first_from(archive_->first_needed()) : log_->next_sequence();
}

void LogRetention::notify_archive() {
  if (archive_ != nullptr) archive_->durable(identity_, *log_);
}

Status LogRetention::delete_before(wal::Sequence keep, std::uint64_t size_wanted) {
  keep = std::min(keep, first_to_archive(reserve_.spent()));
  if (log_->size_in_use() <= size_wanted || !log_->can_release_before(keep)) return Done{};
  // The log also holds the term and vote. Write them again before the segment with their newest record is deleted.
  if (hard_state_record_ < keep) {
    const std::string header = raft::encode_hard_state(hard_state_);
    const wal::Record record{kHardStateRecord, header, {}, 0};
    Result<wal::Sequence> written = log_->append(std::span(&record, 1));
    if (!written) return written.error();
    hard_state_record_ = *written;
    if (Status synced = log_->sync(); !synced) return synced;
  }
  Status released = log_->release_before(keep, size_wanted);
  places_.forget_before(log_->first_sequence());
  notify_archive();
  return released;
}

// Compacts the log when a new segment brings it near its size limit. Between two snapshots, this deletes the older
// segments that are useful but not required.
Status LogRetention::keep_within_bounds() {
  if (log_->newest_segment() == bounded_segment_) return Done{};
  bounded_segment_ = log_->newest_segment();
  if (log_->size_in_use() + kSegmentsToCome * segment_size_ <= bounds().bytes) return Done{};
  Status compacted = compact(false);
  if (!compacted && compacted.error().code == ErrorCode::kNoSpace) return Done{};
  return compacted;
}

}  // namespace redraft::replica
