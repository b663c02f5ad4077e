#include "server/replica/shards/map/shard_reports.h"

#include "server/replica/group/group.h"

namespace redraft::replica {
namespace {

// An import in progress holds a lock for as long as the copy takes, but no client waits for it.
bool delays_clients(const store::Lock& lock) {
  return lock.kind != store::Lock::Kind::kImporting;
}

}  // namespace

void ShardReports::sample() {
  const auto before = std::exchange(locked_since_us_, {});
  for (const auto& [id, lock] : map_.state().locks.all()) {
    if (!delays_clients(lock)) continue;
    const auto known = before.find({lock.index, id});
    locked_since_us_[{lock.index, id}] = known == before.end() ? now_.monotonic_us : known->second;
  }
  std::erase_if(heard_,
                [this](const auto& one) { return one.first != map_.self() && map_.find(one.first) == nullptr; });
  // A shard that has never reported counts as silent from now on.
  for (const auto& [shard, description] : map_.others()) heard_.try_emplace(shard, Heard{{}, now_.monotonic_us});
  if (map_.leads() || !heard_.contains(map_.self())) receive(map_.self(), {});
}

void ShardReports::set_placement(std::string machine, bool wants_transfer) {
  machine_ = std::move(machine);
  wants_transfer_ = wants_transfer;
}

ShardReport ShardReports::own() const {
  ShardReport report{.machine = machine_, .wants_transfer = wants_transfer_};
  const store::Store* const data = group_.state().store();
  if (data == nullptr) return report;
  for (std::uint32_t db = 0; db < data->database_count(); ++db) report.keys += data->counts(db).keys;
  report.data_bytes = data->used_memory();
  for (const auto& [id, lock] : map_.state().locks.all()) {
    if (!delays_clients(lock)) continue;
    const auto since = locked_since_us_.find({lock.index, id});
    const std::uint64_t age_ms = since == locked_since_us_.end() ? 0 : (now_.monotonic_us - since->second) / 1000;
    if (++report.locks > 1 && age_ms <= report.oldest_lock_ms) continue;
    report.oldest_lock_ms = age_ms;
    report.oldest_lock_coordinator = id.shard;
  }
  for (const store::MoveJob& job : map_.state().jobs) {
    if (job.state == store::MoveJob::State::kRunning) report.moves[job.target] += job.remaining.count();
    report.last_job_failed = job.state == store::MoveJob::State::kFailed;
  }
  return report;
}

AgedShardReport ShardReports::aged(ShardId shard) const {
  const auto found = heard_.find(shard);
  if (found == heard_.end()) return {};
  const Heard& heard = found->second;
  return {heard.report, heard.earlier_age_ms + (now_.monotonic_us - heard.at_us) / 1000};
}

std::map<ShardId, AgedShardReport> ShardReports::all() const {
  std::map<ShardId, AgedShardReport> reports;
  for (const auto& [shard, description] : map_.others()) reports[shard] = aged(shard);
  reports[map_.self()] = {own(), map_.leads() ? 0 : aged(map_.self()).age_ms};
  return reports;
}

std::string ShardReports::encode_all() const {
  const std::map<ShardId, AgedShardReport> reports = all();
  return store::encode(store::until_end(reports));
}

void ShardReports::receive_all(std::string_view bytes) {
  std::map<ShardId, AgedShardReport> reports;
  if (!store::Decoder(bytes)(store::until_end(reports)).done()) return;
  heard_.clear();
  for (auto& [shard, one] : reports) heard_[shard] = {std::move(one.report), now_.monotonic_us, one.age_ms};
}

}  // namespace redraft::replica
