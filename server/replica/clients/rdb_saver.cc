#include "server/replica/clients/rdb_saver.h"

#include <fmt/core.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"
#include "server/replica/group/group.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kDumpPieceSize = std::uint64_t{4} << 20;
constexpr std::uint64_t kRetry_s = 5;  // the same as Redis's CONFIG_BGSAVE_RETRY_DELAY

Error save_cancelled_error() {
  return {ErrorCode::kInvalid, "the save was cancelled by BGSAVE CANCEL"};
}

}  // namespace

void RdbSaver::save_in_background() {
  ensure(stage_ == Stage::kNone, "BGSAVE is refused while a save is in progress");
  if (has_clients()) {  // `turn` has yet to answer the last save, or to begin the next
    statistics_.save_scheduled = true;
    return;
  }
  begin_save(Purpose::kRequested);
}

void RdbSaver::save(Saved saved) {
  next_clients_.push_back(std::move(saved));
  next_purpose_ = Purpose::kRequested;
}

bool RdbSaver::polls() const {
  return stage_ == Stage::kCatchingUp || stage_ == Stage::kWaiting || (stage_ == Stage::kNone && has_clients());
}

void RdbSaver::turn() {
  if (group_.raft() == nullptr) return;
  if (!std::exchange(has_started_, true) && group_.snapshots().index().value != 0) state_replaced();
  if (stage_ == Stage::kNone) {
    for (const Saved& saved : std::exchange(clients_, {})) saved(outcome_);
    if (std::exchange(statistics_.save_scheduled, false)) next_purpose_ = Purpose::kRequested;
    if (next_purpose_ == Purpose::kRequested || !next_clients_.empty()) {
      clients_ = std::exchange(next_clients_, {});
      begin_save(std::exchange(next_purpose_, Purpose::kSnapshotOnly));
    } else if (!group_.snapshots().taking() && due()) {
      tried_s_ = now_.wall_ms / 1000;
      begin_save(Purpose::kSavePoint);
    }
  }
  if (stage_ != Stage::kNone) advance_save();
}

void RdbSaver::begin_save(Purpose purpose) {
  purpose_ = purpose;
  stage_ = purpose == Purpose::kRequested ? Stage::kCatchingUp : Stage::kWaiting;
  barrier_ = SnapshotBarrier(now_.monotonic_us);
  statistics_.save_in_progress = true;
  statistics_.save_has_clients = !clients_.empty();
}

void RdbSaver::advance_save() {
  if (statistics_.save_cancelled && stage_ < Stage::kSnapshot) return end_save(save_cancelled_error());
  if (statistics_.save_cancelled && stage_ == Stage::kSnapshot)
    return group_.snapshots().cancel(save_cancelled_error());
  if (stage_ == Stage::kCatchingUp) {
    const SnapshotBarrier::Outcome outcome = barrier_.advance(group_, settings_, now_.monotonic_us);
    if (outcome == SnapshotBarrier::Outcome::kCaughtUp) stage_ = Stage::kWaiting;
    if (outcome == SnapshotBarrier::Outcome::kFailed) {
      const Error error{ErrorCode::kInvalid,
                        "Cannot save: this node cannot confirm with a leader that it has all acknowledged writes"};
      host_.log(LogLevel::kWarning, error.message);
      return end_save(error);
    }
  }
  if (stage_ != Stage::kWaiting || group_.snapshots().taking()) return;
  stage_ = Stage::kSnapshot;
  snapshot_changes_ = statistics_.changes_since_save;
  if (!group_.snapshots().begin(now_)) stage_ = Stage::kWaiting;  // for memory, or for the keys of another snapshot
}

void RdbSaver::end_save(const std::optional<Error>& error) {
  if (purpose_ != Purpose::kSnapshotOnly) note_outcome(error);
  stage_ = Stage::kNone;
  outcome_ = error;
  statistics_.save_in_progress = statistics_.save_has_clients = statistics_.save_cancelled = false;
}

// Updates LASTSAVE and the fields of INFO.
void RdbSaver::note_outcome(const std::optional<Error>& error) {
  if (error && statistics_.save_cancelled) return;  // a save that was cancelled has not failed
  statistics_.last_save_ok = !error;
  statistics_.consecutive_save_failures = error ? statistics_.consecutive_save_failures + 1 : 0;
  if (error) return;
  ensure(snapshot_changes_ <= statistics_.changes_since_save, "only a save lowers the count of unsaved changes");
  statistics_.changes_since_save -= snapshot_changes_;
  // The client that has scheduled the next save would take a change of LASTSAVE for the end of that save.
  if (statistics_.save_scheduled) return;
  ++statistics_.saves;
  statistics_.last_save_s = now_.wall_ms / 1000;
}

bool RdbSaver::due() const {
  const std::uint64_t now_s = now_.wall_ms / 1000;
  if (now_s < tried_s_ + kRetry_s) return false;
  return std::ranges::any_of(settings_.values().save_points, [&](const Values::SavePoint& point) {
    return statistics_.changes_since_save >= point.changes && now_s > statistics_.last_save_s + point.seconds;
  });
}

void RdbSaver::snapshot_over(const std::optional<Error>& error) {
  if (!error || !statistics_.save_cancelled) statistics_.last_snapshot_ok = !error;
  if (stage_ != Stage::kSnapshot) return;
  if (error || purpose_ == Purpose::kSnapshotOnly) return end_save(error);
  stage_ = Stage::kConverting;
  snapshot_index_ = group_.snapshots().index().value;
  path_ = settings_.values().dir + "/" + *settings_.find("dbfilename");
  write_next_piece();
}

// The first piece opens the snapshot before a later snapshot can replace it.
void RdbSaver::write_next_piece() {
  BulkRequest next{.kind = BulkRequest::Kind::kDumpFile};
  next.index = snapshot_index_;
  next.size = kDumpPieceSize;
  next.memory_max = group_.machine_memory().budget();
  next.bytes = SharedBytes::copy_of(path_);
  host_.submit(std::move(next));
}

void RdbSaver::written(const BulkDone& done) {
  ensure(stage_ == Stage::kConverting, "only the save in progress writes the RDB file");
  if (done.error) {
    const Error error{done.error->code, fmt::format("Cannot write the RDB file {}: {}", path_, done.error->message)};
    host_.log(LogLevel::kWarning, error.message);
    return end_save(error);
  }
  if (done.last) return end_save(std::nullopt);
  if (!statistics_.save_cancelled) return write_next_piece();
  // Delete the partial file. The previous RDB file stays.
  BulkRequest end{.kind = BulkRequest::Kind::kDumpNoMore};
  end.bytes = SharedBytes::copy_of(path_);
  host_.submit(std::move(end));
  end_save(save_cancelled_error());
}

}  // namespace redraft::replica
