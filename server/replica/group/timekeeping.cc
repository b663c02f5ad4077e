#include <fmt/core.h>

#include <algorithm>

#include "resp/number.h"
#include "server/replica/group/group.h"

// Tracks the leader's clock in the log, and its offset from wall time (docs/internals/decisions/0012-clock-lag.md).

namespace redraft::replica {
namespace {

constexpr std::uint64_t kAskInterval_us = 1'000'000;

// The offset is always logged in an entry of its own, so that startup can find it without decoding every command.
std::optional<std::int64_t> wall_offset_in(const Payload& payload) {
  CommandReader reader(payload.commands);
  CommandHeader header;
  std::vector<std::string_view> arguments;
  const bool setting = !payload.commands.empty() &&
                       payload.commands.front() == static_cast<char>(commands::CommandId::kSetSetting) &&
                       reader.next(header, arguments);
  if (!setting || arguments.size() != 3 || arguments[1] != store::Store::kWallOffset) return std::nullopt;
  return resp::parse_int64(arguments[2]);
}

}  // namespace

void Group::heard(std::uint64_t node, const PeerStatus& status) {
  clock_.peer_wall(node, status.wall_ms, now_);
  if (!holds_term()) clock_.heard(status.clock_ms, now_);
}

PeerStatus Group::status() {
  const std::uint64_t clock_ms = holds_term() ? clock_.read_ms(now_) : clock_.known_ms(now_);
  const local::Histogram& commits = timings_.latency().stage(local::LatencyMonitor::Stage::kCommit);
  return {.wall_ms = now_.wall_ms,
          .applied_index = state_.applied().value,
          .clock_ms = clock_ms,
          .unapplied_bytes = log_.committed().bytes(),
          .sent_us = now_.monotonic_us,
          .memory_bytes = process_.resident_bytes,
          .disk_bytes = process_.disk_bytes,
          .disk_free_bytes = process_.disk_free_bytes,
          .commands = statistics_.commands.total,
          .commits = commits.count(),
          .commits_us = commits.sum(),
          .tls_port = peers_.tls_port_of(self_.node),
          .blank = raft()->may_vote() && raft()->last_index().value == 0 ? 1U : 0U};
}

// Tracks the newest clock in the log, whether applied or not. A new leader continues from that value.
void Group::note_clock(const raft::Entry& entry) {
  if (entry.type == raft::EntryType::kConfiguration) return;
  const Result<Payload> payload = read_payload(entry.payload.view());
  if (payload) note_clock(payload->header.clock_ms);
}

// Recovers the clock and its offset from the log at startup. The next leader may need both to interpret wall clocks
// before these entries are applied.
void Group::recall_clocks(const std::vector<raft::Entry>& entries) {
  last_clock_ms_ = state_.store()->clock_ms();
  std::int64_t offset_ms = state_.store()->wall_offset_ms();
  for (const raft::Entry& entry : entries) {
    if (entry.type == raft::EntryType::kConfiguration) continue;
    const Result<Payload> payload = read_payload(entry.payload.view());
    if (!payload) continue;
    note_clock(payload->header.clock_ms);
    offset_ms = wall_offset_in(*payload).value_or(offset_ms);
  }
  clock_.set_wall_offset(offset_ms);
}

// Once a second, the leader checks the offset and logs a new one if needed. A node of the first release knows no offset
// and would compute different expiry times, so none is proposed while such a node is a member.
void Group::follow_wall_clocks() {
  // During replay the store may have an older offset than the one that `recall_clocks` found.
  if (!leading() || state_.replaying() || now_.monotonic_us < wall_clocks_asked_us_ + kAskInterval_us) return;
  wall_clocks_asked_us_ = now_.monotonic_us;
  clock_.set_wall_offset(state_.store()->wall_offset_ms());
  const std::optional<std::int64_t> offset_ms = clock_.better_wall_offset(now_, voters());
  if (!offset_ms || log_.disk_full() || !may_close() || feature_level() < commands::kSecondLevel) return;
  for (; !pipeline_.empty(); close_batch()) {
    if (!raft_has_room()) return;
  }
  host_.log(LogLevel::kWarning,
            fmt::format("The nodes' system clocks differ from the cluster's expiry clock by {} ms. Absolute times, as "
                        "in EXPIREAT, are now adjusted by this offset. Check the time synchronization",
                        *offset_ms));
  log(commands::CommandId::kSetSetting, {"0", std::string(store::Store::kWallOffset), std::to_string(*offset_ms)});
  close_batch();
}

}  // namespace redraft::replica
