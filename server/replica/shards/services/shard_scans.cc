#include "server/replica/shards/services/shard_scans.h"

#include <algorithm>
#include <utility>

#include "server/commands/transient_memory.h"
#include "server/replica/shards/commit/whole_shards.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kScanCallTimeout_us = 2'000'000;  // a leader responds within half a second
constexpr std::uint64_t kScanSilenceMax_us = 5'000'000;
constexpr std::uint64_t kScanRetryDelay_us = 20'000;
constexpr std::uint64_t kPauseRenewal_us = 300'000;
// A search gives up when it has exceeded both limits. One attempt may take longer than the second limit.
constexpr std::uint32_t kFailedScansMax = 5;
constexpr std::uint64_t kFailingScansMax_us = 5'000'000;

constexpr std::string_view kScanSilenceError = "CLUSTERDOWN A shard that the search needs does not answer";
constexpr std::string_view kScanCoverageError = "TRYAGAIN The shards did not agree on who serves which slot";
constexpr std::string_view kScanDefinitionError = "TRYAGAIN The shards did not agree on the definition of the index";
constexpr std::string_view kScanSizeError =
    "ERR The partial results of the shards exceed 1 GiB. Ask for fewer documents or fields";

Error scan_error(std::string_view line) {
  return {ErrorCode::kInvalid, std::string(line)};
}

}  // namespace

ShardScans::ShardScans(ShardNetwork& network, const Time& now, std::string id,
                       std::span<const std::string_view> arguments, std::uint64_t definition, std::uint64_t bytes_max)
    : network_(network),
      now_(now),
      bytes_max_(bytes_max),
      request_{.search = std::move(id), .definition = definition, .arguments = {arguments.begin(), arguments.end()}} {
  begin_attempt(0);
}

void ShardScans::end() {
  for (const auto& [shard, part] : parts_) {
    if (request_.pauses_moves || !part.ended()) notify(shard, ScanRequest::Kind::kEnd);
  }
}

void ShardScans::begin_attempt(std::uint64_t delay_us) {
  parts_.clear();
  arrivals_->clear();
  for (const ShardId shard : network_.shards()) {
    parts_[shard] = {.scan = ++last_scan_, .ask_at_us = now_.monotonic_us + delay_us, .heard_us = now_.monotonic_us};
  }
}

// During a rebalance every attempt could meet another move, so all attempts after the first pause the moves.
Status ShardScans::repeat_attempt(std::string_view error) {
  if (++failed_attempts_ == 1) {
    first_failure_us_ = now_.monotonic_us;
    renew_at_us_ = now_.monotonic_us + kPauseRenewal_us;
    request_.pauses_moves = true;
  }
  if (failed_attempts_ > kFailedScansMax && now_.monotonic_us >= first_failure_us_ + kFailingScansMax_us) {
    return scan_error(error);
  }
  begin_attempt(failed_attempts_ > 2 ? kScanRetryDelay_us : 0);
  return Done{};
}

Result<search::Progress> ShardScans::advance(const store::SlotTable& table) {
  if (now_.monotonic_us < next_step_us()) return search::Progress::kMore;
  for (const Arrival& arrival : std::exchange(*arrivals_, {})) {
    const auto part = parts_.find(arrival.shard);
    if (part == parts_.end() || part->second.scan != arrival.scan) continue;
    if (const Status status = receive(part->second, arrival.response); !status) return status.error();
  }
  std::erase_if(parts_, [this](const auto& one) { return !one.second.ended() && network_.has_left(one.first); });
  Result<search::Progress> progress = check_coverage(table);
  if (!progress || *progress == search::Progress::kDone) return progress;
  if (const Status status = send_due_requests(); !status) return status.error();
  return search::Progress::kMore;
}

Status ShardScans::receive(Part& part, const std::optional<std::string>& bytes) {
  const std::optional<ScanResponse> response = bytes ? store::decode<ScanResponse>(*bytes) : std::nullopt;
  part.state = Part::State::kDue;
  part.ask_at_us = now_.monotonic_us + kScanRetryDelay_us;
  if (!response) return Done{};  // the same request is repeated, and finds the scan if the leader is the same
  if (response->kind == ScanResponse::Kind::kLost) {
    part = {.scan = ++last_scan_, .ask_at_us = part.ask_at_us, .heard_us = part.heard_us};
    return Done{};
  }
  part.ask_at_us = part.heard_us = now_.monotonic_us;
  switch (response->kind) {
    case ScanResponse::Kind::kPiece:
      return add_piece(part, *response);
    case ScanResponse::Kind::kNoSlots:
      part.state = Part::State::kWithoutResult;
      return Done{};
    case ScanResponse::Kind::kOtherDefinition:
      return repeat_attempt(kScanDefinitionError);
    case ScanResponse::Kind::kFailed:
      return scan_error(response->data);
    default:
      return Done{};
  }
}

Status ShardScans::add_piece(Part& part, const ScanResponse& piece) {
  std::uint64_t others = 0;
  for (const auto& [shard, other] : parts_) others += &other == &part ? 0 : other.size;
  if (piece.size > kResultBytesMax || others + piece.size > kResultBytesMax) return scan_error(kScanSizeError);
  if (others + piece.size > bytes_max_) return scan_error(commands::kOverTransientMax);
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
    if (is_whole || (all_ended && any_result && includes_assigned_slots(covered, table)))
      return search::Progress::kDone;
    if (!all_ended) return search::Progress::kMore;
  }
  if (const Status status = repeat_attempt(kScanCoverageError); !status) return status.error();
  return search::Progress::kMore;
}

Status ShardScans::send_due_requests() {
  const bool renews = now_.monotonic_us >= renew_at_us_;
  if (renews) renew_at_us_ = now_.monotonic_us + kPauseRenewal_us;
  for (auto& [shard, part] : parts_) {
    if (renews) notify(shard, ScanRequest::Kind::kRenew);
    if (part.state != Part::State::kDue || now_.monotonic_us < part.ask_at_us) continue;
    if (now_.monotonic_us >= part.heard_us + kScanSilenceMax_us) return scan_error(kScanSilenceError);
    fetch(shard, part);
  }
  return Done{};
}

void ShardScans::fetch(ShardId shard, Part& part) {
  part.state = Part::State::kAsked;
  request_.scan = part.scan;
  const ScanRequest next_piece{.search = request_.search,
                               .scan = part.scan,
                               .offset = part.result.size(),
                               .term = part.term,
                               .serial = part.serial};
  const auto finish = [arrivals = arrivals_, shard, scan = part.scan](std::optional<std::string_view> response) {
    arrivals->push_back({shard, scan, std::optional<std::string>(response)});
  };
  network_.call(shard, ShardChannel::kSearch, store::encode(part.result.empty() ? request_ : next_piece),
                kScanCallTimeout_us, finish);
}

// These requests may be lost, because a leader ends a pause and drops a scan by itself after a while.
void ShardScans::notify(ShardId shard, ScanRequest::Kind kind) {
  const ScanRequest request{.kind = kind, .search = request_.search, .pauses_moves = kind == ScanRequest::Kind::kRenew};
  network_.call(shard, ShardChannel::kSearch, store::encode(request), kPauseRenewal_us,
                [](std::optional<std::string_view>) {});
}

std::uint64_t ShardScans::next_step_us() const {
  if (!arrivals_->empty() || parts_.empty()) return 0;
  std::uint64_t at_us = renew_at_us_;
  for (const auto& [shard, part] : parts_) {
    if (part.state == Part::State::kDue) at_us = std::min(at_us, part.ask_at_us);
  }
  return at_us;
}

std::vector<std::string> ShardScans::take_results() {
  std::vector<std::string> results;
  for (auto& [shard, part] : parts_) {
    if (part.state == Part::State::kComplete) results.push_back(std::move(part.result));
  }
  return results;
}

}  // namespace redraft::replica
