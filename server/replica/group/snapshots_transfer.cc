// The part of Snapshots that sends snapshots to other nodes, and receives theirs.

#include <fmt/core.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "base/little_endian.h"
#include "server/commands/feature_level.h"
#include "server/replica/group/replicated_log.h"
#include "server/replica/group/snapshots.h"

namespace redraft::replica {
namespace {

// Bulk frames: one byte of kind, the file's key, an offset; a piece is followed by its bytes. In kFetch, the
// key holds only the lowest acceptable index.
enum BulkFrame : char { kPiece = 1, kProgress = 2, kFetch = 3 };
constexpr std::size_t kKeySize = 8 + 8 + 8 + 16;
constexpr std::size_t kFrameHeaderSize = 1 + kKeySize + 8;

std::string encode_frame(char kind, const snapshot::FileKey& key, std::uint64_t offset) {
  std::string header(1, kind);
  append_little(header, key.index);
  append_little(header, key.term);
  append_little(header, key.size);
  header.append(reinterpret_cast<const char*>(key.digest.data()), key.digest.size());
  append_little(header, offset);
  return header;
}

}  // namespace

// ---- Fetching from a member

void Snapshots::fetch(std::uint64_t from, raft::LogIndex index) {
  if (receiving_ || installed_ != nullptr) return;
  snapshot::FileKey wanted;
  wanted.index = index.value;
  node_.send_bulk(from, encode_frame(kFetch, wanted, 0), {});
}

void Snapshots::serve_fetch(std::uint64_t to, raft::LogIndex index) {
  if (!node_.may_serve_fetch()) return;
  if (index_ < index) {
    const bool coming = taking_ && taking_->metadata.index >= index;
    if (!coming && node_.present_state().index >= index) want_soon();
    return;
  }
  const auto known = sending_.find(to);
  if (known != sending_.end() && (!known->second.fetched || known->second.metadata.index >= index)) return;
  Sending& sending = sending_[to] = {};
  sending.metadata.index = index_;
  sending.fetched = true;
  sending.heard_us = now_.monotonic_us;
}

// To Raft and to the disk, a fetched snapshot is one that this node has taken itself.
void Snapshots::swapped_in(const raft::SnapshotMetadata& metadata) {
  if (metadata.index > index_) note_durable(metadata);
}

// ---- Sending to a follower

void Snapshots::raft_wants(const raft::Output& output) {
  for (const raft::SnapshotToSend& wanted : output.snapshots_to_send) {
    Sending& sending = sending_[wanted.node.value];
    sending = {};
    sending.metadata = wanted.snapshot;
  }
  if (output.snapshot_wanted && !taking_) retry_at_us_ = 0, entries_since_ = interval_entries();
  if (output.snapshot_to_receive) {
    receiving_ = Receiving{};
    receiving_->from = output.snapshot_to_receive->from.value;
    receiving_->metadata = output.snapshot_to_receive->snapshot;
    receiving_->heard_us = now_.monotonic_us;
  }
  if (output.snapshot_installed) {
    ensure(offered_ != nullptr && offered_->metadata.index == output.snapshot_installed->index,
           "only a snapshot that was offered is installed");
    installed_ = std::move(offered_);
    index_ = output.snapshot_installed->index;
  }
  if (output.snapshot_discarded) offered_.reset();
}

void Snapshots::follow(const raft::Configuration& configuration, raft::NodeId self) {
  const auto& members = configuration.members();
  const auto own = std::ranges::find(members, self, &raft::Member::id);
  if (own != members.end()) {
    first_share_ = static_cast<double>(own - members.begin() + 1) / static_cast<double>(members.size());
  }
  std::vector<std::uint64_t> gone;
  for (const auto& [node, sending] : sending_) {
    if (!configuration.contains(raft::NodeId{node})) gone.push_back(node);
  }
  for (const std::uint64_t node : gone) end_sending(node);
}

// Closes the file after the last transfer, because a deleted file occupies disk space while it is open.
void Snapshots::end_sending(std::uint64_t to) {
  if (sending_.erase(to) != 0 && sending_.empty()) host_.submit(BulkRequest{.kind = BulkRequest::Kind::kReadNoMore});
}

void Snapshots::send(std::uint64_t to, Sending& sending) {
  // Pieces that still wait for a slow link are not lost.
  const std::uint64_t unsent = peers_.unsent_bulk(to);
  if (unsent <= TransferWindow::kPieceBytes) sending.window.check_timeout(now_.monotonic_us);
  while (const std::optional<std::uint64_t> offset = sending.window.begin_read(unsent)) {
    BulkRequest request{.kind = BulkRequest::Kind::kRead};
    request.node = to;
    request.index = sending.metadata.index.value;
    request.offset = *offset;
    request.size = TransferWindow::kPieceBytes;
    host_.submit(std::move(request));
  }
}

void Snapshots::read(BulkDone done) {
  const auto found = sending_.find(done.node);
  if (found == sending_.end() || found->second.metadata.index.value != done.index) return;
  Sending& sending = found->second;
  if (done.error) {
    host_.log(LogLevel::kWarning, fmt::format("Cannot send the snapshot at index {} to node {}: {}", done.index,
                                              done.node, done.error->message));
    end_sending(done.node);
    node_.queue_raft_input(raft::SnapshotFailed{raft::NodeId{done.node}});
    return;
  }
  if (sending.window.end_read(done.offset, done.key.size, now_.monotonic_us)) {
    node_.send_bulk(done.node, encode_frame(kPiece, done.key, done.offset), std::move(done.bytes));
  }
  send(done.node, sending);
}

void Snapshots::frame(std::uint64_t from, const SharedBytes& frame) {
  if (frame.size() < kFrameHeaderSize) return;
  const char* bytes = frame.data();
  snapshot::FileKey key;
  key.index = load_little<std::uint64_t>(bytes + 1);
  key.term = load_little<std::uint64_t>(bytes + 9);
  key.size = load_little<std::uint64_t>(bytes + 17);
  std::memcpy(key.digest.data(), bytes + 25, key.digest.size());
  const std::uint64_t offset = load_little<std::uint64_t>(bytes + 1 + kKeySize);
  if (bytes[0] == kFetch) return serve_fetch(from, raft::LogIndex{key.index});
  if (bytes[0] == kPiece && !receiving_ && installed_ == nullptr &&
      node_.may_fetch(raft::LogIndex{key.index}, raft::Term{key.term})) {
    receiving_ = Receiving{};
    receiving_->from = from;
    receiving_->metadata.index = raft::LogIndex{key.index};
    receiving_->fetched = true;
  }
  if (bytes[0] == kProgress) {
    const auto found = sending_.find(from);
    if (found == sending_.end() || found->second.metadata.index.value != key.index) return;
    found->second.window.answered(offset, now_.monotonic_us);
    found->second.heard_us = now_.monotonic_us;
    if (offset >= key.size) {
      end_sending(from);
      node_.queue_raft_input(raft::SnapshotSent{raft::NodeId{from}});
    } else {
      send(from, found->second);
    }
    return;
  }
  if (bytes[0] != kPiece || !receiving_ || receiving_->from != from || receiving_->metadata.index.value != key.index ||
      receiving_->writing >= TransferWindow::kPiecesMax || receiving_->loading) {
    return;
  }
  receiving_->heard_us = now_.monotonic_us;
  ++receiving_->writing;
  BulkRequest request{.kind = BulkRequest::Kind::kReceive};
  request.node = from;
  request.key = key;
  request.index = key.index;
  request.offset = offset;
  request.bytes = frame.slice(kFrameHeaderSize, frame.size() - kFrameHeaderSize);
  host_.submit(std::move(request));
}

// ---- Receiving from a leader

void Snapshots::received(BulkDone done) {
  if (!receiving_ || receiving_->metadata.index.value != done.index) return;
  if (receiving_->writing > 0) --receiving_->writing;  // the piece may be from an earlier attempt
  if (receiving_->loading) return;
  if (done.error) {
    host_.log(LogLevel::kWarning, fmt::format("Cannot store the snapshot at index {} received from node {}: {}",
                                              done.index, done.node, done.error->message));
    give_up_receiving();
    return;
  }
  if (!std::exchange(receiving_->told, true)) {
    host_.log(LogLevel::kNotice, fmt::format("Receiving the snapshot at index {} from node {}: {} of {} bytes received",
                                             done.index, done.node, done.received, done.key.size));
  }
  node_.send_bulk(done.node, encode_frame(kProgress, done.key, done.received), {});
  if (done.received < done.key.size) return;
  receiving_->loading = true;
  const MachineMemory& machine = node_.machine_memory();
  const std::uint64_t senders_bytes = peers_.view(done.node).status.memory_bytes;
  const bool fits =
      std::max(senders_bytes, node_.live_store().used_memory()) < machine.free_budget() / 2 && !awaits_keys();
  BulkRequest load{.kind = fits ? BulkRequest::Kind::kLoad : BulkRequest::Kind::kVerify};
  load.index = done.index;
  load.key = done.key;
  host_.submit(std::move(load));
}

void Snapshots::loaded(BulkDone done) {
  if (!receiving_ || receiving_->metadata.index.value != done.index) return;
  if (done.error) {
    host_.log(LogLevel::kWarning,
              fmt::format("Cannot load the received snapshot at index {}: {}", done.index, done.error->message));
    give_up_receiving();
    return;
  }
  const raft::SnapshotMetadata metadata = receiving_->metadata;
  if (std::exchange(receiving_, std::nullopt)->fetched) {
    installed_ = std::move(done.loaded);
    return;
  }
  offered_ = std::move(done.loaded);
  node_.queue_raft_input(raft::SnapshotReceived{metadata});
}

void Snapshots::keys_loaded(BulkDone done) {
  if (installed_ == nullptr || installed_->store != nullptr) return;
  if (installed_->metadata.index.value != done.index) {  // a newer snapshot has arrived meanwhile
    keys_ = Keys::kDropped;
  } else if (done.error) {
    host_.log(LogLevel::kWarning,
              fmt::format("Cannot load the snapshot at index {}, exiting: {}", done.index, done.error->message));
    host_.stop(kUnreadableLogStatus);
  } else {
    installed_ = std::move(done.loaded);
  }
}

void Snapshots::give_up_receiving() {
  const raft::LogIndex index = receiving_->metadata.index;
  receiving_.reset();
  host_.submit(BulkRequest{.kind = BulkRequest::Kind::kDiscard});
  node_.queue_raft_input(raft::SnapshotReceiveFailed{index});
}

}  // namespace redraft::replica
