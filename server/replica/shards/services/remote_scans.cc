#include "server/replica/shards/services/remote_scans.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "server/commands/feature_level.h"
#include "server/replica/state/shards/shard_steps.h"
#include "server/search/registry.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kScanResponseWait_us = 500'000;  // then the coordinator is told that the scan still runs
constexpr std::uint64_t kScanLockWaitMax_us = 5'000'000;
constexpr std::uint64_t kScanAbandoned_us = 10'000'000;
constexpr std::uint64_t kMovePause_us = 1'000'000;
constexpr std::size_t kScanPieceBytes = std::size_t{512} << 10;

std::string scan_status(ScanResponse::Kind kind) {
  return store::encode(ScanResponse{.kind = kind});
}

}  // namespace

std::uint64_t definition_digest(const store::Store& store, std::string_view name) {
  const std::optional<std::string_view> stored = search::stored_definition(store, name);
  return stored ? (std::uint64_t{stored->size()} << 32U) | crc32c(search::without_graph_mark(*stored)) : 0;
}

RemoteScans::RemoteScans(ShardCalls& calls, SearchScans& scans, WritePauses& write_pauses)
    : calls_(calls), local_(scans), write_pauses_(write_pauses) {
  calls_.network().serve(ShardChannel::kSearch, [this](std::string_view request, ShardNetwork::Respond respond) {
    serve(request, std::move(respond));
  });
}

// A scan is valid only in the term in which it arrived, because only that term's leader knows all granted locks.
void RemoteScans::follow_term() {
  const std::uint64_t term = calls_.leads() ? calls_.term() : 0;
  if (std::exchange(term_, term) == term) return;
  while (!scans_.empty()) drop(scans_.begin());
  pauses_.clear();
}

void RemoteScans::serve(std::string_view bytes, ShardNetwork::Respond respond) {
  follow_term();
  std::optional<ScanRequest> request = store::decode<ScanRequest>(bytes);
  if (!request || term_ == 0) return respond(scan_status(ScanResponse::Kind::kLost));
  if (request->pauses_moves) pauses_[request->search] = calls_.now_us() + kMovePause_us;
  const auto scan = scans_.find(request->search);
  if (request->kind == ScanRequest::Kind::kRenew) {
    if (scan != scans_.end()) scan->second.renewed_us = calls_.now_us();
  } else if (request->kind == ScanRequest::Kind::kEnd) {
    pauses_.erase(request->search);
    if (scan != scans_.end()) drop(scan);
  } else {
    return fetch(*std::move(request), std::move(respond));
  }
  respond({});
}

void RemoteScans::fetch(ScanRequest request, ShardNetwork::Respond respond) {
  auto found = scans_.find(request.search);
  const bool is_new = found == scans_.end() || found->second.number < request.scan;
  if (is_new && request.offset == 0 && request.arguments.size() >= 2) {
    if (found != scans_.end()) drop(found);
    Scan scan{.stage = request.kind == ScanRequest::Kind::kPrepare ? Stage::kPreparing : Stage::kEnding,
              .number = request.scan,
              .definition = request.definition,
              .command = std::move(request.arguments),
              .statistics = std::move(request.statistics),
              .arrival_index = calls_.group().state().applied().value,
              .arrival_us = calls_.now_us()};
    if (request.kind == ScanRequest::Kind::kFetchIfUnchanged) scan.stamp = std::move(request.stamp);
    found = scans_.emplace(request.search, std::move(scan)).first;
  }
  if (found == scans_.end() || found->second.number != request.scan) {
    return respond(scan_status(ScanResponse::Kind::kLost));
  }
  Scan& scan = found->second;
  const bool continues_result = scan.outcome && scan.outcome->term == request.term &&
                                scan.outcome->serial == request.serial && request.offset < scan.result.size();
  if (request.offset != 0 && !continues_result) return respond(scan_status(ScanResponse::Kind::kLost));
  scan.asked_us = calls_.now_us();
  scan.respond = std::move(respond);
  if (request.kind == ScanRequest::Kind::kPause && scan.stage == Stage::kReady) scan.stage = Stage::kAwaitsPause;
  if (request.kind == ScanRequest::Kind::kFetchIfUnchanged && scan.stage == Stage::kPaused && !scan.outcome) {
    scan.stage = Stage::kEnding;
    local_.finish(*scan.running);
  }
  advance(found->first, scan);
  if (respond_if_due(scan, request.offset)) drop(found);
}

// While the stamp stays the same, no write across shards has locked or changed a key here, and no slot has moved.
std::string RemoteScans::present_stamp() const {
  const store::SlotSet& slots = calls_.shard().slots.served();
  return slots.empty() ? std::string() : store::encode(term_, calls_.shard().locks.changes(), slots);
}

void RemoteScans::advance(const std::string& search, Scan& scan) {
  if (scan.outcome) return;
  if (scan.stamp && *scan.stamp != present_stamp()) return give_up(search, scan);
  if (!scan.running) return start_if_unlocked(search, scan);
  advance_pause(search, scan);
}

void RemoteScans::advance_pause(const std::string& search, Scan& scan) {
  if (scan.stage == Stage::kAwaitsPause && write_pauses_.try_begin(search, WritePauses::Scope::kLocks)) {
    scan.stage = Stage::kAwaitsLocks;
  }
  if (scan.stage != Stage::kAwaitsLocks) return;
  if (!write_pauses_.has(search)) return give_up(search, scan);
  if (!write_pauses_.is_settled(search) || calls_.shard().locks.blocks_any()) return;
  write_pauses_.extend(search);
  scan.stamp = present_stamp();
  scan.stage = Stage::kPaused;
}

void RemoteScans::give_up(const std::string& search, Scan& scan) {
  if (scan.running) local_.cancel(*std::exchange(scan.running, std::nullopt));
  write_pauses_.end(search);
  scan.outcome = {.kind = ScanResponse::Kind::kChanged};
}

// A lock may belong to a write that has been acknowledged on another shard, so the scan must see its result.
void RemoteScans::start_if_unlocked(const std::string& search, Scan& scan) {
  if (calls_.shard().locks.blocks_any(scan.arrival_index)) {
    if (calls_.now_us() < scan.arrival_us + kScanLockWaitMax_us) return;
    scan.outcome = {.kind = ScanResponse::Kind::kFailed};
    scan.result = kLockedError;
  } else if (check_definition(scan)) {
    const auto ending =
        scan.stage == Stage::kPreparing ? SearchScans::Ending::kOnRequest : SearchScans::Ending::kAtOnce;
    scan.running = local_.start(
        std::vector(scan.command), scan.statistics, ending,
        [this, search](SearchScans::Milestone milestone) { reached(search, milestone); },
        [this, search](Result<std::string> result, const store::SlotSet& slots) {
          scanned(search, std::move(result), slots);
        });
  }
}

// Ends the scan and returns false unless this shard has the coordinator's definition.
bool RemoteScans::check_definition(Scan& scan) const {
  if (definition_digest(*calls_.group().state().store(), scan.command[1]) == scan.definition) return true;
  const bool has_slots = !calls_.shard().slots.served().empty();
  scan.outcome = {.kind = has_slots ? ScanResponse::Kind::kOtherDefinition : ScanResponse::Kind::kNoSlots};
  return false;
}

void RemoteScans::reached(const std::string& search, SearchScans::Milestone milestone) {
  const auto found = scans_.find(search);
  Scan& scan = found->second;
  if (milestone == SearchScans::Milestone::kCaughtUp) {
    ensure(scan.stage == Stage::kPreparing, "only a prepared scan stays open");
    scan.stage = Stage::kReady;
  } else if (scan.stamp && *scan.stamp != present_stamp()) {
    give_up(search, scan);
  } else {
    scan.stamp.reset();
    write_pauses_.end(search);
  }
  if (respond_if_due(scan, 0)) drop(found);
}

void RemoteScans::scanned(const std::string& search, Result<std::string> result, const store::SlotSet& slots) {
  const auto found = scans_.find(search);
  Scan& scan = found->second;
  scan.running.reset();
  if (!calls_.leads_in(term_)) {
    drop(found);
    return;
  }
  ensure(!result || scan.stage == Stage::kEnding, "a prepared scan has no result before it is asked to end");
  if (scan.stamp && *scan.stamp != present_stamp()) {
    give_up(search, scan);
  } else if (check_definition(scan)) {
    scan.outcome = {.kind = result ? ScanResponse::Kind::kPiece : ScanResponse::Kind::kFailed,
                    .term = term_,
                    .serial = ++last_serial_,
                    .slots = slots};
    scan.result = result ? *std::move(result) : std::string(result.error().message);
  }
  write_pauses_.end(search);
  if (respond_if_due(scan, 0)) drop(found);
}

bool RemoteScans::respond_if_due(Scan& scan, std::uint64_t offset) const {
  if (!scan.respond) return false;
  if (scan.outcome) return send_piece(scan, offset);
  ScanResponse response;
  if (scan.stage == Stage::kReady) {
    response = {.kind = ScanResponse::Kind::kReady, .slots = calls_.shard().slots.served()};
  } else if (scan.stage == Stage::kPaused) {
    response = {.kind = ScanResponse::Kind::kPaused, .data = *scan.stamp};
  } else if (calls_.now_us() < scan.asked_us + kScanResponseWait_us) {
    return false;
  }
  std::exchange(scan.respond, nullptr)(store::encode(response));
  return false;
}

bool RemoteScans::send_piece(Scan& scan, std::uint64_t offset) {
  ScanResponse response = *scan.outcome;
  response.size = scan.result.size();
  response.data = std::string_view(scan.result).substr(offset, kScanPieceBytes);
  std::exchange(scan.respond, nullptr)(store::encode(response));
  return offset + response.data.size() == response.size;
}

RemoteScans::Scans::iterator RemoteScans::drop(Scans::iterator scan) {
  if (scan->second.running) local_.cancel(*scan->second.running);
  if (scan->second.respond) scan->second.respond(scan_status(ScanResponse::Kind::kLost));
  write_pauses_.end(scan->first);
  return scans_.erase(scan);
}

void RemoteScans::turn() {
  if (scans_.empty() && pauses_.empty()) return;
  follow_term();
  const std::uint64_t now_us = calls_.now_us();
  std::erase_if(pauses_, [now_us](const auto& pause) { return now_us >= pause.second; });
  for (auto next = scans_.begin(); next != scans_.end();) {
    Scan& scan = next->second;
    advance(next->first, scan);
    const bool is_abandoned = !scan.respond && now_us >= std::max(scan.asked_us, scan.renewed_us) + kScanAbandoned_us;
    next = is_abandoned || respond_if_due(scan, 0) ? drop(next) : std::next(next);
  }
}

}  // namespace redraft::replica
