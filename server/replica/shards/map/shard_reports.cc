#include "server/replica/shards/map/shard_reports.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/planted.h"
#include "server/replica/group/group.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kReportInterval_ms = 1000;
constexpr std::uint64_t kOwnReportAgeMax_ms = 2500;
// A report reaches the followers of other shards within two intervals, and a failover takes a few seconds more.
constexpr std::uint64_t kShardSuspected_ms = 5000;
constexpr std::uint64_t kShardDown_ms = 10'000;

// An import in progress holds a lock for as long as the copy takes, but no client waits for it.
bool delays_clients(const store::Lock& lock) {
  return lock.kind != store::Lock::Kind::kImporting;
}

}  // namespace

void ShardReports::sample() {
  lock_ages_.sample(map_.state().locks, now_.monotonic_us);
  std::erase_if(heard_,
                [this](const auto& one) { return one.first != map_.self() && map_.find(one.first) == nullptr; });
  // A shard that has never reported counts as silent from now on.
  for (const auto& [shard, description] : map_.others()) heard_.try_emplace(shard, Heard{{}, now_.monotonic_us});
  if (map_.leads() || !heard_.contains(map_.self())) receive(map_.self(), {});
  follow_silences();
}

bool ShardReports::gets_reports() const {
  return map_.leads() || (group_.leader_known() && aged(map_.self()).age_ms < kOwnReportAgeMax_ms);
}

// A silence grows by one interval for each call, so that a node which was paused or had no leader suspects no shard
// before the reports have had time to arrive.
void ShardReports::follow_silences() {
  std::erase_if(silences_, [this](const auto& one) { return map_.find(one.first) == nullptr; });
  for (const auto& [shard, description] : map_.others()) {
    Silence& silence = silences_[shard];
    if (gets_reports()) silence.ms = std::min(aged(shard).age_ms, silence.ms + kReportInterval_ms);
    const bool is_down = health(shard) == ShardHealth::kDown;
    if (std::exchange(silence.is_logged, is_down) == is_down) continue;
    if (!is_down) {
      host_.log(LogLevel::kNotice, fmt::format("Shard {} is reachable again", shard));
      continue;
    }
    host_.log(LogLevel::kWarning,
              fmt::format("Shard {} is down: it has had no reachable leader for {} seconds, and its {} slots are "
                          "unavailable. Its last leader was {}. Start its nodes that are down, or check the network",
                          shard, silence.ms / 1000, description.served_slots().count(),
                          description.find(description.leader)->address));
  }
}

void ShardReports::note_answer(ShardId shard, bool answered) {
  if (gets_reports() || map_.find(shard) == nullptr) return;
  // In a large cluster a shard is asked rarely, but one missing answer is still no proof that it is down.
  const std::uint64_t round_ms = std::min<std::uint64_t>(map_.others().size() * kReportInterval_ms, kShardSuspected_ms);
  silences_[shard].ms = answered ? 0 : silences_[shard].ms + round_ms;
}

ShardHealth ShardReports::health(ShardId shard) const {
  const auto silence = silences_.find(shard);
  if (silence == silences_.end() || planted::is(planted::Bug::kDownShardReportedOk)) return ShardHealth::kUp;
  const std::uint64_t silent_ms = std::min(silence->second.ms, aged(shard).age_ms);
  if (silent_ms >= kShardDown_ms) return ShardHealth::kDown;
  return silent_ms >= kShardSuspected_ms ? ShardHealth::kSuspected : ShardHealth::kUp;
}

void ShardReports::set_placement(std::string machine, bool wants_transfer) {
  machine_ = std::move(machine);
  wants_transfer_ = wants_transfer;
}

ShardReport ShardReports::own() const {
  ShardReport report{.machine = machine_, .wants_transfer = wants_transfer_, .http_port = group_.public_http_port()};
  const store::Store* const data = group_.state().store();
  if (data == nullptr) return report;
  for (std::uint32_t db = 0; db < data->database_count(); ++db) report.keys += data->counts(db).keys;
  report.data_bytes = data->used_memory();
  for (const auto& [id, lock] : map_.state().locks.all()) {
    if (!delays_clients(lock)) continue;
    const std::uint64_t age_ms = lock_ages_.age_us(id, lock, now_.monotonic_us) / 1000;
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
  for (auto& [shard, one] : reports) {
    if (const auto port = http_ports_.find(shard); port != http_ports_.end()) one.report.http_port = port->second;
    heard_[shard] = {std::move(one.report), now_.monotonic_us, one.age_ms};
  }
  http_ports_.clear();
}

std::string ShardReports::encode_http_ports() const {
  std::map<ShardId, std::uint16_t> ports;
  for (const auto& [shard, one] : heard_) {
    if (one.report.http_port != 0) ports[shard] = one.report.http_port;
  }
  return store::encode(store::until_end(ports));
}

void ShardReports::receive_http_ports(std::string_view bytes) {
  http_ports_.clear();
  if (!store::Decoder(bytes)(store::until_end(http_ports_)).done()) http_ports_.clear();
}

}  // namespace redraft::replica
