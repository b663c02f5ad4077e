#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>

#include "server/replica/subscribers/sessions.h"
#include "server/store/breather.h"

namespace redraft::replica {

// What a client gets without having asked for it just now: published messages, invalidations, MONITOR's lines. It goes
// straight into the session's output, which holds replies of commands that ran already; so it leaves in the order of
// execution. While a command runs its own reply may be half written, and all pushes wait for its end.
class Pushes {
 public:
  // `report` is told of each session that has got output. All outlive this.
  Pushes(Sessions& sessions, store::Breather& breather, std::function<void(Session&)> report)
      : sessions_(sessions), steps_(breather), report_(std::move(report)) {}

  // Around the execution of a command; they nest.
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

  // One whole push or message, encoded for that session's protocol. A session that is closing gets nothing more.
  // Breathes, so nothing that happens in a breath may send.
  void send(Session& session, std::string_view bytes);
  // For other work that grows with the number of listeners.
  [[nodiscard]] store::Steps& steps() { return steps_; }

 private:
  struct Waiting {
    std::uint64_t session;
    std::size_t begin;  // in `bytes_`, which has the same bytes once for all in a row that get them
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
