#pragma once

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "server/replica/disk/archive/archive_feed.h"
#include "server/replica/disk/archive/archiver.h"
#include "server/replica/state/entry_payload.h"
#include "tests/faults/storage_kit.h"

namespace redraft::replica {

inline const std::string kArchive = "/archive";

// A node without Raft. The clock of each entry and snapshot equals its index.
class ArchivingNode {
 public:
  static constexpr std::uint64_t kSecond_us = 1'000'000;

  struct Options {
    std::uint64_t backlog = std::uint64_t{1} << 20;
    std::uint64_t keep_ms = 0;
  };
  explicit ArchivingNode(FileSystem& files) : ArchivingNode(files, {}) {}
  ArchivingNode(FileSystem& files, Options options) : files_(files), options_(options) { restart(); }

  void restart() {
    storage_.reset();
    feed_ = std::make_unique<ArchiveFeed>(options_.backlog);
    storage_ = Storage::open(files_, "/d",
                             {.node = 1, .segment_size = 4096, .seed = 5, .has_peers = true, .archive = feed_.get()})
                   .value();
    const raft::Restored restored = storage_->recover([](std::uint64_t, std::uint64_t) {}).value()->restored;
    last_ = {restored.snapshot.index, restored.snapshot.term};
    for (const raft::Entry& entry : restored.entries) last_ = {entry.index, entry.term};
    const Archiver::Options options{storage_->snapshot_directory(), kArchive, kSecond_us, options_.keep_ms};
    archiver_ = std::make_unique<Archiver>(files_, files_, *feed_, options,
                                           [this](const std::string& line) { said_ += line + "\n"; });
    DiskRequest request;
    if (storage_->identity().cluster_id == ClusterId{}) request.bootstrap = ClusterId{1, 2, 3};
    request.bounds = LogBounds{.bytes = 16 << 10, .tail_bytes = 0, .tail_entries = 0};
    request.release_below = raft::LogIndex{};
    execute(*storage_, std::move(request));
  }

  // Writes the entries from `first` to `last`. Another `seed` gives other contents.
  void write(std::uint64_t first, std::uint64_t last, std::uint64_t term, std::uint64_t seed = 0) {
    const std::string value(300, '.');
    for (std::uint64_t index = first; index <= last; ++index) {
      PayloadWriter payload;
      payload.add({}, std::array{std::string_view(value)});
      raft::Entry& entry = entries_[index] = entry_of(index, term);
      entry.payload = payload.finish({.clock_ms = index, .seed = seed + term});
      entry.payload_crc = crc32c(entry.payload.view());
      DiskRequest request;
      request.raft.ticket = raft::Ticket{index};
      request.raft.entries.push_back(entry);
      request.raft.commit_index = raft::LogIndex{index - 1};
      execute(*storage_, std::move(request));
      last_ = {entry.index, entry.term};
    }
  }
  void take_snapshot() {
    write_snapshot();
    DiskRequest taken;
    taken.snapshot_taken = taken.release_below = last_.index;
    execute(*storage_, std::move(taken));
  }
  void install_snapshot(std::uint64_t index, std::uint64_t term) {
    last_ = {raft::LogIndex{index}, raft::Term{term}};
    DiskRequest request;
    request.raft.ticket = raft::Ticket{index};
    request.raft.restart_after = write_snapshot();
    execute(*storage_, std::move(request));
  }

  // Runs one pass of the archiver, treating all entries as committed.
  void step(std::uint64_t clock_ms = 0) {
    now_us_ += 3 * kSecond_us;
    request_ = feed_->node_progress(now_us_, clock_ms, last_, {last_, clock_ms, now_us_});
    archiver_->step(now_us_);
  }
  void step_without_quorum() { archiver_->step(now_us_ += 3 * kSecond_us); }
  // Runs several passes of the archiver, and takes the snapshots that it asks for.
  void archive() {
    for (int i = 0; i < 5; ++i) {
      step();
      if (request_ && request_->index <= last_.index && !view().error.empty()) take_snapshot();
    }
  }
  void let_archiver_hang(std::uint64_t seconds) {
    for (std::uint64_t i = 0; i <= seconds; ++i) request_ = feed_->node_progress(now_us_ += kSecond_us, 0, last_, {});
  }

  [[nodiscard]] local::ArchiveView view() const { return feed_->view(); }
  [[nodiscard]] ArchiveFeed::Offer offer() const { return feed_->offer(); }
  [[nodiscard]] const std::string& said() const { return said_; }
  [[nodiscard]] const raft::Entry& entry(std::uint64_t index) const { return entries_.at(index); }
  [[nodiscard]] std::uint64_t last() const { return last_.index.value; }

 private:
  raft::SnapshotMetadata write_snapshot() {
    raft::SnapshotMetadata metadata{last_.index, last_.term, configuration_of(3)};
    SnapshotFiles snapshots(files_, storage_->snapshot_directory());
    for (BulkRequest& request : snapshot_requests(metadata)) EXPECT_FALSE(snapshots.execute(std::move(request)).error);
    return metadata;
  }

  FileSystem& files_;
  const Options options_;
  std::unique_ptr<ArchiveFeed> feed_;
  std::unique_ptr<Storage> storage_;
  std::unique_ptr<Archiver> archiver_;
  std::uint64_t now_us_ = 0;
  std::string said_;
  ArchiveFeed::EntryId last_;
  std::optional<ArchiveFeed::SnapshotRequest> request_;
  std::map<std::uint64_t, raft::Entry> entries_;  // the entry that was written last at each index
};

}  // namespace redraft::replica
