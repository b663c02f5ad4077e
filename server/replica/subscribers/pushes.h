#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>

#include "server/replica/subscribers/sessions.h"
#include "server/store/breather.h"

namespace redraft::replica {

// Sends push messages to clients: published messages, tracking invalidations and MONITOR lines. A message is appended
// directly to the session's output, after the replies of the commands that have already run, so the client receives
// both in execution order. Messages that arise during a command are queued until the command ends, because its reply
// may be only partly written.
class Pushes {
 public:
  // `report` is called for each session that has new output or is evicted. All references must outlive this object.
  Pushes(Sessions& sessions, store::Breather& breather, std::function<void(Session&)> report)
      : sessions_(sessions), steps_(breather), report_(std::move(report)) {}

  // Call `begin_command` before a command runs and `end_command` after it. Push messages are queued in between. The
  // calls may nest.
  void begin_command() { ++running_; }
  void end_command() {
    if (--running_ == 0 && !waiting_.empty()) flush();
  }
  class Running {
   public:
    explicit Running(Pushes& pushes) : pushes_(pushes) { pushes_.begin_command(); }
    Running(const Running&) = delete;
    Running& operator=(const Running&) = delete;
    ~Running() { pushes_.end_command(); }

   private:
    Pushes& pushes_;
  };

  // Sends one complete push message, which must be encoded for the session's protocol. A session that is closing gets
  // nothing. This function may yield to Raft, so code that runs during a yield must not call it.
  void send(Session& session, std::string_view bytes);
  // Returns the step counter that yields to Raft periodically, for use in other loops over many subscribers.
  [[nodiscard]] store::Steps& steps() { return steps_; }

 private:
  struct Waiting {
    std::uint64_t session;
    // The offset of the message in `bytes_`. Consecutive receivers of the same message share one copy of it.
    std::size_t begin;
    std::size_t size;
  };
  void flush();

  Sessions& sessions_;
  store::Steps steps_;
  std::function<void(Session&)> report_;
  std::uint32_t running_ = 0;
  std::deque<Waiting> waiting_;
  std::string bytes_;
};

}  // namespace redraft::replica
