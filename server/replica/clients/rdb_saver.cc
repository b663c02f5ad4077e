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
  begin_save(writes_rdb());
}

void RdbSaver::save(Saved saved) {
  next_clients_.push_back(std::move(saved));
}

bool RdbSaver::polls() const {
  return stage_ == Stage::kCatchingUp || stage_ == Stage::kWaiting || (stage_ == Stage::kNone && has_clients());
}

void RdbSaver::turn() {
  if (group_.raft() == nullptr) return;
  // No entry is applied between this call and the beginning of an automatic snapshot.
  if (!group_.snapshots().taking()) snapshot_changes_ = all_changes();
  if (stage_ == Stage::kNone) {
    for (const Saved& saved : std::exchange(clients_, {})) saved(outcome_);
    if (std::exchange(statistics_.save_scheduled, false) || !next_clients_.empty()) {
      clients_ = std::exchange(next_clients_, {});
      begin_save(writes_rdb());
    } else if (!converting_ && !group_.snapshots().taking() && due()) {
      tried_s_ = now_.wall_ms / 1000;
      begin_save(false);
    }
  }
  if (stage_ != Stage::kNone) advance_save();
}

void RdbSaver::begin_save(bool catches_up) {
  stage_ = catches_up ? Stage::kCatchingUp : Stage::kWaiting;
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
      note_outcome({}, error);
      return end_save(error);
    }
  }
  if (stage_ != Stage::kWaiting || group_.snapshots().taking()) return;
  stage_ = Stage::kSnapshot;
  if (!group_.snapshots().begin(now_)) stage_ = Stage::kWaiting;  // for memory, or for the keys of another snapshot
}

void RdbSaver::end_save(const std::optional<Error>& error) {
  stage_ = Stage::kNone;
  outcome_ = error;
  statistics_.save_in_progress = statistics_.save_has_clients = statistics_.save_cancelled = false;
}

// Updates LASTSAVE and the fields of INFO. A client that has sent BGSAVE takes a change of LASTSAVE for the end of its
// save, so an earlier snapshot that is completed meanwhile does not count.
void RdbSaver::note_outcome(const Source& source, const std::optional<Error>& error) {
  // A save that was cancelled has not failed.
  if (error && !statistics_.save_cancelled) {
    statistics_.last_save_ok = false;
    ++statistics_.consecutive_save_failures;
  } else if (!error && (source.ends_save || stage_ == Stage::kNone)) {
    statistics_.last_save_ok = true;
    statistics_.consecutive_save_failures = 0;
    ++statistics_.saves;
    statistics_.last_save_s = now_.wall_ms / 1000;
    const std::uint64_t all = all_changes();
    saved_changes_ = std::max(saved_changes_, source.changes);
    statistics_.changes_since_save = all - saved_changes_;
  }
  if (source.ends_save) end_save(error);
}

bool RdbSaver::due() const {
  const std::uint64_t now_s = now_.wall_ms / 1000;
  if (now_s < tried_s_ + kRetry_s) return false;
  return std::ranges::any_of(settings_.values().save_points, [&](const Values::SavePoint& point) {
    return statistics_.changes_since_save >= point.changes && now_s > statistics_.last_save_s + point.seconds;
  });
}

void RdbSaver::snapshot_over(const std::optional<Error>& error) {
  Source source{group_.snapshots().index().value, snapshot_changes_, stage_ == Stage::kSnapshot};
  if (error || !writes_rdb()) return note_outcome(source, error);
  if (source.ends_save) stage_ = Stage::kConverting;
  // A later snapshot has all the writes of the one that it replaces in the queue.
  source.ends_save = source.ends_save || (next_ && next_->ends_save);
  next_ = source;
  if (!converting_) write_next_piece();
}

void RdbSaver::write_next_piece() {
  if (!converting_) converting_ = std::exchange(next_, std::nullopt);
  BulkRequest next{.kind = BulkRequest::Kind::kDumpFile};
  next.index = converting_->index;
  next.size = kDumpPieceSize;
  next.memory_max = group_.machine_memory().budget();
  next.bytes = SharedBytes::copy_of(path());
  host_.submit(std::move(next));
}

std::string RdbSaver::path() const {
  return settings_.values().dir + "/" + *settings_.find("dbfilename");
}

void RdbSaver::written(const BulkDone& done) {
  std::optional<Error> error = done.error;
  if (!error && !done.last) {
    if (!statistics_.save_cancelled || !converting_->ends_save) return write_next_piece();
    // Delete the partial file. The previous RDB file stays.
    BulkRequest end{.kind = BulkRequest::Kind::kDumpNoMore};
    end.bytes = SharedBytes::copy_of(path());
    host_.submit(std::move(end));
    error = save_cancelled_error();
  }
  const Source source = *std::exchange(converting_, std::nullopt);
  if (done.error && next_) {  // the newer snapshot may have replaced the file of this one
    next_->ends_save = next_->ends_save || source.ends_save;
    return write_next_piece();
  }
  if (done.error) {
    host_.log(LogLevel::kWarning,
              fmt::format("Cannot write the RDB file for the 'save' directive: {}", done.error->message));
  }
  note_outcome(source, error);
  if (next_) write_next_piece();
}

}  // namespace redraft::replica
