#include "server/replica/clients/search/searches.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "base/out_of_memory.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/shards/shard_access.h"
#include "server/replica/shards/services/remote_scans.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kSearchTimeoutMax_ms = std::uint64_t{1} << 40;  // longer ones would overflow

}  // namespace

Searches::Searches(const ClientServices& services)
    : ClientComponent(services), scans_(services.settings, services.host, services.group, services.now) {}

bool Searches::run(Session& session, Pending& head, Arguments arguments) {
  const resp::Writer::Deferred start = session.writer().defer();
  const std::size_t begin = session.output().size();
  std::uint64_t begin_ns = host_.measure_ns();
  std::uint64_t earlier_ns = 0;
  try {
    const OnOutOfMemory only_a_read(OnOutOfMemory::kThrow);
    PoisonReads& poison_reads = group_.poison().reads();
    const PoisonReads::SlicedRead read = poison_reads.identify(head.command->id, head.db, arguments);
    // DEBUG POISON ends the node in a slice of the scan, which is the harder case to recover from.
    const PoisonReads::SlicedRead here{read.id, read.trapped && !commands::scans_index(head.command->id)};
    const RunningRead slice(poison_reads, here);
    if (slice.refused()) {
      session.writer().error(PoisonReads::kError);
    } else if (!answer(session, head, arguments, read, earlier_ns)) {
      return false;
    }
    poison_reads.completed(read.id);
  } catch (const std::exception& error) {
    session.writer().rollback(start);
    session.writer().error(std::string("ERR ") + error.what());
  }
  if (session.writer().omits()) {
    session.writer().rollback(start);
    session.writer().error(commands::kOverFreeMemory);
  }
  begin_ns -= std::min(begin_ns, earlier_ns);
  output_.executed(session, *head.command, arguments, begin_ns, session.output_from(begin));
  return true;
}

// `work_ns` receives the time that was spent on the search before this call.
bool Searches::answer(Session& session, Pending& head, Arguments arguments, const PoisonReads::SlicedRead& read,
                      std::uint64_t& work_ns) {
  resp::Writer& reply = session.writer();
  if (head.db != 0) return reply.error(commands::kSearchDatabaseError), true;
  if (commands::is_removed_shard(state_.store()->shards())) return reply.error(commands::kRemovedShardError), true;
  if (!commands::scans_index(head.command->id)) {
    cursors_.run(session.login.user_id, head.command->id, arguments, reply);
    return true;
  }
  auto found = running_.find(session.id());
  if (found != running_.end()) work_ns = found->second.work_ns;
  const auto is_outdated = [](const auto& outcome) {
    return !*outcome && outcome->error().code == IndexScan::kOutdated;
  };
  if (found == running_.end() || (found->second.outcome && is_outdated(found->second.outcome))) {
    const Status begun = begin(session, read, arguments);
    if (!begun) return reply.error(begun.error().message), true;
    found = running_.find(session.id());
  }
  Running& running = found->second;
  if (!running.outcome) {
    head.blocked = running.waits = true;
    return false;
  }
  if (!*running.outcome) return reply.error(running.outcome->error().message), true;
  std::unique_ptr<search::Merge>& merge = running.outcome->value();
  if (running.search.request->cursor().rows == 0) {
    merge->write(reply, ~std::size_t{0});
  } else {
    cursors_.open(session.login.user_id, running.search, std::move(merge), reply);
  }
  return true;
}

Status Searches::begin(const Session& session, const PoisonReads::SlicedRead& read, Arguments command) {
  const commands::CommandId id = read.id.command;
  Result<commands::PreparedSearch> search =
      commands::prepare_search(*state_.store(), indexes(), id, command, scans_.bytes_max());
  if (!search) return search.error();
  Running& running = running_[session.id()];
  running.outcome.reset();
  running.search = *std::move(search);
  running.read = read;
  const std::uint64_t timeout_ms = std::min(running.search.request->timeout_ms(), kSearchTimeoutMax_ms);
  if (timeout_ms != 0 && running.until_us == 0) running.until_us = now_.monotonic_us + timeout_ms * 1000;
  const store::Store& store = *state_.store();
  running.is_sole = !store.shards().several;
  if (running.is_sole) {
    running.job = scans_.scan_and_merge(running.search, read, receiver(session.id()));
  } else {
    std::vector<std::string> storage;
    running.definition = definition_digest(store, running.search.index);
    running.gathering = std::make_unique<ShardScans>(
        *calls_, stamps_, store::encode(store.shards().self, self_.node, self_.boot, ++last_gathered_),
        commands::resolved_search(store, id, running.search.index, command, storage), running.definition,
        scans_.bytes_max(), running.search.uses_statistics);
  }
  return Done{};
}

SearchScans::Merged Searches::receiver(SessionId session) {
  return [this, session](Result<std::unique_ptr<search::Merge>> outcome, std::uint64_t work_ns) {
    Running& running = running_.at(session);
    // A group that has become one of several shards meanwhile may have given slots away.
    if (outcome && running.is_sole && state_.store()->shards().several) outcome = Error{IndexScan::kOutdated, {}};
    running.outcome = std::move(outcome);
    running.work_ns += work_ns;
    if (std::exchange(running.waits, false)) ended_.push_back(session);
  };
}

void Searches::gather() {
  for (auto& [session, running] : running_) {
    if (running.gathering != nullptr) gather(session, running);
  }
}

void Searches::gather(SessionId session, Running& running) {
  if (definition_digest(*state_.store(), running.search.index) != running.definition) {
    // The search starts again, after a new read barrier.
    stop_work(running);
    receiver(session)(Error{IndexScan::kOutdated, {}}, 0);
    Pending& request = sessions_.find(session)->pending.front();
    request.batch = 0;
    request.round = group_.reads().join(session);
    return;
  }
  const Result<search::Progress> progress = running.gathering->advance(state_.store()->shards().slots);
  if (progress && *progress == search::Progress::kMore) return;
  std::vector<std::string> results = progress ? running.gathering->take_results() : std::vector<std::string>();
  stop_work(running);
  if (!progress) return receiver(session)(progress.error(), 0);
  running.job = scans_.merge(running.search, running.read, std::move(results), receiver(session));
}

std::uint64_t Searches::next_step_us() const {
  std::uint64_t at_us = ~std::uint64_t{0};
  for (const auto& [session, running] : running_) {
    if (running.gathering != nullptr) at_us = std::min(at_us, running.gathering->next_step_us());
  }
  return std::max(at_us, now_.monotonic_us);
}

void Searches::stop_work(Running& running) {
  scans_.cancel(running.job);
  if (const std::unique_ptr<ShardScans> ended = std::move(running.gathering)) ended->end();
}

void Searches::forget(SessionId session) {
  const auto found = running_.find(session);
  if (found == running_.end()) return;
  stop_work(found->second);
  running_.erase(found);
}

void Searches::time_out() {
  for (auto& [session, running] : running_) {
    if (running.outcome || running.until_us == 0 || now_.monotonic_us < running.until_us) continue;
    stop_work(running);
    receiver(session)(Error{ErrorCode::kInvalid, "Timeout limit was reached"}, 0);
  }
}

void Searches::turn(const std::function<void(Session&)>& resume) {
  scans_.turn();
  cursors_.expire();
  time_out();
  for (const SessionId id : std::exchange(ended_, {})) {
    if (!running_.contains(id)) continue;  // the client has disconnected
    Session& session = *sessions_.find(id);
    session.pending.front().blocked = false;
    resume(session);
  }
}

}  // namespace redraft::replica
