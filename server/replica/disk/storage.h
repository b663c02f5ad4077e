#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "raft/output.h"
#include "raft/restored.h"
#include "raft/types.h"
#include "server/replica/cluster_id.h"
#include "server/replica/disk/archive/archive_feed.h"
#include "server/replica/disk/directory_stamp.h"
#include "server/replica/disk/disk_reserve.h"
#include "server/replica/disk/log_bounds.h"
#include "server/replica/disk/log_contents.h"
#include "server/replica/disk/log_retention.h"
#include "server/replica/disk/repair_mark.h"
#include "server/replica/disk/unsynced_mark.h"
#include "server/replica/state/fragments.h"
#include "server/replica/state/user_changes.h"
#include "server/store/store.h"
#include "wal/data_directory.h"
#include "wal/log.h"

namespace redraft::replica {

// One piece of work for the log's disk thread. Requests are carried out in order; what gathered during one sync shares
// the next.
struct DiskRequest {
  // What Raft wants written; `Persisted{raft.ticket}` follows when it is durable.
  raft::DiskRequest raft;
  // Commands may be reported when the kernel has them; whatever else is asked for is synced all the same. A request
  // that asks for nothing is a sync.
  bool lazy = false;
  // Forms the cluster: the identity becomes durable.
  std::optional<ClusterId> bootstrap;
  std::uint64_t assigned_node = 0;  // with it, if the cluster gave this directory its id
  bool bootstraps_alone = false;    // with it, if nobody else was asked
  // Deletes the log, the vote and the snapshots, and gives the directory this identity in another group. The writes of
  // earlier requests are discarded too. No later request may be submitted before the result, which has `bootstrapped`
  // set.
  std::optional<wal::Identity> change_group;
  // Read entries anew for a follower that lags behind what is in memory.
  std::optional<raft::LogRead> load;
  // This node's own snapshot of that index is durable.
  std::optional<raft::LogIndex> snapshot_taken;
  // Raft needs no entries below: what the log's bounds do not let stay may go. 0: they say something else than before,
  // or room is wanted.
  std::optional<raft::LogIndex> release_below;
  std::optional<LogBounds> bounds;  // with it: from now on
  bool make_room = false;           // with it: something else found no space, so nothing stays that can be spared
  // Everything that may have been lost is on disk again: this node may vouch for itself from now on.
  bool repaired = false;
  // The state differs from the majority's: at its next start this node takes all of it from a peer.
  bool mark_diverged = false;
};

struct DiskDone {
  raft::Ticket ticket;
  bool no_space = false;     // nothing of it is durable; it is tried again by itself, and reported again when done
  bool low_space = false;    // durable, but on the reserve: no new writes until there is room for it again
  bool unsolicited = false;  // answers no request: news of the disk's room alone
  bool repaired = false;
  bool diverged = false;
  std::optional<std::string> unreadable;  // `load` met damaged records; what and where
  bool bootstrapped = false;
  std::optional<raft::LogRead> load;
  std::vector<raft::Entry> loaded;  // empty: those entries are not there any more
  std::uint64_t log_bytes = 0;
  std::uint64_t log_room = 0;    // for LogBounds::grown_within
  std::uint64_t log_needed = 0;  // see LogRetention::needed_bytes
};

// What a start finds in the directory.
struct Recovered {
  wal::Identity identity;
  raft::Restored restored;
  std::unique_ptr<store::Store> store;
  Fragments fragments;
  std::vector<UserChange> user_changes;  // in `restored.entries`
  std::uint64_t log_bytes = 0;
  std::uint64_t log_room = 0;         // for LogBounds::grown_within
  Repair repair = Repair::kNone;      // with restored.may_vote == false
  bool diverged = false;              // the state and the log were discarded, because the state had diverged
  std::vector<std::string> warnings;  // what was damaged, for the operator
  std::string bootstrap_refusal;      // from Storage::Options
};

// The data directory of one node: identity, vote, log and where its snapshots are. Owned by the disk thread after
// `open` (the simulator calls it inline); `execute` may be called from one thread only.
//
// Errors. kNoSpace is not one: the requests are kept and tried again by the next `execute`. Whatever else `execute`
// returns is final, and the caller ends the process without another word to the disk (storage-faults rows 5, 6).
//
// Damage (rows 2, 8, 9, 15). A node that has peers starts all the same, with what is verified and without a vote, and
// is repaired by them (docs/internals/decisions, "Repair from peers"); one that is alone is kCorrupt and changes
// nothing.
class Storage {
 public:
  struct Options {
    std::uint64_t node = 0;  // 0: whoever the directory says
    bool joins = false;      // a new directory has no id until a cluster gives it one
    std::uint64_t segment_size = std::uint64_t{64} << 20;
    std::uint64_t seed = 0;  // salts, incarnation and hash seed of a new directory
    std::uint32_t databases = 16;
    bool has_peers = false;           // by its settings; what the directory says counts as well
    std::uint64_t reserve_bytes = 0;  // see DiskReserve; 0: none
    ArchiveFeed* archive = nullptr;   // outlives this; null: the log goes to no archive
    std::uint64_t lease_us = 0;       // longest lease this boot promises; later ones wait for it before they vote
    // `recover` keeps this many bytes of the log in memory. The caller reads the rest from disk (long_log.h).
    std::uint64_t replay_memory_max = ~std::uint64_t{0};
    BackgroundJob::Start start_job = {};  // see wal::Options
    std::string bootstrap_refusal = {};   // why no new cluster may begin in this directory; empty if one may
  };

  // Takes the lock, reads or creates the identity, raises the boot number durably.
  [[nodiscard]] static Result<std::unique_ptr<Storage>> open(FileSystem& files, const std::string& directory,
                                                             const Options& options);
  using Progress = std::function<void(std::uint64_t bytes_read, std::uint64_t bytes_total)>;
  // Before `recover`; later ones come with requests.
  void set_bounds(const LogBounds& bounds) { retention_.set_bounds(bounds); }
  // Loads snapshot and log. Once, before anything else.
  [[nodiscard]] Result<std::unique_ptr<Recovered>> recover(const Progress& progress);

  [[nodiscard]] const wal::Identity& identity() const { return identity_; }
  [[nodiscard]] Result<std::vector<DiskDone>> execute(std::vector<DiskRequest> requests);
  // An orderly end: nothing is left that only the kernel has.
  [[nodiscard]] Status end();
  // When nothing is asked: prepares the next segment, carries `synced_to` forward. True when there is no more to do.
  [[nodiscard]] Result<bool> idle();
  // Though something is asked all the time, `idle` should be called: the next segment would be missing.
  [[nodiscard]] bool upkeep_is_late() const { return log_->next_is_late(); }
  // Requests that found no space wait for the next `execute`.
  [[nodiscard]] bool stalled() const { return !stalled_.empty(); }
  // Writes found no space, and the reserve they went on with is not back yet: `idle` is to be called now and then.
  [[nodiscard]] bool reserve_spent() const { return reserve_.spent(); }
  // Once after the reserve was spent or is whole again: for `Replica::disk_done`, though nothing was asked.
  [[nodiscard]] std::optional<DiskDone> space_change();
  // May be asked by any thread.
  [[nodiscard]] ArchiveFeed* archive() const { return options_.archive; }
  [[nodiscard]] FileSystem& files() { return files_; }
  [[nodiscard]] const std::string& snapshot_directory() const { return snapshot_directory_; }

 private:
  Storage(FileSystem& files, wal::DataDirectory directory, Options options);
  [[nodiscard]] Status begin_boot();
  [[nodiscard]] Status load_snapshot_into(Recovered& recovered, const Progress& progress);
  [[nodiscard]] Status mark_lost_log(const raft::SnapshotMetadata& snapshot);
  [[nodiscard]] Result<LogContents> open_log(const raft::SnapshotMetadata& snapshot);
  [[nodiscard]] bool vote_file_reaches(raft::Term term);
  // Term and vote out of the vote file and the log, each standing in for the other. False: both lost them.
  [[nodiscard]] Result<bool> recover_vote(const LogContents& contents, std::vector<std::string>& warnings);
  [[nodiscard]] bool has_peers(const Recovered& recovered, const LogContents& contents) const;
  [[nodiscard]] Status begin_repair(Recovered& recovered, const LogContents& contents, bool vote_known);
  [[nodiscard]] Status read_extent(LogContents& contents);
  // After each sync, before anything is reported: a segment that holds acknowledged records is known to exist.
  [[nodiscard]] Status note_extent();
  // Identity, vote and mark: what has a file of its own.
  [[nodiscard]] Status begin_log();
  [[nodiscard]] Status write_metadata(const DiskRequest& request);
  [[nodiscard]] std::vector<DiskDone> stall(std::vector<DiskRequest> requests);
  [[nodiscard]] Status finish(const DiskRequest& request, DiskDone& done);
  [[nodiscard]] Status append(const std::vector<DiskRequest>& requests);
  [[nodiscard]] Status make_durable(const std::vector<DiskRequest>& requests);
  [[nodiscard]] Status append_records();
  [[nodiscard]] Status write_vote(const raft::HardState& hard_state);
  void load(const raft::LogRead& read, DiskDone& done);
  [[nodiscard]] Status write(const std::vector<DiskRequest>& requests);
  [[nodiscard]] DiskDone report();

  // storage_reset.cc
  [[nodiscard]] Status forget_state();
  [[nodiscard]] Status change_group(const wal::Identity& identity);
  [[nodiscard]] Status resume_group_change();
  [[nodiscard]] Status replace_contents(const wal::Identity& identity);
  void close_files();

  FileSystem& files_;
  wal::DataDirectory directory_;
  Options options_;
  wal::Identity identity_;
  std::string snapshot_directory_;
  std::optional<wal::TwoSlotFile> vote_;
  std::unique_ptr<wal::Log> log_;
  raft::HardState hard_state_;

  EntryPlaces places_;
  DirectoryStamp stamp_;
  std::optional<RepairMark> mark_;
  bool log_is_lost_ = false;  // as `recover` found it: not a single file, and the node is not new
  std::optional<UnsyncedMark> unsynced_;
  bool reported_early_ = false;  // something was, since the last sync
  std::optional<wal::TwoSlotFile>
      extent_;  // the log's newest segment at least: a file that is gone leaves no other trace
  std::uint64_t noted_segment_ = 0;
  DiskReserve reserve_;
  LogRetention retention_;
  bool reported_low_space_ = false;
  std::vector<DiskRequest> stalled_;
  std::vector<wal::Record> records_;
  std::string headers_;
};

}  // namespace redraft::replica
