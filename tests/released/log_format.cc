// Writes and reads a sample log segment that contains every kind of record that Raft writes.
#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/crc32c.h"
#include "raft/stored.h"
#include "server/replica/disk/log_contents.h"
#include "server/replica/disk/storage.h"
#include "tests/base/fault_file_system.h"
#include "tests/released/formats.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kSegmentSize = 4096;

raft::Entry entry(std::uint64_t index, std::uint64_t term, raft::EntryType type, std::string_view payload) {
  return {{index}, {term}, type, crc32c(payload), SharedBytes::copy_of(payload)};
}

std::string numbers(const raft::LogIndex& index, const raft::Term& term) {
  return std::to_string(index.value) + " term " + std::to_string(term.value);
}

std::string describe(const wal::RecordView& record) {
  if (record.kind == kEntryRecord) {
    raft::LogIndex commit;
    const std::optional<raft::Entry> found = decode_entry(record, commit);
    if (!found) return "unreadable entry";
    return "entry " + numbers(found->index, found->term) + " type " + std::to_string(static_cast<int>(found->type)) +
           " commit " + std::to_string(commit.value) + " \"" + shown(found->payload.view()) + "\"";
  }
  if (record.kind == kHardStateRecord) {
    const Result<raft::HardState> state = raft::decode_hard_state(record.header);
    if (!state) return "unreadable vote";
    return "term " + std::to_string(state->term.value) + " vote " + std::to_string(state->voted_for.value);
  }
  const std::string_view bytes = record.payload.view();
  const auto snapshot = raft::decode_snapshot_metadata(bytes.substr(0, bytes.size() - 1));
  if (record.kind != kRestartRecord || !snapshot) return "unreadable record";
  return "restart behind " + numbers(snapshot->index, snapshot->term) + " of " + snapshot->configuration.cluster_id() +
         (bytes.back() == 1 ? " keeps what follows" : "");
}

}  // namespace

std::string write_log() {
  testing::FaultFileSystem files;
  auto storage = Storage::open(files, "/node", {.node = 1, .segment_size = kSegmentSize, .seed = 7});
  ensure(storage.ok() && (*storage)->recover([](std::uint64_t, std::uint64_t) {}).ok(), "a fresh directory opens");
  DiskRequest first;
  first.raft.ticket = {1};
  first.raft.hard_state = raft::HardState{{3}, {2}};
  first.raft.entries = {entry(1, 3, raft::EntryType::kTermStart, "begin"),
                        entry(2, 3, raft::EntryType::kCommand, std::string_view("\0\x01\xff", 3)),
                        entry(3, 3, raft::EntryType::kConfiguration, "members")};
  first.raft.commit_index = {1};
  DiskRequest second;
  second.raft.ticket = {2};
  second.raft.restart_after = raft::SnapshotMetadata{{2}, {3}, raft::Configuration("cluster", {})};
  second.raft.keep_entries_after_snapshot = true;
  second.raft.entries = {entry(3, 4, raft::EntryType::kCommand, "in its place")};
  std::vector<DiskRequest> requests;
  requests.push_back(std::move(first));
  requests.push_back(std::move(second));
  ensure((*storage)->execute(std::move(requests)).ok(), "the disk works");
  const std::vector<std::string> paths = files.paths();
  const auto segment = std::ranges::find_if(paths, [](const std::string& path) { return path.ends_with(".wal"); });
  ensure(segment != paths.end(), "a log has a segment");
  return files.content(*segment);
}

std::string read_log(const std::string& bytes) {
  testing::FaultFileSystem files;
  ensure(files.make_directories("/log").ok(), "a directory can be made");
  files.set_content("/log/0000000000000001.wal", bytes);
  std::string text;
  const auto log =
      wal::Log::open(files, "/log", {.segment_size = kSegmentSize, .salt_seed = 1}, [&](const wal::RecordView& record) {
        text += std::to_string(record.sequence.value) + ": " + describe(record) + "\n";
      });
  return log.ok() ? text : log.error().message;
}

}  // namespace redraft::replica
