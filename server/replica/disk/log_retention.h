#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "base/file_system.h"
#include "base/result.h"
#include "raft/types.h"
#include "server/replica/disk/archive/archive_feed.h"
#include "server/replica/disk/disk_reserve.h"
#include "server/replica/disk/log_bounds.h"
#include "server/replica/disk/log_contents.h"
#include "wal/data_directory.h"
#include "wal/log.h"

namespace redraft::replica {

// Compacts the Raft log on disk. It decides which segments must be kept, which are worth keeping, and which are deleted
// when space is short.
class LogRetention {
 public:
  // The references are to members of the Storage that owns this object. `archive` may be null.
  LogRetention(const wal::Identity& identity, const raft::HardState& hard_state, EntryPlaces& places,
               const DiskReserve& reserve, ArchiveFeed* archive)
      : identity_(identity), hard_state_(hard_state), places_(places), reserve_(reserve), archive_(archive) {}

  void set_bounds(const LogBounds& bounds) { bounds_ = bounds; }
  [[nodiscard]] LogBounds bounds() const { return bounds_.grown_within(room_); }
  // Returns the size to which the disk let the log grow when the newest snapshot was noted.
  [[nodiscard]] std::uint64_t room() const { return room_; }
  // Returns the size of the segments that only a newer snapshot can free, and of those that the next writes will add.
  [[nodiscard]] std::uint64_t needed_bytes() const;
  // Supplies the opened log. Call it before any function that notes or compacts anything.
  void attach(wal::Log& log, std::uint64_t segment_size) {
    log_ = &log;
    segment_size_ = segment_size;
  }

  // Forgets all positions, because the log and the snapshots were deleted. `attach` follows.
  void forget_log() {
    log_ = nullptr;
    snapshot_ = older_snapshot_ = needed_from_ = {};
    hard_state_record_ = wal::Sequence{0};
    bounded_segment_ = room_ = 0;
  }
  // Records that the snapshot at `index` is durable in `directory`.
  [[nodiscard]] Status note_snapshot(FileSystem& files, const std::string& directory, raft::LogIndex index);
  // Raft needs no entries before `index`.
  void note_needed_from(raft::LogIndex index) { needed_from_ = std::max(needed_from_, index); }
  // Records that the newest log record with the term and vote has the number `sequence`.
  void note_hard_state(wal::Sequence sequence) { hard_state_record_ = sequence; }
  // Tells the archive which part of the log is durable. Call it after each sync.
  void notify_archive();

  // Deletes the segments that the bounds do not allow. With `free_space`, it deletes all that are not strictly needed.
  [[nodiscard]] Status compact(bool free_space);
  [[nodiscard]] Status keep_within_bounds();

 private:
  [[nodiscard]] wal::Sequence first_needed() const;
  [[nodiscard]] wal::Sequence first_to_keep() const;
  [[nodiscard]] wal::Sequence first_to_archive(bool free_space) const;
  [[nodiscard]] Status delete_before(wal::Sequence keep, std::uint64_t size_wanted);

  const wal::Identity& identity_;
  const raft::HardState& hard_state_;
  EntryPlaces& places_;
  const DiskReserve& reserve_;
  ArchiveFeed* const archive_;
  wal::Log* log_ = nullptr;
  std::uint64_t segment_size_ = 0;
  LogBounds bounds_;  // as configured
  std::uint64_t room_ = 0;
  raft::LogIndex snapshot_;        // the index of the newest durable snapshot
  raft::LogIndex older_snapshot_;  // the index of the second newest snapshot; 0 if there is none
  raft::LogIndex needed_from_;
  wal::Sequence hard_state_record_{0};
  std::uint64_t bounded_segment_ = 0;  // the newest segment when the bounds were last checked
};

}  // namespace redraft::replica
