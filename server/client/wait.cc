#include "server/client/wait.h"

#include <atomic>
#include <csignal>
#include <thread>
#include <utility>

namespace redraft::client {
namespace {

std::atomic<bool> was_interrupted = false;

}  // namespace

Status Wait::until(const std::function<Status()>& attempt) {
  has_progressed_ = false;
  for (auto began = std::chrono::steady_clock::now();;) {
    Status outcome = attempt();
    if (outcome || !may_retry(outcome.error())) return outcome;
    const auto now = std::chrono::steady_clock::now();
    if (std::exchange(has_progressed_, false)) {
      began = now;
    } else if (now - began >= timeout_) {
      return outcome;
    }
    std::this_thread::sleep_for(pause_);
    if (Status running = check_interrupted(); !running) return running;
  }
}

void defer_interruptions() {
  for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGPIPE}) std::signal(number, [](int) { was_interrupted = true; });
}

Status check_interrupted() {
  if (was_interrupted) return Error{ErrorCode::kInvalid, "Interrupted"};
  return Done{};
}

Status pause_briefly() {
  std::this_thread::sleep_for(std::chrono::milliseconds(50));
  return check_interrupted();
}

}  // namespace redraft::client
