#include "server/tools/restore/backup_source.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/format_utc.h"
#include "base/hex.h"
#include "raft/stored.h"
#include "server/tools/backup/backup_manifest.h"
#include "server/tools/restore/backup_stream.h"
#include "server/tools/restore/lineage.h"
#include "server/tools/restore/new_group.h"
#include "server/tools/restore/snapshot_head.h"
#include "snapshot/snapshot_reader.h"

namespace redraft::tools {
namespace {

constexpr std::string_view kLostAfterBackup = "All writes after the backup are lost";

raft::Configuration members_in(const snapshot::SnapshotReader& reader) {
  const Result<raft::Configuration> members = raft::decode_configuration(reader.metadata().membership);
  return members ? *members : raft::Configuration();
}

GroupSource source_in(snapshot::SnapshotReader& reader) {
  const auto fill = [&reader](replica::NewCluster& group) -> Result<replica::RestoredPoint> {
    reader.rewind();
    if (Status added = group.add(reader); !added) return added.error();
    const snapshot::Metadata& metadata = reader.metadata();
    return replica::RestoredPoint{.index = raft::LogIndex{metadata.index}, .clock_ms = metadata.clock_ms};
  };
  return {members_in(reader).cluster_id(), reader.metadata().clock_ms, fill};
}

Result<LoneShard> describe_snapshot(snapshot::SnapshotReader& reader) {
  const Result<std::unique_ptr<store::Store>> head = read_snapshot_head(reader);
  if (!head) return head.error();
  const snapshot::Metadata& metadata = reader.metadata();
  return LoneShard{{.index = raft::LogIndex{metadata.index}, .clock_ms = metadata.clock_ms}, (*head)->shards()};
}

// The backup of a cluster without shards, or of one shard alone.
class BackupOfGroup final : public RestoreSource {
 public:
  BackupOfGroup(FileSystem& files, std::unique_ptr<BackupFile> file, bool streamed)
      : files_(files), file_(std::move(file)), streamed_(streamed) {}

  Status load() {
    auto reader = snapshot::SnapshotReader::open(*file_, file_->name());
    if (!reader) return explain(reader.error());
    reader_ = std::move(*reader);
    const Result<std::unique_ptr<store::Store>> head = read_snapshot_head(*reader_);
    if (!head) return explain(head.error());
    shard_ = (*head)->shards().self;
    several_ = (*head)->shards().several;
    return Done{};
  }

  Result<RestorePlan> plan(std::uint32_t /*only*/) override {
    if (several_) return lone_shard_error(file_->name(), shard_);
    const snapshot::Metadata& metadata = reader_->metadata();
    RestorePlan found{0, {{0, metadata.index, metadata.clock_ms}}};
    found.shards.front().slots.add({0, store::kSlotCount - 1});
    found.lines = {
        fmt::format("Backup {}: Raft index {}, {}", file_->name(), metadata.index, format_utc(metadata.clock_ms)),
        std::string(kLostAfterBackup)};
    return found;
  }

  Result<RestoreSummary> restore(std::uint32_t shard, const RestoreDestination& to) override {
    const Result<RestorePlan> whole = plan(shard);
    if (!whole) return whole.error();
    return shard == 0 ? restore_alone(shard_, to) : unknown_shard_error(*whole, shard);
  }

  Result<RestoreSummary> restore_alone(std::uint32_t shard, const RestoreDestination& to) override {
    if (shard != shard_) return other_shard_error(shard);
    Result<RestoreSummary> summary = create_group(files_, to, source_in(*reader_));
    if (!summary) return explain(summary.error());
    return summary;
  }

  Result<LoneShard> describe_alone(std::uint32_t shard) override {
    return shard == shard_ ? describe_snapshot(*reader_) : other_shard_error(shard);
  }

  std::uint32_t lone_shard() override { return several_ ? shard_ : 0; }
  std::size_t voters(std::uint32_t /*shard*/) override { return count_voters(members_in(*reader_)); }
  std::string identity() override { return to_hex(reader_->key().digest); }

  Result<CheckReport> check() override {
    if (const Status sound = reader_->verify(); !sound) return explain(sound.error());
    const snapshot::FileKey& key = reader_->key();
    CheckReport report{
        {fmt::format("Backup {}: snapshot at Raft index {}, {} bytes", file_->name(), key.index, key.size)}, {}};
    if (several_) report.lines.push_back(fmt::format("It has only shard {} of a cluster with several shards", shard_));
    return report;
  }

 private:
  [[nodiscard]] Error other_shard_error(std::uint32_t shard) const {
    const std::string owner = shard_ == 0 ? "a cluster without shards" : fmt::format("shard {}", shard_);
    return {ErrorCode::kInvalid, fmt::format("{} is a backup of {}, and not of shard {}", file_->name(), owner, shard)};
  }

  [[nodiscard]] Error explain(const Error& error) const {
    if (!streamed_ || error.code != ErrorCode::kCorrupt) return error;
    return {ErrorCode::kCorrupt, "the input is truncated or corrupt: " + error.message};
  }

  FileSystem& files_;
  std::unique_ptr<BackupFile> file_;
  bool streamed_;
  std::unique_ptr<snapshot::SnapshotReader> reader_;
  store::ShardId shard_ = store::kNoShard;
  bool several_ = false;
};

// The backup of several shards. Restoring one of them needs only its own snapshot and the manifest.
class BackupOfShards final : public RestoreSource {
 public:
  // `file` is null if the backup is the directory `path`.
  BackupOfShards(FileSystem& files, std::unique_ptr<BackupFile> file, std::string path)
      : files_(files), file_(std::move(file)), path_(std::move(path)) {}

  Status load() {
    Result<BackupManifest> manifest = BackupManifest::read(input(), path_);
    if (!manifest) return manifest.error();
    manifest_ = std::move(*manifest);
    return Done{};
  }

  Result<RestorePlan> plan(std::uint32_t only) override {
    RestorePlan found{manifest_.id, {}, {fmt::format("Backup {}: {} shards", path_, manifest_.shards.size())}};
    for (const BackupManifest::Shard& shard : manifest_.shards) {
      found.shards.push_back({shard.number, shard.index, 0, shard.slots});
      if (only != 0 && only != shard.number) continue;
      const auto reader = shard.open(input(), path_);
      if (!reader) return reader.error();
      const std::uint64_t clock_ms = found.shards.back().clock_ms = (*reader)->metadata().clock_ms;
      found.lines.push_back(fmt::format("Shard {}: Raft index {}, {}, {} slots", shard.number, shard.index,
                                        format_utc(clock_ms), shard.slots.count()));
    }
    found.lines.emplace_back(kLostAfterBackup);
    return found;
  }

  Result<RestoreSummary> restore(std::uint32_t shard, const RestoreDestination& to) override {
    const auto reader = open_shard(shard);
    if (!reader) return reader.error();
    ShardEpilogue epilogue{manifest_.id, {}, static_cast<std::uint8_t>((*reader)->metadata().feature_level)};
    for (const BackupManifest::Shard& each : manifest_.shards) epilogue.slots[each.number] = each.slots;
    return create_group(files_, to, source_in(**reader), &epilogue);
  }

  Result<RestoreSummary> restore_alone(std::uint32_t shard, const RestoreDestination& to) override {
    const auto reader = open_shard(shard);
    return reader ? create_group(files_, to, source_in(**reader)) : reader.error();
  }

  Result<LoneShard> describe_alone(std::uint32_t shard) override {
    const auto reader = open_shard(shard);
    return reader ? describe_snapshot(**reader) : reader.error();
  }

  std::uint32_t lone_shard() override { return 0; }
  std::size_t voters(std::uint32_t shard) override {
    const auto reader = open_shard(shard);
    return reader ? count_voters(members_in(**reader)) : 0;
  }
  std::string identity() override { return manifest_.text(); }

  Result<CheckReport> check() override {
    CheckReport report{{fmt::format("Backup {}: {} shards", path_, manifest_.shards.size())}, {}};
    for (const BackupManifest::Shard& shard : manifest_.shards) {
      const auto reader = shard.open(input(), path_);
      const Status sound = reader ? (*reader)->verify() : Status(reader.error());
      if (sound) {
        report.lines.push_back(shard.summary());
      } else if (sound.error().code == ErrorCode::kCorrupt || sound.error().code == ErrorCode::kNotFound) {
        report.damage.push_back(sound.error().message);
      } else {
        return sound.error();
      }
    }
    return report;
  }

 private:
  FileSystem& input() { return file_ != nullptr ? *file_ : files_; }

  Result<std::unique_ptr<snapshot::SnapshotReader>> open_shard(std::uint32_t number) {
    const auto shard = std::ranges::find(manifest_.shards, number, &BackupManifest::Shard::number);
    if (shard != manifest_.shards.end()) return shard->open(input(), path_);
    return Error{ErrorCode::kInvalid,
                 fmt::format("{} is a backup of the shards {}: choose one of them", path_, manifest_.numbers())};
  }

  FileSystem& files_;
  std::unique_ptr<BackupFile> file_;
  std::string path_;
  BackupManifest manifest_;
};

template <class Backup>
Result<std::unique_ptr<RestoreSource>> loaded_backup(std::unique_ptr<Backup> backup) {
  if (const Status loaded = backup->load(); !loaded) return loaded.error();
  return std::unique_ptr<RestoreSource>(std::move(backup));
}

}  // namespace

Result<std::unique_ptr<RestoreSource>> open_backup(FileSystem& files, const std::string& path,
                                                   const std::string& scratch) {
  if (path != "-" && is_backup_of_shards(files, path)) {
    return loaded_backup(std::make_unique<BackupOfShards>(files, nullptr, path));
  }
  Result<std::unique_ptr<BackupFile>> file = BackupFile::read(files, path, scratch);
  if (!file) return file.error();
  const std::string name = (*file)->name();
  if ((*file)->has_shards()) return loaded_backup(std::make_unique<BackupOfShards>(files, std::move(*file), name));
  return loaded_backup(std::make_unique<BackupOfGroup>(files, std::move(*file), is_streamed(path)));
}

std::vector<BackedUpGroup> groups_in_backup(FileSystem& files, const std::string& path) {
  std::vector<BackedUpGroup> groups;
  const auto add = [&groups](const Result<std::unique_ptr<snapshot::SnapshotReader>>& reader) {
    const Result<LoneShard> shard = reader ? describe_snapshot(**reader) : reader.error();
    // The stale snapshot of a node that has applied nothing belongs to no group.
    if (!shard || members_in(**reader).cluster_id().empty()) return;
    groups.push_back({members_in(**reader).cluster_id(), replica::cluster_record(shard->state).id,
                      shard->point.clock_ms, may_have_keys(**reader)});
  };
  const bool is_directory = is_backup_of_shards(files, path);
  const auto file = is_directory ? std::unique_ptr<BackupFile>() : BackupFile::read(files, path, {});
  if (!file) return groups;
  FileSystem& input = is_directory ? files : **file;
  if (!is_directory && !(*file)->has_shards()) {
    add(snapshot::SnapshotReader::open(input, path));
  } else if (const Result<BackupManifest> manifest = BackupManifest::read(input, path)) {
    for (const BackupManifest::Shard& shard : manifest->shards) add(shard.open(input, path));
  }
  return groups;
}

bool BackedUpGroup::continues(const BackedUpGroup& earlier) const {
  if (group == earlier.group || (cluster != 0 && cluster == earlier.cluster)) return true;
  const Lineage lineage = Lineage::of(group);
  return lineage.is_later_than(Lineage::of(earlier.group)) &&
         (lineage.is_recovered() || earlier.time_ms <= lineage.since_ms);
}

}  // namespace redraft::tools
