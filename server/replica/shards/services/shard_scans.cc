#include "server/replica/shards/services/shard_scans.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "server/commands/feature_level.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/search/prepared_search.h"
#include "server/replica/shards/commit/whole_shards.h"
#include "server/replica/shards/services/remote_scans.h"
#include "server/search/scan/search_request.h"
#include "server/search/scan/statistics.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kScanCallTimeout_us = 2'000'000;  // a leader responds within half a second
constexpr std::uint64_t kScanSilenceMax_us = 3 * kScanCallTimeout_us;
constexpr std::uint64_t kPauseRenewal_us = 300'000;
// A search gives up when it has exceeded both limits. One attempt may take longer than the second limit.
constexpr std::uint32_t kFailedScansMax = 5;
constexpr std::uint64_t kFailingScansMax_us = 5'000'000;

constexpr std::string_view kScanSilenceError = "CLUSTERDOWN A shard that the search needs does not answer";
constexpr std::string_view kScanCoverageError = "TRYAGAIN The shards did not agree on who serves which slot";
constexpr std::string_view kScanDefinitionError = "TRYAGAIN The shards did not agree on the definition of the index";
constexpr std::string_view kScanSizeError =
    "ERR The partial results of the shards exceed 1 GiB. Ask for fewer documents or fields";

// A shard that has just joined has not reported its level yet. If it is an older one, its leader responds with kLost.
bool all_shards_can_pause(const ShardNetwork& network) {
  return std::ranges::all_of(network.shards(), [&](ShardId shard) {
    const std::uint32_t level = network.level_of(shard);
    return level == 0 || NewFeature(Feature::kPausesForReads).is_in(level);
  });
}

}  // namespace

ShardScans::ShardScans(ShardCalls& calls, Stamps& stamps, std::string id, std::span<const std::string_view> arguments,
                       std::uint64_t definition, std::uint64_t bytes_max, bool uses_statistics)
    : calls_(calls),
      stamps_(stamps),
      bytes_max_(bytes_max),
      request_{.search = std::move(id), .definition = definition, .arguments = {arguments.begin(), arguments.end()}} {
  if (uses_statistics) request_.statistics = commands::kGatherStatistics;
  begin_attempt(0);
}

void ShardScans::end() {
  for (const auto& [shard, part] : parts_) {
    if (request_.pauses_moves || !part.ended()) notify(shard, ScanRequest::Kind::kEnd);
  }
}

void ShardScans::begin_attempt(std::uint64_t delay_us) {
  parts_.clear();
  round_ = has_met_change_ ? Round::kPreparing : Round::kKnownStamps;
  if (request_.statistics == commands::kGatherStatistics || !all_shards_can_pause(calls_.network())) {
    round_ = Round::kUnchecked;
  }
  for (const ShardId shard : calls_.network().shards()) {
    parts_[shard] = {.scan = ++last_scan_, .heard_us = calls_.now_us(), .stamp = stamps_[shard]};
    fetch(shard, parts_[shard], delay_us);
  }
}

// During a rebalance every attempt could meet another move, so all attempts after the first pause the moves.
Status ShardScans::repeat_attempt(std::string_view error) {
  if (++failed_attempts_ == 1) {
    first_failure_us_ = calls_.now_us();
    renew_at_us_ = calls_.now_us() + kPauseRenewal_us;
    request_.pauses_moves = true;
  }
  if (failed_attempts_ > kFailedScansMax && calls_.now_us() >= first_failure_us_ + kFailingScansMax_us) {
    return invalid_input(error);
  }
  begin_attempt(failed_attempts_ > 2 ? ShardCalls::kRetryPause_us : 0);
  return Done{};
}

Result<search::Progress> ShardScans::advance(const store::SlotTable& table) {
  if (calls_.now_us() < next_step_us()) return search::Progress::kMore;
  std::erase_if(parts_,
                [this](const auto& one) { return !one.second.ended() && calls_.network().has_left(one.first); });
  // A reply may begin a new attempt, which replaces all parts.
  for (auto part = parts_.begin(); part != parts_.end();) {
    const ShardId shard = part->first;
    if (part->second.has_reply()) {
      if (const Status status = receive(shard, part->second); !status) return status.error();
    }
    part = parts_.upper_bound(shard);
  }
  if (calls_.now_us() >= renew_at_us_) {
    renew_at_us_ = calls_.now_us() + kPauseRenewal_us;
    for (const auto& [shard, part] : parts_) notify(shard, ScanRequest::Kind::kRenew);
  }
  if (round_ == Round::kPreparing) begin_pausing();
  if (round_ == Round::kPausing) pause_next_shard();
  return round_ == Round::kPreparing || round_ == Round::kPausing ? search::Progress::kMore : check_coverage(table);
}

Status ShardScans::receive(ShardId shard, Part& part) {
  const CallReply reply = std::move(**std::exchange(part.reply, nullptr));
  if (!reply.is_done()) return invalid_input(kScanSilenceError);
  const std::optional<ScanResponse> response = reply.result<ScanResponse>();
  if (!response || response->kind == ScanResponse::Kind::kLost) {
    const bool has_older_leader = round_ != Round::kUnchecked && !all_shards_can_pause(calls_.network());
    if (has_older_leader || round_ == Round::kPausing || round_ == Round::kEnding) {
      return repeat_attempt(kScanSilenceError);
    }
    part = {.scan = ++last_scan_, .heard_us = part.heard_us, .stamp = part.stamp};
    fetch(shard, part, ShardCalls::kRetryPause_us);
    return Done{};
  }
  if (response->kind == ScanResponse::Kind::kChanged) return handle_change(shard, part);
  if (response->kind == ScanResponse::Kind::kOtherDefinition) return repeat_attempt(kScanDefinitionError);
  if (response->kind == ScanResponse::Kind::kFailed) return invalid_input(response->data);
  if (response->kind == ScanResponse::Kind::kNoSlots) part.state = Part::State::kWithoutResult;
  if (response->kind == ScanResponse::Kind::kPiece) {
    if (round_ == Round::kPreparing || round_ == Round::kPausing) return search::malformed_partial_result();
    if (const Status status = add_piece(part, *response); !status) return status.error();
  }
  if (response->kind == ScanResponse::Kind::kReady && round_ == Round::kPreparing) {
    part.state = Part::State::kReady;
    part.slots = response->slots;
  }
  if (response->kind == ScanResponse::Kind::kPaused && round_ == Round::kPausing) {
    part.state = Part::State::kPaused;
    stamps_[shard] = part.stamp = response->data;
  }
  if (part.state == Part::State::kAsked) ask_again(shard, part);
  return Done{};
}

// Known stamps are out of date after any write across shards, which is no failure.
Status ShardScans::handle_change(ShardId shard, const Part& part) {
  if (stamps_[shard] == part.stamp) stamps_.erase(shard);  // a shard without slots has the empty stamp
  if (round_ != Round::kKnownStamps) return repeat_attempt(kLockedError);
  has_met_change_ = true;
  renew_at_us_ = std::min(renew_at_us_, calls_.now_us() + kPauseRenewal_us);
  begin_attempt(0);
  return Done{};
}

// As in `check_coverage`, the search does not wait for a shard without slots.
void ShardScans::begin_pausing() {
  store::SlotSet covered;
  bool any_asked = false;
  for (const auto& [shard, part] : parts_) {
    any_asked = any_asked || part.state == Part::State::kAsked;
    covered.add(part.slots);
  }
  if (any_asked && covered.count() < store::kSlotCount) return;
  for (auto& [shard, part] : parts_) {
    if (part.state != Part::State::kAsked) continue;
    notify(shard, ScanRequest::Kind::kEnd);
    part = {.state = Part::State::kWithoutResult};
  }
  round_ = Round::kPausing;
}

// The order of the shards rules out deadlocks (write_pauses.h). No scan may end before all stamps have arrived.
void ShardScans::pause_next_shard() {
  for (auto& [shard, part] : parts_) {
    if (part.state == Part::State::kAsked) return;
    if (part.state == Part::State::kReady) return ask_again(shard, part);
  }
  round_ = Round::kEnding;
  for (auto& [shard, part] : parts_) {
    ensure(part.state != Part::State::kComplete, "no prepared scan has a result before all shards are paused");
    if (part.state == Part::State::kPaused) ask_again(shard, part);
  }
}

Status ShardScans::add_piece(Part& part, const ScanResponse& piece) {
  std::uint64_t others = 0;
  for (const auto& [shard, other] : parts_) others += &other == &part ? 0 : other.size;
  if (piece.size > kResultBytesMax || others + piece.size > kResultBytesMax) return invalid_input(kScanSizeError);
  if (others + piece.size > bytes_max_) return invalid_input(commands::kOverTransientMax);
  part.size = piece.size;
  part.term = piece.term;
  part.serial = piece.serial;
  part.slots = piece.slots;
  part.result.reserve(piece.size);
  part.result.append(piece.data);
  if (part.result.size() >= piece.size) part.state = Part::State::kComplete;
  return Done{};
}

// A search does not wait for a shard without slots once the others have covered all of them.
Result<search::Progress> ShardScans::check_coverage(const store::SlotTable& table) {
  store::SlotSet covered;
  bool overlaps = false;
  bool all_ended = true;
  bool any_result = false;
  for (const auto& [shard, part] : parts_) {
    all_ended = all_ended && part.ended();
    if (part.state != Part::State::kComplete) continue;
    any_result = true;
    overlaps = overlaps || covered.intersects(part.slots);
    covered.add(part.slots);
  }
  if (!overlaps) {
    const bool is_whole = covered.count() == store::kSlotCount;
    if (is_whole || (all_ended && any_result && includes_assigned_slots(covered, table))) return finish_attempt();
    if (!all_ended) return search::Progress::kMore;
  }
  if (const Status status = repeat_attempt(kScanCoverageError); !status) return status.error();
  return search::Progress::kMore;
}

Result<search::Progress> ShardScans::finish_attempt() {
  if (request_.statistics != commands::kGatherStatistics) return search::Progress::kDone;
  search::Statistics sum;
  for (const std::string& result : take_results()) {
    if (!sum.add(result)) return search::malformed_partial_result();
  }
  request_.statistics = sum.encode();
  begin_attempt(0);
  return search::Progress::kMore;
}

void ShardScans::ask_again(ShardId shard, Part& part) {
  part.state = Part::State::kAsked;
  part.heard_us = calls_.now_us();
  fetch(shard, part, 0);
}

// A request without arguments starts no scan.
ScanRequest ShardScans::request_for(const Part& part) const {
  using enum ScanRequest::Kind;
  if (!part.result.empty()) {
    return {.search = request_.search,
            .scan = part.scan,
            .offset = part.result.size(),
            .term = part.term,
            .serial = part.serial};
  }
  if (round_ == Round::kPausing || round_ == Round::kEnding) {
    return {
        .kind = round_ == Round::kPausing ? kPause : kFetchIfUnchanged, .search = request_.search, .scan = part.scan};
  }
  ScanRequest request = request_;
  request.scan = part.scan;
  if (round_ == Round::kPreparing) request.kind = kPrepare;
  if (round_ == Round::kKnownStamps) {
    request.kind = kFetchIfUnchanged;
    request.stamp = part.stamp;
  }
  return request;
}

// A request that is repeated finds its scan if the leader is the same.
void ShardScans::fetch(ShardId shard, Part& part, std::uint64_t delay_us) {
  part.reply = std::make_shared<std::optional<CallReply>>();
  const std::weak_ptr<std::optional<CallReply>> awaited = part.reply;
  const auto is_obsolete = [awaited, shard, &network = calls_.network()] {
    return awaited.expired() || network.has_left(shard);
  };
  calls_.repeat({.to = shard,
                 .request = request_for(part),
                 .timeout_us = kScanSilenceMax_us - std::min(kScanSilenceMax_us, calls_.now_us() - part.heard_us),
                 .resend_us = kScanCallTimeout_us,
                 .delay_us = delay_us,
                 .reached = is_obsolete},
                [awaited](const CallReply& reply) {
                  if (const auto target = awaited.lock()) *target = reply;
                });
}

// These requests may be lost, because a leader ends a pause and drops a scan by itself after a while.
void ShardScans::notify(ShardId shard, ScanRequest::Kind kind) {
  const bool pauses_moves = kind == ScanRequest::Kind::kRenew && request_.pauses_moves;
  const ScanRequest request{.kind = kind, .search = request_.search, .pauses_moves = pauses_moves};
  calls_.send(shard, request, [](const CallReply&) {}, kPauseRenewal_us);
}

std::uint64_t ShardScans::next_step_us() const {
  const bool has_reply = std::ranges::any_of(parts_, [](const auto& one) { return one.second.has_reply(); });
  return has_reply || parts_.empty() ? 0 : renew_at_us_;
}

std::vector<std::string> ShardScans::take_results() {
  std::vector<std::string> results;
  for (auto& [shard, part] : parts_) {
    if (part.state == Part::State::kComplete) results.push_back(std::move(part.result));
  }
  return results;
}

}  // namespace redraft::replica
