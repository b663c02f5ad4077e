// Implements restore_archive() and find_restore_point(), which archive.h declares.

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/crc32c.h"
#include "base/format_utc.h"
#include "server/replica/disk/archive/archive.h"
#include "server/replica/disk/archive/legacy_archive.h"
#include "server/replica/state/entry_payload.h"
#include "server/replica/state/skipped_commands.h"
#include "server/store/restorer.h"
#include "snapshot/codec.h"

namespace redraft::replica {
namespace {

// Reads consecutive entries from an archive. After an upgrade or a rollback the log is spread over both formats.
class ConsecutiveReader {
 public:
  ConsecutiveReader(FileSystem& files, const ArchiveContents& contents, raft::LogIndex after, LegacyVisitor visitor)
      : files_(files), contents_(contents), last_(after), visitor_(std::move(visitor)) {}

  // Visits entries until the visitor stops or no file has the next entry. Returns the first error that occurred.
  Status run() {
    for (const ArchivedLog& log : contents_.logs) {
      if (log.first > last_.value + 1) read_legacy(log.first);
      if (!wanted_ || log.first > last_.value + 1) return status_;
      if (log.last <= last_.value) continue;
      note(read_archived_log(files_, log, [this](const raft::Entry& entry) { return visit(entry, true); }));
    }
    read_legacy(0);
    return status_;
  }

 private:
  bool visit(const raft::Entry& entry, bool certain) {
    if (entry.index <= last_) return true;
    last_ = entry.index;
    last_crc_ = entry.payload_crc;
    wanted_ = visitor_(entry, certain);
    return wanted_;
  }

  // Continues reading in the log files of format 1, and stops before index `end` unless `end` is 0. Reads nothing if
  // their copy of the last visited entry differs from the one already visited.
  void read_legacy(std::uint64_t end) {
    if (!wanted_ || contents_.legacy.empty()) return;
    const raft::LogIndex after = last_crc_ ? last_ - 1 : last_;
    note(read_legacy_log(files_, contents_.legacy, after, [&](const raft::Entry& entry, bool certain) {
      if (entry.index == last_) return entry.payload_crc == last_crc_;
      return (end == 0 || (certain && entry.index.value < end)) && visit(entry, certain);
    }));
  }

  void note(Status status) {
    if (status_) status_ = std::move(status);
  }

  FileSystem& files_;
  const ArchiveContents& contents_;
  raft::LogIndex last_;
  std::optional<std::uint32_t> last_crc_;
  const LegacyVisitor visitor_;
  bool wanted_ = true;
  Status status_ = Done{};
};

class ArchiveRestorer {
 public:
  ArchiveRestorer(FileSystem& files, const ArchiveContents& contents, const Result<ArchiveManifest>& manifest,
                  const RestoreTarget& target, NewCluster* cluster)
      : files_(files), contents_(contents), manifest_(manifest), target_(target), cluster_(cluster) {}

  Result<RestoredPoint> run() {
    if (Status begun = begin_with_snapshot(); !begun) return begun.error();
    const auto take = [this](const raft::Entry& entry, bool certain) { return add(entry, certain); };
    const Status read = reached_ ? Status(Done{}) : ConsecutiveReader(files_, contents_, point_.index, take).run();
    if (!added_) return added_.error();
    const bool has_state = point_.index.value != 0 && (!target_.time_ms || point_.clock_ms != 0);
    if (!has_state || !(reached_ || ends_at_target(read))) return explain_failure(read);
    if (Status added = add_later_decisions(); !added) return added.error();
    return point_;
  }

 private:
  [[nodiscard]] bool beyond(raft::LogIndex index, std::uint64_t clock_ms) const {
    return (target_.index && index > *target_.index) || (target_.time_ms && clock_ms > *target_.time_ms);
  }

  // Copies the newest intact snapshot that is not beyond the target. If there is none, the restore must replay the log
  // from entry 1.
  Status begin_with_snapshot() {
    for (auto file = contents_.snapshots.rbegin(); file != contents_.snapshots.rend(); ++file) {
      if (beyond(raft::LogIndex{file->index}, file->clock_ms)) continue;
      const auto reader = snapshot::SnapshotReader::open(files_, file->path);
      const Status added = !reader ? reader.error() : cluster_ != nullptr ? cluster_->add(**reader) : Done{};
      if (!added && added.error().code != ErrorCode::kCorrupt) return added;
      if (!added) {
        point_.warnings.push_back(added.error().message);
        continue;
      }
      point_.index = snapshot_index_ = raft::LogIndex{file->index};
      point_.clock_ms = file->clock_ms;
      reached_ = point_.index == target_.index;
      break;
    }
    for (const ArchiveContents::Unreadable& file : contents_.unreadable) {
      if (file.index <= snapshot_index_.value || beyond(raft::LogIndex{file.index}, 0)) continue;
      if (file.error.code == ErrorCode::kUnsupported) return file.error;
      point_.warnings.push_back(file.error.message);
    }
    return Done{};
  }

  bool add(const raft::Entry& entry, bool certain) {
    const std::uint64_t clock_ms = clock_of(entry, point_.clock_ms);
    reached_ = beyond(entry.index, clock_ms);
    if (reached_) return false;
    if (cluster_ != nullptr) added_ = cluster_->add(entry);
    point_.index = entry.index;
    point_.clock_ms = clock_ms;
    point_.certain = certain;
    reached_ = entry.index == target_.index;
    return added_ && !reached_;
  }

  // Called when the readable log has no entry beyond the target. Returns true if the log's end is the requested point.
  [[nodiscard]] bool ends_at_target(const Status& read) const {
    if (target_.index) return false;
    if (target_.time_ms) return *target_.time_ms <= std::max(point_.clock_ms, idle_until_ms());
    if (!manifest_ || point_.index.value < newest_index()) return false;
    return !manifest_->legacy || (read && contents_.missing(*manifest_).empty());
  }

  [[nodiscard]] std::uint64_t idle_until_ms() const {
    if (!manifest_) return 0;
    const auto idle = manifest_->idle_until_ms.find(point_.index.value);
    return idle == manifest_->idle_until_ms.end() ? 0 : idle->second;
  }

  // Returns the highest log index that any archived file or the manifest mentions.
  [[nodiscard]] std::uint64_t newest_index() const {
    std::uint64_t newest = contents_.last_index();
    for (const auto& [first, last] : manifest_->runs) newest = std::max(newest, last);
    for (const ArchiveContents::Unreadable& file : contents_.unreadable) newest = std::max(newest, file.index);
    for (const std::string& name : manifest_->files) {
      if (const auto parsed = snapshot::parse_name(name)) newest = std::max(newest, parsed->index);
    }
    return newest;
  }

  [[nodiscard]] Error explain_failure(const Status& read) const {
    std::vector<std::string> damage = point_.warnings;
    if (!read) damage.push_back(read.error().message);
    if (!reached_ && !manifest_) damage.push_back(manifest_.error().message);
    if (!reached_ && manifest_) {
      for (std::string& line : contents_.missing(*manifest_)) damage.push_back(std::move(line));
    }
    const bool has_target = target_.index || target_.time_ms;
    std::string message;
    for (const std::string& line : damage) message += line + "\n";
    message +=
        fmt::format("{} cannot be restored to {}", contents_.folder, has_target ? "that point" : "its newest entry");
    if (point_.clock_ms != 0) {
      message += fmt::format(": the log before it ends at index {}, {}", point_.index.value,
                             format_utc(std::max(point_.clock_ms, idle_until_ms())));
    }
    if (!damage.empty() || !contents_.legacy.empty()) {
      message += "\nredraft-admin verify lists the ranges that can be restored";
    } else {
      for (const RestorableRange& range : contents_.ranges(idle_times_of(manifest_))) {
        message += "\nRestorable " + describe(range);
      }
    }
    if (target_.time_ms && !reached_) message += "\nLeave out --to-time to restore the newest archived state";
    return {damage.empty() && has_target ? ErrorCode::kInvalid : ErrorCode::kCorrupt, message};
  }

  // Appends later skip decisions to the restored log: after the restore target, the cluster may have decided to skip a
  // crashing command that lies before the target. The search stops silently at a corrupt file, because corruption after
  // the target must not fail the restore.
  Status add_later_decisions() {
    if (cluster_ == nullptr || !reached_ || point_.index == snapshot_index_) return Done{};
    const raft::LogIndex horizon = search_horizon();
    std::vector<raft::Entry> found;
    const auto look = [&](const raft::Entry& entry, bool /*certain*/) {
      const std::optional<SkipDecision> decision = SkipDecision::in_entry(entry);
      const raft::LogIndex index{decision ? decision->place.index : 0};
      if (index > snapshot_index_ && index <= point_.index) found.push_back(entry);
      return entry.index < horizon;
    };
    static_cast<void>(ConsecutiveReader(files_, contents_, point_.index, look).run());
    for (raft::Entry& entry : found) {
      PayloadHeader header = read_payload(entry.payload.view())->header;
      header.clock_ms = point_.clock_ms;  // a later clock would expire keys
      entry.index = cluster_->last_index() + 1;
      entry.payload = SkipDecision::in_entry(entry)->to_payload(header);
      entry.payload_crc = crc32c(entry.payload.view());
      if (Status added = cluster_->add(entry); !added) return added;
    }
    return Done{};
  }

  // Returns the index at which the search for skip decisions can stop, which is that of the second snapshot after the
  // target. A node cannot snapshot past a command that crashes it until it knows the skip decision, and it reaches the
  // decision's entry soon afterwards.
  [[nodiscard]] raft::LogIndex search_horizon() const {
    const auto& snapshots = contents_.snapshots;
    const auto later = std::ranges::upper_bound(snapshots, point_.index.value, {}, &ArchivedSnapshot::index);
    return raft::LogIndex{snapshots.end() - later >= 2 ? later[1].index : ~std::uint64_t{0}};
  }

  FileSystem& files_;
  const ArchiveContents& contents_;
  const Result<ArchiveManifest>& manifest_;
  const RestoreTarget& target_;
  NewCluster* cluster_;  // null if nothing is to be written
  RestoredPoint point_;
  raft::LogIndex snapshot_index_;  // the index of the snapshot that the restore begins with
  Status added_ = Done{};          // the result of the last write to the new directory
  bool reached_ = false;           // the target entry was restored, or the next entry is beyond the target
};

Result<RestoredPoint> run_archive_restorer(FileSystem& files, const std::string& folder, const RestoreTarget& target,
                                           NewCluster* cluster) {
  // Read the manifest before listing the folder, because a running node adds files first and updates the manifest last.
  const Result<ArchiveManifest> manifest = ArchiveManifest::read(files, folder);
  const Result<ArchiveContents> contents = ArchiveContents::list(files, folder);
  if (!contents) return contents.error();
  return ArchiveRestorer(files, *contents, manifest, target, cluster).run();
}

}  // namespace

Result<RestoredPoint> restore_archive(FileSystem& files, const std::string& folder, const RestoreTarget& target,
                                      NewCluster& cluster) {
  return run_archive_restorer(files, folder, target, &cluster);
}

Result<RestoredPoint> find_restore_point(FileSystem& files, const std::string& folder, const RestoreTarget& target) {
  return run_archive_restorer(files, folder, target, nullptr);
}

}  // namespace redraft::replica
