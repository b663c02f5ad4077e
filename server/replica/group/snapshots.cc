#include "server/replica/group/snapshots.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "server/replica/disk/storage.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kPieceSize = TransferWindow::kPieceBytes;
constexpr std::size_t kChunkSize = std::size_t{256} << 10;
constexpr std::size_t kAheadPerTurn = std::size_t{2} << 20;
constexpr std::uint64_t kReceiveSilence_us = 20'000'000;
constexpr std::uint64_t kRetryAfterFailure_us = 10'000'000;
constexpr std::uint64_t kRetryWithRoom_us = 1'000'000;
// The default limit on entries grows by one for this many bytes of the interval. An entry of any size costs a disk
// block when it is written, and memory at a restart.
constexpr std::uint64_t kBytesPerEntry = 1024;
// The iteration ends within this fraction of the interval's bytes. The rest is for writes while the file is synced.
constexpr double kWalkShare = 0.75;
// The log limit is too small if the data is this many times as large and two snapshots begin within kOften_us.
constexpr std::uint64_t kDataPerLogMax = 4;
constexpr std::uint64_t kOften_us = 300'000'000;
constexpr std::uint64_t kAdviceInterval_us = 3'600'000'000;

double fraction(std::uint64_t part, std::uint64_t whole) {
  return static_cast<double>(part) / static_cast<double>(whole);
}

}  // namespace

void Snapshots::start(raft::LogIndex index, std::uint64_t bytes, std::uint64_t log_room) {
  index_ = index;
  log_bytes = log_needed_ = bytes;
  log_room_ = log_room;
}

void Snapshots::note_log(const DiskDone& done) {
  log_bytes = done.log_bytes;
  log_room_ = done.log_room;
  log_needed_ = done.log_needed;
  // The compaction after the previous snapshot may be reported after this one has begun.
  if (taking_) taking_->log_needed = std::min(taking_->log_needed, log_needed_);
}

// Writes get half of the log's free space at once and the other half as the iteration advances, so that a slow snapshot
// causes many short waits instead of a long one. Two cases exceed the limit, because writes would nearly stop
// otherwise: a limit that is too low for the present data, and a snapshot that begins with a log that is already full.
bool Snapshots::holds_writes(std::uint64_t in_flight_bytes) const {
  if (!taking_) return false;
  const std::uint64_t limit =
      std::max(bounds_.grown_within(log_room_).bytes, log_bytes_for(node_.live_store().used_memory()));
  const std::uint64_t space = std::max(limit - std::min(limit, taking_->log_needed), interval_bytes() / 2);
  const std::uint64_t used = log_needed_ - taking_->log_needed + in_flight_bytes;
  const double progress = taking_->walked ? 1 : pace_.progress();
  return fraction(used, space) > (1 + progress) / 2;
}

Status Snapshots::begin(Time now) {
  if (taking_) return Error{ErrorCode::kInvalid, "ERR Background save already in progress"};
  if (awaits_keys()) return Error{ErrorCode::kInvalid, "LOADING This node is loading a snapshot from another node"};
  if (!can_copy_requests())
    return Error{ErrorCode::kInvalid, "OOM large requests in flight leave no memory for a snapshot"};
  now_ = now;
  begun_us_ = now.monotonic_us;
  taking_ = Taking{};
  taking_->log_needed = log_needed_;
  ++attempt_;
  gathered_.clear();
  taking_->metadata = node_.present_state();
  node_.live_store().begin_walk([this] { submit_copies(); });
  pace_.begin(now.monotonic_us, node_.live_store().used_memory());
  BulkRequest create{.kind = BulkRequest::Kind::kCreate};
  create.metadata = file_metadata(taking_->metadata, node_.live_store().clock_ms(), node_.live_store().feature_level());
  submit_write(std::move(create));
  for (const auto& [origin, bytes] : node_.live_fragments().all()) {
    // A fragmented command can be larger than a chunk.
    for (std::size_t at = 0; at < bytes.size(); at += kPieceSize) {
      BulkRequest chunk{.kind = BulkRequest::Kind::kChunk};
      chunk.chunk_kind = kFragmentChunk;
      chunk.bytes = SharedBytes::copy_of(encode_fragment(origin, std::string_view(bytes).substr(at, kPieceSize)));
      submit_write(std::move(chunk));
      host_.pump();
      if (!taking_) return Done{};  // a disk error ended the snapshot meanwhile
    }
  }
  wanted_ = false;
  taking_->entries = std::exchange(entries_since_, 0);
  taking_->bytes = std::exchange(bytes_since_, 0);
  return Done{};
}

// The time replaces an earlier postponement. A snapshot that has been requested is never delayed further.
void Snapshots::postpone_until(std::uint64_t monotonic_us) {
  retry_at_us_ = wanted_ ? std::min(retry_at_us_, monotonic_us) : monotonic_us;
}

// The bounds change with CONFIG SET, and with the size of the data at each snapshot.
void Snapshots::submit_bounds() {
  if (data_index_ != index_ && installed_ == nullptr) {
    data_index_ = index_;
    data_bytes_ = node_.live_store().used_memory();
  }
  const LogBounds bounds = log_bounds(settings_.values(), data_bytes_);
  if (bounds == bounds_) return;
  bounds_ = bounds;
  DiskRequest request;
  request.bounds = bounds;
  request.release_below = raft::LogIndex{};
  host_.submit(std::move(request));
}

void Snapshots::turn(Time now, const Load& load) {
  now_ = now;
  submit_bounds();
  // The state machine ends the iteration when this group joins a sharded cluster and adopts its hash seed.
  if (taking_ && !taking_->walked && !node_.live_store().walking()) {
    cancel(Error{ErrorCode::kInvalid, "ERR the snapshot was cancelled because this group has joined a cluster"});
  }
  if (keys_ == Keys::kDropped && node_.live_store().garbage() == 0) {
    keys_ = Keys::kLoading;
    host_.submit(BulkRequest{.kind = BulkRequest::Kind::kLoadKeys, .index = installed_->metadata.index.value});
  }
  if (due() && !taking_ && !receiving_ && now.monotonic_us >= retry_at_us_ && !awaits_keys() && can_copy_requests()) {
    if (bytes_since_ >= interval_bytes()) advise_larger_log();
    Status begun = begin(now);
    ensure(begun.ok(), "a snapshot can begin when none is being taken");
  }
  if (taking_) {
    is_in_walk_ = true;
    walk(load);
    is_in_walk_ = false;
    if (!taking_) end_walk();
  }
  const auto abandoned = std::ranges::find_if(sending_, [&](const auto& one) {
    return one.second.fetched && now.monotonic_us >= one.second.heard_us + kReceiveSilence_us;
  });
  if (abandoned != sending_.end()) end_sending(abandoned->first);
  for (auto& [node, sending] : sending_) send(node, sending);
  if (receiving_ && !receiving_->loading && receiving_->writing == 0 &&
      now.monotonic_us >= receiving_->heard_us + kReceiveSilence_us) {
    give_up_receiving();
  }
}

// All nodes apply the same entries, so their snapshots would coincide. To stagger them, each node takes its first
// snapshot after a different fraction of the interval, which depends on its position among the members.
bool Snapshots::due() const {
  if (wanted_ && entries_since_ != 0) return true;
  if (log_share() < (index_.value == 0 ? first_share_ : 1)) return false;
  return !can_be_postponed() && !node_.machine_memory().is_exhausted();
}

// Under a heavy write load, snapshots would follow each other without a pause and take half of the disk's bandwidth.
// While the log has room, the next one waits so that snapshots average half of `snapshot-rate`.
bool Snapshots::can_be_postponed() const {
  const LogBounds grown = bounds_.grown_within(log_room_);
  const std::uint64_t rate = settings_.values().snapshot_rate;
  if (grown.bytes == bounds_.bytes || rate == 0 || entries_since_ >= interval_entries()) return false;
  const double elapsed_s = static_cast<double>(now_.monotonic_us - begun_us_) / 1e6;
  const double pause_s = 2 * static_cast<double>(node_.live_store().used_memory()) / static_cast<double>(rate);
  return elapsed_s < pause_s && bytes_since_ < grown.longest_interval(interval_bytes());
}

// Returns the size of the log after which the next snapshot is due, which is normally that of the data. If most of the
// data was deleted since the last snapshot, the next one is cheap, and it shrinks the log.
std::uint64_t Snapshots::interval_bytes() const {
  const std::uint64_t grown = bounds_.grown_within(log_room_).snapshot_interval();
  if (grown == bounds_.snapshot_interval()) return grown;
  const std::uint64_t data = std::min<std::uint64_t>(data_bytes_, 2 * node_.live_store().used_memory());
  return std::clamp(data, bounds_.snapshot_interval(), grown);
}

std::uint64_t Snapshots::interval_entries() const {
  const Values& values = settings_.values();
  if (values.snapshot_log_entries_is_set) return values.snapshot_log_entries;
  const std::uint64_t grown = std::min(interval_bytes() / kBytesPerEntry, node_.machine_memory().log_entries_max());
  return std::max(values.snapshot_log_entries, grown);
}

// Returns the fraction of the snapshot interval that was written since the last snapshot began.
double Snapshots::log_share() const {
  return std::max(fraction(entries_since_, interval_entries()), fraction(bytes_since_, interval_bytes()));
}

// Warns if an explicit log limit causes large snapshots after few writes. Only the operator knows whether the disk has
// room for a longer log. PostgreSQL gives the same advice about max_wal_size.
void Snapshots::advise_larger_log() {
  const std::uint64_t now_us = now_.monotonic_us;
  const bool often = now_us < std::exchange(often_until_us_, now_us + kOften_us);
  const std::uint64_t data = node_.live_store().used_memory();
  const bool grows = !settings_.values().snapshot_log_bytes_is_set;
  if (!often || grows || data / kDataPerLogMax < bounds_.bytes || now_us < advise_at_us_) return;
  advise_at_us_ = now_us + kAdviceInterval_us;
  host_.log(LogLevel::kWarning,
            fmt::format("Frequent snapshots are slowing down writes: all {} MB of data are saved after every {} MB of "
                        "writes. If the disk has enough space, raise snapshot-log-bytes to about the size of the data",
                        data >> 20, interval_bytes() >> 20));
}

// Serializes one slice of the keyspace. Waits while the disk is behind, so that chunks do not accumulate in memory.
void Snapshots::walk(const Load& load) {
  SnapshotPace::Moment moment{
      .now_us = now_.monotonic_us, .rate = settings_.values().snapshot_rate, .hurry = load.hurry};
  moment.working = std::exchange(served_, load.served) != load.served;
  moment.working = std::exchange(applied_, entries_since_) != entries_since_ || moment.working;
  moment.log_share = std::max(log_share(), fraction(bytes_since_, interval_bytes()) / kWalkShare);
  const std::size_t allowed = pace_.allowance(moment);
  if (taking_->walked || taking_->unwritten_bytes > node_.machine_memory().buffer_bytes() / 4) return;
  store::Store& store = node_.live_store();
  // Data that writes have copied occupies memory until it is submitted, so it does not wait for the pace.
  if (allowed == 0 && store.walked_ahead() < kChunkSize) return;
  const std::size_t before = submitted_ + gathered_.size();
  const auto serialized = [&] { return submitted_ + gathered_.size() - before; };
  bool more = store.walk(gathered_, allowed);
  // A step ends with its value, which may be much smaller than the slice.
  for (std::size_t size = 0; more && size < serialized() && serialized() < allowed;) {
    size = serialized();
    more = store.walk(gathered_, allowed - size);
  }
  pace_.took(serialized());
  // One entry may have made many copies.
  for (std::size_t taken = 0; more && taken < kAheadPerTurn && store.walked_ahead() >= kChunkSize;) {
    submit_gathered();
    more = store.walk(gathered_, 0);
    taken += gathered_.size();
  }
  if (!more || gathered_.size() >= kChunkSize) submit_gathered();
  if (more || !taking_) return;
  taking_->walked = true;
  submit_write(BulkRequest{.kind = BulkRequest::Kind::kFinish});
}

// One command can make copies of any size, and so can one step of the iteration. Both wait for the disk.
void Snapshots::submit_copies() {
  const MachineMemory& machine = node_.machine_memory();
  store::Store& store = node_.live_store();
  if (!machine.known() || store.walked_ahead() <= machine.buffer_bytes()) return;
  for (; store.walked_ahead() > 0; host_.pump()) {
    if (taking_ && taking_->unwritten_bytes > machine.buffer_bytes()) continue;
    submit_gathered();
    ensure(store.walk(gathered_, 0), "an iteration does not end while a part is being copied for it");
    submit_gathered();
  }
}

bool Snapshots::can_copy_requests() const {
  const std::uint64_t bytes = node_.live_fragments().bytes() + node_.live_store().session_table().reply_bytes();
  return bytes <= node_.machine_memory().free_with_quarters(2) / 4;
}

void Snapshots::submit_gathered() {
  submitted_ += gathered_.size();
  if (!taking_ || gathered_.empty()) return gathered_.clear();
  BulkRequest chunk{.kind = BulkRequest::Kind::kChunk};
  chunk.chunk_kind = kStoreChunk;
  chunk.bytes = SharedBytes::copy_of(gathered_);
  gathered_.clear();
  submit_write(std::move(chunk));
}

// The writes of a failed or dropped snapshot can complete after the next one has begun. Each names its attempt, so that
// the next snapshot neither fails with their error nor counts as durable through their success.
void Snapshots::submit_write(BulkRequest request) {
  request.node = attempt_;
  taking_->unwritten_bytes += request.bytes.size();
  host_.submit(std::move(request));
}

// A snapshot may fail while a step of the iteration waits for the disk. That step finishes first.
void Snapshots::end_walk() {
  if (!is_in_walk_) node_.live_store().end_walk();
}

void Snapshots::drop_walk() {
  if (!taking_) return;
  taking_.reset();
  host_.submit(BulkRequest{.kind = BulkRequest::Kind::kAbort});
  node_.snapshot_over(
      Error{ErrorCode::kInvalid, "ERR the snapshot was cancelled because a newer one was received from another node"});
}

void Snapshots::cancel(const Error& error) {
  if (!taking_ || taking_->walked) return;
  end_walk();
  entries_since_ += taking_->entries;
  bytes_since_ += taking_->bytes;
  taking_.reset();
  host_.submit(BulkRequest{.kind = BulkRequest::Kind::kAbort});
  node_.snapshot_over(error);
}

// Deletes the log before the newest snapshot, and the spare segments.
void Snapshots::make_room() {
  wanted_ = true;
  DiskRequest request;
  request.release_below = raft::LogIndex{};
  request.make_room = true;
  host_.submit(std::move(request));
}

void Snapshots::took(BulkDone done) {
  if (!taking_ || done.node != attempt_) return;
  ensure(done.size <= taking_->unwritten_bytes, "each chunk of a snapshot completes once");
  taking_->unwritten_bytes -= done.size;
  if (done.error) {
    host_.log(LogLevel::kWarning, fmt::format("Cannot save the snapshot, will retry: {}", done.error->message));
    if (!taking_->walked) end_walk();
    entries_since_ += taking_->entries;
    bytes_since_ += taking_->bytes;
    taking_.reset();
    const bool no_space = done.error->code == ErrorCode::kNoSpace;
    retry_at_us_ = now_.monotonic_us + (no_space ? kRetryWithRoom_us : kRetryAfterFailure_us);
    if (no_space) make_room();
    if (done.kind != BulkRequest::Kind::kFinish) host_.submit(BulkRequest{.kind = BulkRequest::Kind::kAbort});
    node_.snapshot_over(done.error);
    return;
  }
  if (done.kind != BulkRequest::Kind::kFinish) return;
  const raft::SnapshotMetadata metadata = std::move(taking_->metadata);
  taking_.reset();
  note_durable(metadata);
  node_.snapshot_over(std::nullopt);
}

void Snapshots::note_durable(const raft::SnapshotMetadata& metadata) {
  index_ = metadata.index;
  DiskRequest request;
  request.snapshot_taken = index_;
  request.release_below = raft::LogIndex{};
  host_.submit(std::move(request));
  node_.queue_raft_input(raft::SnapshotTaken{metadata, bounds_.tail_entries});
}

void Snapshots::bulk_done(BulkDone done) {
  switch (done.kind) {
    case BulkRequest::Kind::kCreate:
    case BulkRequest::Kind::kChunk:
    case BulkRequest::Kind::kFinish:
      took(std::move(done));
      return;
    case BulkRequest::Kind::kRead:
      read(std::move(done));
      return;
    case BulkRequest::Kind::kReceive:
      received(std::move(done));
      return;
    case BulkRequest::Kind::kLoadKeys:
      return keys_loaded(std::move(done));
    case BulkRequest::Kind::kVerify:
    case BulkRequest::Kind::kLoad:
      loaded(std::move(done));
      return;
    case BulkRequest::Kind::kKeepSkipped:
      if (done.error)
        host_.log(LogLevel::kWarning,
                  fmt::format("Cannot save the skipped command to a file: {}", done.error->message));
      return;
    case BulkRequest::Kind::kAbort:
    case BulkRequest::Kind::kReadNoMore:
    case BulkRequest::Kind::kDiscard:
    case BulkRequest::Kind::kFreeStore:
    case BulkRequest::Kind::kDump:
    case BulkRequest::Kind::kDumpFile:
    case BulkRequest::Kind::kDumpNoMore:
    case BulkRequest::Kind::kIncoming:
    case BulkRequest::Kind::kReadGraph:
    case BulkRequest::Kind::kWriteGraph:
    case BulkRequest::Kind::kKeepGraphs:
      return;
  }
}

}  // namespace redraft::replica
