#include "server/client/interruption.h"

#include <atomic>
#include <chrono>
#include <csignal>
#include <thread>

namespace redraft::client {
namespace {

std::atomic<bool> was_interrupted = false;

}  // namespace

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
