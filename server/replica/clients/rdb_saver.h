#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "server/replica/clients/reads/snapshot_barrier.h"
#include "server/replica/host.h"
#include "server/replica/settings/settings.h"
#include "server/replica/statistics.h"

namespace redraft::replica {

class Group;
struct BulkDone;

// Runs saves: SAVE, BGSAVE and the save points of Redis's `save` directive. Each save takes a snapshot of its own,
// which begins after the request, and converts it to `dbfilename` in `dir`. That file is for other programs; this node
// never reads it. A requested save first waits until this node has all acknowledged writes. LASTSAVE changes only when
// the file is complete, so automatic snapshots do not change it.
class RdbSaver {
 public:
  using Saved = std::function<void(const std::optional<Error>&)>;

  // All arguments must outlive this object.
  RdbSaver(Group& group, Host& host, const Settings& settings, Statistics& statistics, const Time& now)
      : group_(group), host_(host), settings_(settings), statistics_(statistics), now_(now) {}

  // Begins a save in the background. Requires that none is in progress.
  void save_in_background();
  // Begins a save, after the one in progress if there is one. `saved` is called from `turn` when the save has ended.
  void save(Saved saved);
  // Like `save`, but `saved` needs only the snapshot, which needs no leader.
  void take_snapshot(Saved saved) { next_clients_.push_back(std::move(saved)); }
  // Advances the save in progress, and begins one that is requested, scheduled or due.
  void turn();
  // Called when any snapshot has ended.
  void snapshot_over(const std::optional<Error>& error);
  void written(const BulkDone& done);
  // Called when the state has come from a snapshot, whose changes this node has not counted.
  void state_replaced() { ++statistics_.changes_since_save; }

  [[nodiscard]] bool has_clients() const { return !clients_.empty() || !next_clients_.empty(); }
  // Returns true if `turn` must be called again soon, although no event may come.
  [[nodiscard]] bool polls() const;

 private:
  // The progress of the save in progress.
  enum class Stage : std::uint8_t {
    kNone,
    kCatchingUp,
    kWaiting,  // for the end of a snapshot that began too early
    kSnapshot,
    kConverting,
  };
  // The reason for a save, in ascending order of what it requires.
  enum class Purpose : std::uint8_t { kSnapshotOnly, kSavePoint, kRequested };

  void begin_save(Purpose purpose);
  void advance_save();
  void end_save(const std::optional<Error>& error);
  void note_outcome(const std::optional<Error>& error);
  [[nodiscard]] bool due() const;
  void write_next_piece();

  Group& group_;
  Host& host_;
  const Settings& settings_;
  Statistics& statistics_;
  const Time& now_;

  bool has_started_ = false;
  Stage stage_ = Stage::kNone;
  SnapshotBarrier barrier_;
  std::vector<Saved> clients_;       // wait for the save in progress, or in Stage::kNone for `outcome_`
  std::vector<Saved> next_clients_;  // wait for the next save
  std::optional<Error> outcome_;     // of the last save
  std::uint64_t tried_s_ = 0;        // when a save point last began a save

  Purpose purpose_ = Purpose::kSnapshotOnly;
  Purpose next_purpose_ = Purpose::kSnapshotOnly;  // for `next_clients_`
  std::uint64_t snapshot_index_ = 0;
  std::uint64_t snapshot_changes_ = 0;  // the part of `changes_since_save` that the snapshot includes
  std::string path_;                    // fixed for each save, because CONFIG SET can change `dbfilename`
};

}  // namespace redraft::replica
