#pragma once

#include <chrono>
#include <functional>

#include "base/result.h"
#include "server/client/errors.h"

namespace redraft::client {

// The loop in which a tool waits for a cluster, and retries after errors:
//
//   return Wait(timeout).until([&]() -> Status {
//     const Result<http::Info> info = client.info();
//     if (!info) return info.error();
//     return info->number("raft_leader_id") != 0 ? Status(Done{}) : not_yet("No leader was elected");
//   });
class Wait {
 public:
  using Duration = std::chrono::steady_clock::duration;
  static constexpr std::chrono::hours kForever{1'000'000};

  explicit Wait(Duration timeout, Duration pause = std::chrono::milliseconds(50)) : timeout_(timeout), pause_(pause) {}

  // Calls `attempt` until it succeeds or fails for good (see may_retry), and at least once. After the timeout, returns
  // the error of the last attempt, so a result that may be retried means that the time ran out. Fails with kInvalid
  // after a signal that `defer_interruptions` has deferred.
  [[nodiscard]] Status until(const std::function<Status()>& attempt);
  // Starts the timeout again at the end of this attempt. It then limits the time without progress.
  void progressed() { has_progressed_ = true; }

 private:
  Duration timeout_;
  Duration pause_;
  bool has_progressed_ = false;
};

// From now on, SIGINT, SIGTERM, SIGHUP and SIGPIPE do not end the process. A command that must undo something before it
// ends calls this function, and then `check_interrupted` regularly.
void defer_interruptions();
// Fails if one of those signals has arrived.
[[nodiscard]] Status check_interrupted();
// Sleeps between two polls of a server, and then calls `check_interrupted`.
[[nodiscard]] Status pause_briefly();

}  // namespace redraft::client
