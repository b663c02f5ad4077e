#include "server/replica/disk/new_cluster.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>
#include <exception>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "raft/stored.h"
#include "server/replica/cluster_id.h"
#include "server/replica/disk/log_contents.h"
#include "server/replica/state/entry_payload.h"
#include "snapshot/snapshot_directory.h"
#include "snapshot/snapshot_writer.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kWriteSize = std::size_t{1} << 20;
constexpr std::uint64_t kSegmentSize = std::uint64_t{4} << 20;

}  // namespace

void assign_new_identity(wal::Identity& identity, const NewNames& random) {
  std::copy_n(random.begin(), identity.cluster_id.size(), identity.cluster_id.begin());
  identity.cluster_id[0] |= 1;  // the all-zero id means "no cluster"
  std::memcpy(&identity.incarnation, random.data() + identity.cluster_id.size(), sizeof identity.incarnation);
}

NewCluster::NewCluster(FileSystem& files, wal::DataDirectory data, const NewNames& random, raft::NodeId node)
    : files_(files), data_(std::move(data)) {
  identity_.node_id = node.value;
  identity_.boot = 1;  // creating the directory counts as a boot, so the first start expects data
  assign_new_identity(identity_, random);
}

// Returns a configuration whose only member is this node. It keeps the old cluster's highest node id, so that new
// members get unused ids: the restored log and the operator's configuration files still mention the old ids.
raft::Configuration NewCluster::replacement_for(std::string_view old_configuration) {
  raft::Member self;
  self.id = raft::NodeId{identity_.node_id};
  self.incarnation = raft::Incarnation{identity_.incarnation};
  self.voter = true;
  const Result<raft::Configuration> old = raft::decode_configuration(old_configuration);
  former_group_ = old && old->members().size() > 1 ? old->cluster_id() : "";
  return {to_hex(identity_.cluster_id), {self}, old ? old->highest_id() : raft::NodeId{}};
}

Result<std::unique_ptr<NewCluster>> NewCluster::begin(FileSystem& files, const std::string& directory,
                                                      const NewNames& random, raft::NodeId node) {
  Result<wal::DataDirectory> data = wal::DataDirectory::open(files, directory);
  if (!data) return data.error();
  const Result<bool> has_log = data->has_log();
  if (!has_log) return has_log.error();
  const Result<std::string> snapshots = data->snapshot_directory();
  if (!snapshots) return snapshots.error();
  const auto others = files.list(*snapshots);
  if (!others) return others.error();
  const bool has_marks = std::ranges::any_of(std::array{"/vote", "/extent", "/repair", "/unsynced"},
                                             [&](const char* name) { return files.exists(directory + name); });
  if (data->identity() || *has_log || has_marks || !others->empty()) {
    return Error{
        ErrorCode::kInvalid,
        fmt::format("{} has a node's data, or the files of an interrupted restore: empty it, or name another directory",
                    directory)};
  }
  std::unique_ptr<NewCluster> cluster(new NewCluster(files, std::move(*data), random, node));
  if (Status opened = cluster->open_log(); !opened) return opened.error();
  return cluster;
}

NewCluster::~NewCluster() {
  if (finished_) return;
  try {
    remove_all();
  } catch (const std::exception&) {
    // Leave the files behind, as a crash would. The next begin() reports them.
    return;
  }
}

void NewCluster::remove_all() {
  log_.reset();
  if (files_.exists(data_.path() + "/identity")) static_cast<void>(files_.remove(data_.path() + "/identity"));
  for (const char* folder : {"/snapshot/", "/wal/"}) {
    const auto names = files_.list(data_.path() + folder);
    if (!names) continue;
    for (const std::string& name : *names) static_cast<void>(files_.remove(data_.path() + folder + name));
  }
  if (files_.exists(data_.path() + "/vote")) static_cast<void>(files_.remove(data_.path() + "/vote"));
}

Status NewCluster::open_log() {
  const Result<std::string> directory = data_.log_directory();
  if (!directory) return directory.error();
  auto log = wal::Log::open(files_, *directory, {.segment_size = kSegmentSize, .salt_seed = identity_.incarnation},
                            [](const wal::RecordView&) {});
  if (!log) return log.error();
  log_ = std::move(*log);
  return log_->begin();
}

Status NewCluster::add(snapshot::SnapshotReader& snapshot) {
  const Result<std::string> directory = data_.snapshot_directory();
  if (!directory) return directory.error();
  snapshot::Metadata metadata = snapshot.metadata();
  const raft::Configuration alone = replacement_for(metadata.membership);
  metadata.membership = raft::encode_configuration(alone);
  auto writer = snapshot::SnapshotWriter::create(files_, *directory, metadata, {});
  if (!writer) return writer.error();
  for (;;) {
    const auto chunk = snapshot.next_chunk();
    if (!chunk) return chunk.error();
    if (!*chunk) break;
    if (Status added = (*writer)->add_chunk((*chunk)->kind, (*chunk)->bytes); !added) return added;
  }
  if (const auto finished = (*writer)->finish(); !finished) return finished.error();
  const auto written_files = snapshot::list_snapshots(files_, *directory);
  if (!written_files) return written_files.error();
  ensure(written_files->size() == 1, "a new cluster begins with one snapshot");
  snapshot_path_ = written_files->front().path;
  last_index_ = raft::LogIndex{metadata.index};
  last_term_ = raft::Term{metadata.term};
  snapshot_level_ = static_cast<std::uint8_t>(metadata.feature_level);
  std::string behind = raft::encode_snapshot_metadata({last_index_, last_term_, alone});
  behind.push_back(0);  // no earlier entries are kept
  const wal::Record record{kRestartRecord, {}, SharedBytes::copy_of(behind), crc32c(behind)};
  const auto written = log_->append(std::span(&record, 1));
  return written ? Status(Done{}) : written.error();
}

Status NewCluster::add(const raft::Entry& entry) {
  ensure(entry.index == last_index_ + 1, "a restored log has no gap");
  last_index_ = entry.index;
  last_term_ = entry.term;
  entries_.push_back(entry);
  std::ranges::move(replica::user_changes(entry), std::back_inserter(user_changes_));
  if (entry.type == raft::EntryType::kCommand) last_command_ = entry.payload;
  if (entry.type == raft::EntryType::kConfiguration) {
    const std::string alone = raft::encode_configuration(replacement_for(entry.payload.view()));
    entries_.back().payload = SharedBytes::copy_of(alone);
    entries_.back().payload_crc = crc32c(alone);
  }
  bytes_ += entries_.back().payload.size() + raft::kEntryHeaderSize;
  return bytes_ < kWriteSize ? Status(Done{}) : write_entries();
}

std::uint8_t NewCluster::feature_level() const {
  const Result<Payload> payload = read_payload(last_command_.view());
  return payload ? payload->header.feature_level : snapshot_level_;
}

Status NewCluster::write_entries() {
  std::string headers(entries_.size() * raft::kEntryHeaderSize, '\0');
  std::vector<wal::Record> records;
  char* header = headers.data();
  for (const raft::Entry& entry : entries_) {
    raft::encode_entry_header({entry.index, entry.term, entry.type, entry.payload_crc, entry.index - 1}, header);
    records.push_back({kEntryRecord, {header, raft::kEntryHeaderSize}, entry.payload, entry.payload_crc});
    header += raft::kEntryHeaderSize;
  }
  const auto written = log_->append(records);
  if (!written) return written.error();
  entries_.clear();
  bytes_ = 0;
  return Done{};
}

Result<std::string> NewCluster::finish() {
  if (Status written = write_entries(); !written) return written.error();
  const std::string state = raft::encode_hard_state({last_term_, raft::NodeId{}});
  const wal::Record record{kHardStateRecord, state, {}, 0};
  if (const auto written = log_->append(std::span(&record, 1)); !written) return written.error();
  if (Status synced = log_->sync(); !synced) return synced.error();
  auto vote = data_.open_vote();
  if (!vote) return vote.error();
  if (Status written = vote->write(state); !written) return written.error();
  if (Status named = data_.set_identity(identity_); !named) return named.error();
  finished_ = true;
  return to_hex(identity_.cluster_id);
}

}  // namespace redraft::replica
