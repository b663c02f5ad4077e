#include "server/net/disk_threads.h"

#include <unistd.h>

#include <utility>

#include "server/net/say.h"

namespace redraft::net {
namespace {

using std::chrono::microseconds;

// The log's own upkeep (the next segment, the mark of what is durable) waits for a quiet moment, but not for ever:
// under load it gets a slice as often as the log fills, so that a segment is ready before it is needed.
constexpr microseconds kQuiet{5'000};
constexpr microseconds kDoze{50'000};  // between two looks for such a moment
constexpr microseconds kUpkeepInterval{5'000};
constexpr microseconds kUpkeepDoneInterval{200'000};
constexpr std::int64_t kUsualShare = 8;  // a new time counts an eighth of what is usual
constexpr microseconds kNoSpaceRetry{200'000};
constexpr microseconds kReserveRetry{500'000};  // between two looks for room; once there is some, writes wait for us

}  // namespace

void die_of_storage(const Error& error, ExitStatus status) {
  say::fatal("{}", error.message);
  _exit(static_cast<int>(status));
}

ExitStatus status_of_start(const Error& error) {
  switch (error.code) {
    case ErrorCode::kCorrupt:
      return ExitStatus::kDirectoryCorrupt;
    case ErrorCode::kInUse:
    case ErrorCode::kUnsupported:
    case ErrorCode::kInvalid:
      return ExitStatus::kDirectoryRefused;
    default:
      return ExitStatus::kDirectoryUnavailable;
  }
}

namespace {

template <class Outcome>
void die_unless_ok(const Outcome& outcome) {
  if (outcome.ok()) return;
  const bool corrupt = outcome.error().code == ErrorCode::kCorrupt;
  die_of_storage(outcome.error(), corrupt ? ExitStatus::kDirectoryCorrupt : ExitStatus::kDiskFailed);
}

}  // namespace

std::vector<replica::DiskDone> LogWork::execute(std::vector<replica::DiskRequest>&& requests) {
  const bool asked = !requests.empty();
  const auto begun = std::chrono::steady_clock::now();
  Result<std::vector<replica::DiskDone>> done = storage_.execute(std::move(requests));
  die_unless_ok(done);
  const auto ended = std::chrono::steady_clock::now();
  if (asked) {
    upkeep_done_ = false;
    quiet_at_ = ended + kQuiet;
  }
  const auto took = std::chrono::duration_cast<microseconds>(ended - begun);
  usual_time_us_.store(usual_time().count() + (took - usual_time()).count() / kUsualShare, std::memory_order_relaxed);
  return std::move(*done);
}

LogWork::Again LogWork::run(std::vector<replica::DiskRequest>&& requests,
                            const std::function<void(std::vector<replica::DiskDone>&&)>& post) {
  const std::lock_guard lock(mutex_);
  const bool asked = !requests.empty();
  if (asked || storage_.stalled()) {
    std::vector<replica::DiskDone> done = execute(std::move(requests));
    if (!done.empty()) post(std::move(done));
    if (storage_.stalled()) return kNoSpaceRetry;
  }
  sleeping_ = !asked && upkeep_done_ && !storage_.reserve_spent();
  if (sleeping_) return std::nullopt;
  const auto now = std::chrono::steady_clock::now();
  dozing_ = now < quiet_at_ && !storage_.reserve_spent() && !storage_.upkeep_is_late();
  if (dozing_) return kDoze;
  if (now < upkeep_at_) return std::chrono::ceil<microseconds>(upkeep_at_ - now);
  const Result<bool> done = storage_.idle();
  die_unless_ok(done);
  if (std::optional<replica::DiskDone> news = storage_.space_change()) {
    std::vector<replica::DiskDone> told;
    told.push_back(std::move(*news));
    post(std::move(told));
  }
  upkeep_done_ = *done;
  upkeep_at_ = now + (upkeep_done_ ? kUpkeepDoneInterval : kUpkeepInterval);
  if (upkeep_done_ && storage_.reserve_spent()) return kReserveRetry;
  return kQuiet;
}

bool LogWork::wants_run() {
  const std::unique_lock lock = try_enter();
  return lock.owns_lock() && (sleeping_ || storage_.stalled() || (dozing_ && storage_.upkeep_is_late()));
}

}  // namespace redraft::net
