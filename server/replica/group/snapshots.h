#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "raft/input.h"
#include "raft/output.h"
#include "server/replica/disk/log_bounds.h"
#include "server/replica/disk/log_contents.h"
#include "server/replica/disk/snapshot_files.h"
#include "server/replica/group/machine_memory.h"
#include "server/replica/group/snapshot_pace.h"
#include "server/replica/group/transfer_window.h"
#include "server/replica/host.h"
#include "server/replica/peers/peers.h"
#include "server/replica/settings/settings.h"

namespace redraft::replica {

struct DiskDone;

// The event loop's side of snapshots: it decides when to take one, iterates over the keyspace in slices, and transfers
// snapshots to and from other nodes. SnapshotFiles reads and writes the files on the bulk thread (architecture,
// section 5).
class Snapshots {
 public:
  // The services that snapshots need from the node. Called from `turn`, `raft_wants`, `bulk_done` and `frame` only.
  class Node {
   public:
    virtual ~Node() = default;
    [[nodiscard]] virtual store::Store& live_store() = 0;
    [[nodiscard]] virtual MachineMemory& machine_memory() = 0;
    [[nodiscard]] virtual const Fragments& live_fragments() const = 0;
    // Returns the metadata of the state that is applied now.
    [[nodiscard]] virtual raft::SnapshotMetadata present_state() const = 0;
    virtual void queue_raft_input(raft::Input input) = 0;
    virtual bool send_bulk(std::uint64_t to, std::string header, SharedBytes bytes) = 0;
    // Reports the end of a snapshot, so that clients that wait in SAVE get their reply.
    virtual void snapshot_over(const std::optional<Error>& error) = 0;
    // Whether a snapshot of that entry, which a member sends after `fetch`, may replace the state.
    [[nodiscard]] virtual bool may_fetch(raft::LogIndex index, raft::Term term) = 0;
    // Whether this node's state is fit for a member that asks for it with `fetch`.
    [[nodiscard]] virtual bool may_serve_fetch() const = 0;
  };

  Snapshots(Host& host, const Settings& settings, const Peers& peers, Node& node)
      : host_(host), settings_(settings), peers_(peers), node_(node) {}

  void start(raft::LogIndex index, std::uint64_t log_bytes, std::uint64_t log_room);
  // Takes the sizes of the log from a report of the disk thread.
  void note_log(const DiskDone& done);
  // Returns true while new writes must wait for the snapshot, so that the log stays within its limit.
  [[nodiscard]] bool holds_writes(std::uint64_t in_flight_bytes) const;
  // The node's other work, for which SnapshotPace slows a snapshot down.
  struct Load {
    std::uint64_t served = 0;  // any counter that grows with client commands
    bool hurry = false;        // a client or a follower waits for the snapshot
  };
  // Call it every turn, between entries. Begins a snapshot if one is due, and continues the iteration and transfers.
  void turn(Time now, const Load& load);
  // Counts an applied entry towards the next snapshot.
  void applied(std::size_t payload_bytes) {
    ++entries_since_;
    bytes_since_ += entry_size_on_disk(payload_bytes);
  }
  // Requests a snapshot as soon as possible, so that the log can be compacted.
  void want_soon() { wanted_ = true; }
  // Like want_soon, but also if nothing was applied since the last snapshot.
  void want_again() {
    wanted_ = true;
    entries_since_ += entries_since_ == 0 ? 1 : 0;
  }
  // Begins no automatic snapshot before that time.
  void postpone_until(std::uint64_t monotonic_us);
  // Begins a snapshot for SAVE or BGSAVE. Returns kInvalid if one is in progress.
  [[nodiscard]] Status begin(Time now);
  // Ends the snapshot in progress with `error`, unless its file is already being completed. Call it between entries.
  void cancel(const Error& error);
  // Asks any member for a snapshot that includes the entry `index`, which this node cannot apply itself. The transfer
  // bypasses Raft, since the log here has all entries. Call it again until the snapshot is installed.
  void fetch(std::uint64_t from, raft::LogIndex index);
  void raft_wants(const raft::Output& output);
  // Stops transfers to nodes that are not in `configuration` (pitfall E8).
  void follow(const raft::Configuration& configuration, raft::NodeId self);
  void bulk_done(BulkDone done);
  void frame(std::uint64_t from, const SharedBytes& frame);

  [[nodiscard]] bool taking() const { return taking_.has_value(); }
  [[nodiscard]] bool receiving() const { return receiving_.has_value(); }
  [[nodiscard]] bool busy() const {
    return taking_.has_value() || !sending_.empty() || receiving_.has_value() || awaits_keys();
  }
  [[nodiscard]] raft::LogIndex index() const { return index_; }
  // Returns the state loaded from a received snapshot once Raft has accepted it, and null otherwise.
  [[nodiscard]] std::unique_ptr<LoadedSnapshot> take_installed() {
    keys_ = Keys::kPresent;
    return std::move(installed_);
  }
  [[nodiscard]] bool has_installed() const { return installed_ != nullptr; }
  // A snapshot that does not fit beside the live state is first only verified. The node drops its keys and calls
  // `await_keys`, and the snapshot is loaded when they are freed.
  [[nodiscard]] bool must_load_keys(raft::LogIndex applied) const {
    return installed_ != nullptr && installed_->store == nullptr && installed_->metadata.index > applied;
  }
  void await_keys() { keys_ = Keys::kDropped; }
  [[nodiscard]] bool awaits_keys() const { return keys_ != Keys::kPresent; }
  // Returns false while the incomplete requests and stored replies in the state are too large to be copied.
  [[nodiscard]] bool can_copy_requests() const;
  // The state from `take_installed` has replaced the live one.
  void swapped_in(const raft::SnapshotMetadata& metadata);
  void drop_walk();  // the live store is about to be replaced

  std::uint64_t log_bytes = 0;

 private:
  enum class Keys : std::uint8_t { kPresent, kDropped, kLoading };
  struct Taking {
    raft::SnapshotMetadata metadata;
    bool walked = false;
    std::size_t unwritten_bytes = 0;
    std::uint64_t entries = 0;  // log entries since the previous snapshot; `bytes` is their size
    std::uint64_t bytes = 0;
    std::uint64_t log_needed = 0;  // the lowest `log_needed_` since the start
  };
  struct Sending {
    raft::SnapshotMetadata metadata;
    TransferWindow window;
    bool fetched = false;        // the receiver requested the transfer, not Raft
    std::uint64_t heard_us = 0;  // when the receiver last answered
  };
  struct Receiving {
    std::uint64_t from = 0;
    raft::SnapshotMetadata metadata;
    std::uint32_t writing = 0;  // pieces that the bulk thread has not stored yet
    bool loading = false;
    bool told = false;  // the start of the transfer was logged
    std::uint64_t heard_us = 0;
    bool fetched = false;  // this node has asked for it, and Raft does not know of it
  };

  void submit_bounds();
  void make_room();
  void advise_larger_log();
  void walk(const Load& load);
  void submit_gathered();
  void submit_write(BulkRequest request);
  void end_walk();
  void submit_copies();
  void keys_loaded(BulkDone done);
  [[nodiscard]] std::uint64_t interval_bytes() const;
  [[nodiscard]] std::uint64_t interval_entries() const;
  [[nodiscard]] double log_share() const;
  [[nodiscard]] bool due() const;
  [[nodiscard]] bool can_be_postponed() const;
  void send(std::uint64_t to, Sending& sending);
  void end_sending(std::uint64_t to);
  void note_durable(const raft::SnapshotMetadata& metadata);
  void serve_fetch(std::uint64_t to, raft::LogIndex index);
  void took(BulkDone done);
  void read(BulkDone done);
  void received(BulkDone done);
  void loaded(BulkDone done);
  void give_up_receiving();

  Host& host_;
  const Settings& settings_;
  const Peers& peers_;
  Node& node_;
  Time now_;
  raft::LogIndex index_;  // of the newest durable snapshot
  LogBounds bounds_;      // the bounds last submitted to the disk thread
  std::uint64_t log_room_ = 0;
  std::uint64_t log_needed_ = 0;  // see LogRetention::needed_bytes
  std::uint64_t data_bytes_ = 0;  // the size of the data in memory just after the snapshot at `data_index_`
  raft::LogIndex data_index_;
  std::uint64_t entries_since_ = 0;
  std::uint64_t bytes_since_ = 0;
  std::uint64_t begun_us_ = 0;        // when the last snapshot began
  std::uint64_t retry_at_us_ = 0;     // after a failure
  std::uint64_t often_until_us_ = 0;  // a snapshot that begins before this time counts as frequent
  std::uint64_t advise_at_us_ = 0;    // the earliest time for the next warning
  bool wanted_ = false;
  bool is_in_walk_ = false;
  double first_share_ = 1;  // the first snapshot is due after this fraction of the usual interval
  std::optional<Taking> taking_;
  std::uint64_t attempt_ = 0;                 // counts the snapshots that have begun
  std::string gathered_;                      // serialized data that does not fill a chunk yet
  std::size_t submitted_ = 0;                 // all bytes that have left gathered_
  SnapshotPace pace_;                         // of `taking_`
  std::uint64_t served_ = 0;                  // Load::served in the previous turn
  std::uint64_t applied_ = 0;                 // entries_since_ in the previous turn
  std::map<std::uint64_t, Sending> sending_;  // by node
  std::optional<Receiving> receiving_;
  std::unique_ptr<LoadedSnapshot> offered_;  // reported to Raft, but not accepted yet
  std::unique_ptr<LoadedSnapshot> installed_;
  Keys keys_ = Keys::kPresent;
};

}  // namespace redraft::replica
