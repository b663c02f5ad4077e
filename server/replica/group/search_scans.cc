#include "server/replica/group/search_scans.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "base/check.h"
#include "base/out_of_memory.h"
#include "server/commands/memory/transient_memory.h"

namespace redraft::replica {
namespace {

// The clock is read after this many steps, about 0.1 ms. The number of such slices in an event loop iteration is
// limited too, because the simulator's clock does not advance within one.
constexpr std::size_t kSearchSliceSteps = 2000;
constexpr std::size_t kSearchSlicesPerTurn = 64;
constexpr std::uint64_t kSearchTurnMin_us = 150;
// A node that has had no leader for this long may be cut off from a cluster that continues without it.
constexpr std::uint64_t kLeaderlessUntilBehind_us = 5'000'000;
// A follower indexes at once for this long after a search, because the next search would have to wait.
constexpr std::uint64_t kEagerAfterSearch_us = 10'000'000;

}  // namespace

void SearchScans::attach(store::Store& store) {
  indexes_.attach(store);
  behind_since_round_ = group_.reads().passed();
}

// Entries that a node applies late may create indexes which the other nodes have long built.
bool SearchScans::has_caught_up() const {
  if (settings_.values().read_mode != ReadMode::kStale) return group_.reads().passed() > *behind_since_round_;
  return has_applied_its_log();
}

bool SearchScans::has_applied_its_log() const {
  return group_.has_replayed_log() && barriers_can_pass() && group_.state().applied() >= group_.raft()->commit_index();
}

void SearchScans::track_lag() {
  if (barriers_can_pass()) {
    leaderless_since_us_.reset();
  } else if (!leaderless_since_us_) {
    leaderless_since_us_ = now_.monotonic_us;
  }
  if (indexes_.building()) return;
  if (leaderless_since_us_ && now_.monotonic_us >= *leaderless_since_us_ + kLeaderlessUntilBehind_us) {
    behind_since_round_ = group_.reads().passed();
  } else if (behind_since_round_ && has_caught_up()) {
    behind_since_round_.reset();
  }
}

std::uint64_t SearchScans::bytes_max() const {
  const commands::MemoryLimit& limit = group_.memory_limit();
  const MachineMemory& machine = group_.machine_memory();
  return std::min(limit.bytes == 0 ? commands::kNoTransientMax : limit.transient_max(),
                  machine.known() ? machine.budget() / 2 : commands::kNoTransientMax);
}

SearchScans::Id SearchScans::start(std::vector<std::string> command, std::string statistics, Ending ending,
                                   Reached reached, Done done) {
  Job& job = jobs_[++last_id_];
  job.command = std::move(command);
  job.statistics = std::move(statistics);
  const std::vector<std::string_view> arguments(job.command.begin(), job.command.end());
  if (const commands::Command* const known = commands::find_command(arguments)) {
    job.read = group_.poison().reads().identify(known->id, 0, arguments);
  }
  job.done = std::move(done);
  job.ending = ending;
  job.reached = std::move(reached);
  await_barrier(job);
  return last_id_;
}

void SearchScans::finish(Id id) {
  Job& job = jobs_.at(id);
  ensure(job.ending == Ending::kOnRequest, "only an open scan is asked to end");
  job.ending = Ending::kAtOnce;
  if (job.scan) job.scan->keep_open(false);
  await_barrier(job);
}

SearchScans::Id SearchScans::scan_and_merge(const commands::PreparedSearch& search, const PoisonReads::SlicedRead& read,
                                            Merged merged) {
  const Id id = ++last_id_;
  const auto at = jobs_.try_emplace(id).first;
  at->second.merged = std::move(merged);
  at->second.read = read;
  at->second.request = search.request;
  at->second.scan.emplace(group_, indexes_, now_, search, true);
  if (!first_slices_) first_slices_.emplace(host_, kSearchTurnMin_us);
  if (!first_slices_->over()) advance(at);
  return id;
}

SearchScans::Id SearchScans::merge(const commands::PreparedSearch& search, const PoisonReads::SlicedRead& read,
                                   std::vector<std::string> results, Merged merged) {
  Job& job = jobs_[++last_id_];
  job.merged = std::move(merged);
  job.read = read;
  job.request = search.request;
  job.merge = search.request->begin_merge(std::move(results));
  job.admitted = true;  // its memory is in use already
  ++admitted_;
  return last_id_;
}

void SearchScans::cancel(Id id) {
  if (const auto at = jobs_.find(id); at != jobs_.end()) static_cast<void>(remove(at));
}

SearchScans::Job SearchScans::remove(Jobs::iterator at) {
  if (at->second.admitted) --admitted_;
  if (&at->second == only_long_job_) only_long_job_ = nullptr;
  return std::move(jobs_.extract(at).mapped());
}

// ---- Read barriers

std::uint64_t SearchScans::begin_barrier() {
  const bool is_stale = settings_.values().read_mode == ReadMode::kStale && group_.has_replayed_log();
  return is_stale ? group_.reads().passed() : group_.reads().join(kNoSession);
}

bool SearchScans::barriers_can_pass() const {
  return (group_.raft_leads() || group_.leader_known()) && !group_.halted() && !group_.removed() && !group_.diverged();
}

void SearchScans::rounds_cancelled() {
  for (auto& [id, job] : jobs_) {
    if (!job.lost_barrier && job.round > group_.reads().passed()) await_barrier(job);
  }
}

void SearchScans::await_barrier(Job& job) {
  job.lost_barrier = !barriers_can_pass();
  if (!job.lost_barrier) job.round = begin_barrier();
}

// ---- Slices

bool SearchScans::can_advance(const Job& job) const {
  if (job.lost_barrier) return true;
  if (job.round > group_.reads().passed() || group_.lacks_keys()) return false;
  if (job.is_long && !job.admitted && admitted_ >= kLongSearchesMax) return false;
  if (only_long_job_ != nullptr && (job.is_long || job.admitted)) return &job == only_long_job_;
  return job.merge != nullptr || !job.scan || job.scan->can_advance();
}

bool SearchScans::work_is_left() const {
  return indexes_.work_is_left() || graphs_.work_is_left() ||
         std::ranges::any_of(jobs_, [this](const auto& job) { return can_advance(job.second); });
}

void SearchScans::turn() {
  first_slices_.reset();
  if (!jobs_.empty()) end_laziness();
  const bool is_lazy = !group_.raft_leads() && now_.monotonic_us >= eager_until_us_ && !graphs_.has_graphs();
  indexes_.set_lazy(is_lazy, now_.monotonic_us);
  indexes_.catch_up();
  if (indexes_.work_is_left()) build();
  memory_.measure();
  if (!indexes_.building()) group_.state().record().note_indexes_complete();
  track_lag();
  graphs_.turn(has_applied_its_log());
  const std::optional<std::uint64_t> interrupted_us = std::exchange(interrupted_us_, std::nullopt);
  if (jobs_.empty()) return;
  check_memory();
  // Searches get as much time as all other work took. Single commands then wait little, and searches do not starve.
  const std::uint64_t others_us = interrupted_us ? host_.monotonic_us() - *interrupted_us : 0;
  const Slice slice(host_, std::clamp(others_us, kSearchTurnMin_us, Slice::kLength_us));
  for (std::size_t slices = 0, passed_over = 0; passed_over < jobs_.size() && slices < kSearchSlicesPerTurn;) {
    auto at = jobs_.upper_bound(last_advanced_);
    if (at == jobs_.end()) at = jobs_.begin();
    last_advanced_ = at->first;
    ++passed_over;
    if (!can_advance(at->second)) continue;
    advance(at);
    if (slice.over()) {
      if (work_is_left()) interrupted_us_ = host_.monotonic_us();
      return;
    }
    ++slices;
    passed_over = 0;
  }
}

void SearchScans::check_memory() {
  const Job* oldest = nullptr;
  std::size_t bytes = 0;
  for (const auto& [id, job] : jobs_) {
    if (job.merge == nullptr) continue;
    if (oldest == nullptr) oldest = &job;
    bytes += job.merge->memory();
  }
  only_long_job_ = bytes > kMergeBytesMax ? oldest : nullptr;
}

void SearchScans::build() {
  const Slice slice(host_);
  for (std::size_t slices = 0; slices < kSearchSlicesPerTurn && indexes_.work_is_left(); ++slices) {
    indexes_.work(kSearchSliceSteps);
    if (slice.over()) return;
  }
}

void SearchScans::end_laziness() {
  eager_until_us_ = now_.monotonic_us + kEagerAfterSearch_us;
  indexes_.set_lazy(false, now_.monotonic_us);
}

void SearchScans::advance(Jobs::iterator at) {
  end_laziness();
  indexes_.catch_up();
  const std::uint64_t begin_ns = host_.measure_ns();
  std::string result;
  Result<search::Progress> progress = search::Progress::kMore;
  try {
    const OnOutOfMemory only_a_read(OnOutOfMemory::kThrow);
    const RunningRead slice(group_.poison().reads(), at->second.read);
    progress =
        slice.refused() ? Error{ErrorCode::kInvalid, std::string(PoisonReads::kError)} : run_slice(at->second, result);
  } catch (const std::exception& error) {
    progress = Error{ErrorCode::kInvalid, std::string("ERR ") + error.what()};
  }
  at->second.work_ns += host_.measure_ns() - begin_ns;
  if (progress && *progress == search::Progress::kMore) {
    admit_or_restart(at->second);
    return report_milestone(at->second);
  }
  Job job = remove(at);
  if (job.done) group_.poison().reads().completed(job.read.id);
  if (job.done && !progress) return job.done(progress.error(), {});
  if (job.done) return job.done(std::move(result), job.scan->served_slots());
  progress ? job.merged(std::move(job.merge), job.work_ns) : job.merged(progress.error(), job.work_ns);
}

// A job without a merge leaves its partial result in `result`.
Result<search::Progress> SearchScans::run_slice(Job& job, std::string& result) {
  if (job.lost_barrier) return Error{ErrorCode::kIo, "CLUSTERDOWN The node that runs the search has no leader"};
  if (job.merge != nullptr) return job.merge->advance(kSearchSliceSteps);
  if (!job.scan) {
    if (const Status prepared = prepare(job); !prepared) return prepared.error();
  }
  const Result<search::Progress> progress = job.scan->advance(kSearchSliceSteps);
  if (!progress && progress.error().code == IndexScan::kOutdated && job.done) {
    job.scan.reset();
    return search::Progress::kMore;
  }
  if (!progress || *progress == search::Progress::kMore) return progress;
  result = job.scan->take_result();
  if (result.size() > bytes_max()) return Error{ErrorCode::kNoSpace, std::string(commands::kOverTransientMax)};
  if (job.done) return progress;
  std::vector<std::string> results;
  results.push_back(std::move(result));
  job.merge = job.request->begin_merge(std::move(results));
  return job.merge->advance(kSearchSliceSteps);
}

Status SearchScans::prepare(Job& job) {
  const std::vector<std::string_view> arguments(job.command.begin(), job.command.end());
  const commands::Command* const command = commands::find_command(arguments);
  if (command == nullptr || !commands::scans_index(command->id) || !commands::arity_fits(*command, arguments.size())) {
    return Error{ErrorCode::kInvalid, "ERR The command does not scan an index"};
  }
  Result<commands::PreparedSearch> search =
      commands::prepare_search(*group_.state().store(), indexes_, command->id, arguments, bytes_max(), job.statistics);
  if (!search) return search.error();
  job.scan.emplace(group_, indexes_, now_, *std::move(search), false);
  job.scan->keep_open(job.ending == Ending::kOnRequest);
  return redraft::Done{};
}

// Decides about a job that needs another slice.
void SearchScans::admit_or_restart(Job& job) {
  if (!job.scan) return;
  // A scan that has caught up waits for other shards, whose scans may be waiting for admission behind such scans too.
  if (job.scan->has_caught_up()) {
    if (std::exchange(job.admitted, false)) --admitted_;
    job.is_long = false;
    return;
  }
  if (job.admitted) return;
  // A search that waits for its index or for an entry does not keep the others from running.
  const bool waits = job.merge == nullptr && !job.scan->can_advance();
  job.is_long = job.is_long || !waits;
  job.admitted = !waits && admitted_ < kLongSearchesMax;
  if (job.admitted) {
    ++admitted_;
  } else {
    job.merge.reset();
    job.scan->restart();
  }
}

void SearchScans::report_milestone(Job& job) {
  if (!job.reached || !job.scan) return;
  const Milestone milestone = job.scan->is_final()        ? Milestone::kFinal
                              : job.scan->has_caught_up() ? Milestone::kCaughtUp
                                                          : Milestone::kNone;
  if (milestone <= job.milestone) return;
  job.milestone = milestone;
  const Reached reached = job.reached;  // a copy, because the call may destroy the job
  reached(milestone);
}

}  // namespace redraft::replica
