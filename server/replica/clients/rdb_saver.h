#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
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
// which begins after the request. If the directive is set, a requested save first waits until this node has all
// acknowledged writes, and snapshots are converted to `dbfilename` in `dir`. That file is for other programs; this node
// never reads it.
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
  // Advances the save in progress, and begins one that is requested, scheduled or due.
  void turn();
  // Called when any snapshot has ended.
  void snapshot_over(const std::optional<Error>& error);
  void written(const BulkDone& done);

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
  // A complete snapshot that is to become the RDB file.
  struct Source {
    std::uint64_t index = 0;
    std::uint64_t changes = 0;  // the value of `all_changes` when the snapshot began
    bool ends_save = false;
  };

  void begin_save(bool catches_up);
  void advance_save();
  void end_save(const std::optional<Error>& error);
  void note_outcome(const Source& source, const std::optional<Error>& error);
  [[nodiscard]] bool due() const;
  [[nodiscard]] bool writes_rdb() const { return !settings_.values().save_points.empty(); }
  [[nodiscard]] std::uint64_t all_changes() const { return saved_changes_ + statistics_.changes_since_save; }
  void write_next_piece();
  [[nodiscard]] std::string path() const;

  Group& group_;
  Host& host_;
  const Settings& settings_;
  Statistics& statistics_;
  const Time& now_;

  Stage stage_ = Stage::kNone;
  SnapshotBarrier barrier_;
  std::vector<Saved> clients_;       // wait for the save in progress, or in Stage::kNone for `outcome_`
  std::vector<Saved> next_clients_;  // wait for the next save
  std::optional<Error> outcome_;     // of the last save
  std::uint64_t tried_s_ = 0;        // when a save point last began a save

  std::optional<Source> converting_;
  std::optional<Source> next_;          // a snapshot that was completed during the conversion
  std::uint64_t saved_changes_ = 0;     // the changes since this node's start that the last saved snapshot includes
  std::uint64_t snapshot_changes_ = 0;  // the same for the snapshot in progress
};

}  // namespace redraft::replica
