#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "server/commands/search/prepared_search.h"
#include "server/replica/group/graph_builder.h"
#include "server/replica/group/index_memory.h"
#include "server/replica/group/index_scan.h"
#include "server/replica/slice.h"

namespace redraft::replica {

// Owns this node's search indexes, and runs their builds, scans and merges (search/request.h) in slices of the event
// loop, on a leader or a follower. Every search gets one short slice at once. Only a few of those that need more keep
// their progress, and the others wait without it, which bounds the memory of concurrent searches.
class SearchScans {
 public:
  using Id = std::uint64_t;
  // Receives the partial result and the slots that it covers, or an error line. It may start and cancel scans.
  using Done = std::function<void(Result<std::string>, const store::SlotSet& slots)>;
  // Receives the finished merge, or an error line, and the time that was spent on the search.
  using Merged = std::function<void(Result<std::unique_ptr<search::Merge>>, std::uint64_t work_ns)>;
  enum class Milestone : std::uint8_t {
    kNone,
    kCaughtUp,  // an open scan has all hits, and needs little time to end
    kFinal,     // later entries do not change the result, but it still has to be encoded
  };
  // Is told of each milestone once, unless the scan ends in the same slice. It may start and cancel scans.
  using Reached = std::function<void(Milestone)>;
  enum class Ending : std::uint8_t { kAtOnce, kOnRequest };

  static constexpr std::size_t kLongSearchesMax = 8;
  // While the merges together hold more than this, the oldest merge is the only long search that continues.
  static constexpr std::size_t kMergeBytesMax = std::size_t{512} << 20;

  // All arguments must outlive this object.
  SearchScans(const Settings& settings, Host& host, Group& group, const Time& now)
      : settings_(settings), host_(host), group_(group), now_(now), indexes_(group.state().breather(), [&host] {
          return host.process().usable_memory_bytes;
        }) {}

  [[nodiscard]] search::Indexes& indexes() { return indexes_; }
  [[nodiscard]] const IndexMemory& memory() const { return memory_; }
  // Call this after entries were applied.
  void catch_up() {
    indexes_.catch_up();
    memory_.measure();
  }
  [[nodiscard]] GraphBuilder& graphs() { return graphs_; }
  // Rebuilds all indexes from the store, at the start and after a snapshot was installed.
  void attach(store::Store& store);
  // Returns true while the node builds indexes because of `attach`, or for entries that it applies late. The
  // build after an FT.CREATE that all nodes apply at the same time does not count.
  [[nodiscard]] bool rebuilding() const { return behind_since_round_ && indexes_.building(); }
  // Returns how much memory one search may use.
  [[nodiscard]] std::uint64_t bytes_max() const;

  // Waits for a read barrier and for the index to be complete, scans, and calls `done` once, never from inside `start`.
  // `command` is a whole FT.SEARCH, FT.AGGREGATE, FT.TAGVALS or FT.INFO. Permissions are not checked.
  // `statistics` is for commands::prepare_search. With Ending::kOnRequest, the scan stays open until `finish`.
  Id start(std::vector<std::string> command, std::string statistics, Ending ending, Reached reached, Done done);
  // Lets an open scan end, after another read barrier.
  void finish(Id id);
  // Scans and merges a search that has passed its barrier. `merged` may be called from inside this function. It gets
  // IndexScan::kOutdated if the index is dropped or altered.
  Id scan_and_merge(const commands::PreparedSearch& search, const PoisonReads::SlicedRead& read, Merged merged);
  // Merges the partial results of several shards. `merged` is never called from inside this function.
  Id merge(const commands::PreparedSearch& search, const PoisonReads::SlicedRead& read,
           std::vector<std::string> results, Merged merged);
  // Ends a search without calling its callback. Does nothing if the search has ended.
  void cancel(Id id);

  // Returns the ReadIndex round after which a read that begins now may run.
  [[nodiscard]] std::uint64_t begin_barrier();
  // Returns true if this node can expect a ReadIndex round to pass.
  [[nodiscard]] bool barriers_can_pass() const;
  // Called after a change of leadership has cancelled the ReadIndex rounds.
  void rounds_cancelled();

  // Gives the builds and the searches one slice each. Call it once per event loop iteration.
  void turn();
  [[nodiscard]] bool work_is_left() const;

 private:
  struct Job {
    std::vector<std::string> command;  // of `start`, which parses it after the barrier
    std::string statistics;
    PoisonReads::SlicedRead read;
    std::uint64_t round = 0;
    bool lost_barrier = false;
    Ending ending = Ending::kAtOnce;
    Milestone milestone = Milestone::kNone;
    Reached reached;
    Done done;
    Merged merged;
    std::shared_ptr<const search::Request> request;
    std::optional<IndexScan> scan;
    std::unique_ptr<search::Merge> merge;
    std::uint64_t work_ns = 0;
    bool is_long = false;   // its first slice was not enough
    bool admitted = false;  // it counts in `admitted_`
  };
  using Jobs = std::map<Id, Job>;

  [[nodiscard]] bool has_applied_its_log() const;
  [[nodiscard]] bool has_caught_up() const;
  void track_lag();
  [[nodiscard]] bool can_advance(const Job& job) const;
  void advance(Jobs::iterator at);
  [[nodiscard]] Result<search::Progress> run_slice(Job& job, std::string& result);
  [[nodiscard]] Status prepare(Job& job);
  void await_barrier(Job& job);
  void admit_or_restart(Job& job);
  void report_milestone(Job& job);
  [[nodiscard]] Job remove(Jobs::iterator at);
  void check_memory();
  void build();
  void end_laziness();

  const Settings& settings_;
  Host& host_;
  Group& group_;
  const Time& now_;
  search::Indexes indexes_;
  IndexMemory memory_{host_, group_, indexes_, now_};
  GraphBuilder graphs_{settings_, host_, group_, indexes_};
  // The newest ReadIndex round that had passed when the node fell behind, which it does at `attach` and when it has no
  // leader for long. It is reset once the node has caught up and built all indexes.
  std::optional<std::uint64_t> behind_since_round_;
  std::optional<std::uint64_t> leaderless_since_us_;
  std::uint64_t eager_until_us_ = 0;  // a follower does not index lazily before this time

  Jobs jobs_;
  Id last_id_ = 0;
  Id last_advanced_ = 0;  // the jobs take turns
  std::size_t admitted_ = 0;
  const Job* only_long_job_ = nullptr;           // set while the merges exceed kMergeBytesMax
  std::optional<std::uint64_t> interrupted_us_;  // when the previous turn ran out of time
  std::optional<Slice> first_slices_;            // the time for the searches that begin in this event loop iteration
};

}  // namespace redraft::replica
