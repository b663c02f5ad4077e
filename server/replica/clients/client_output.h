#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "server/commands/command.h"
#include "server/replica/clients/inner_runs.h"
#include "server/replica/group/group.h"
#include "server/replica/host.h"
#include "server/replica/metrics/timings.h"
#include "server/replica/statistics.h"
#include "server/replica/subscribers/monitors.h"
#include "server/replica/subscribers/sessions.h"

namespace redraft::replica {

// Delivers replies to sessions, and records the commands that they answer for INFO, COMMANDLOG, LATENCY and MONITOR.
class ClientOutput {
 public:
  using Arguments = std::span<const std::string_view>;

  // All arguments must outlive this object.
  ClientOutput(Host& host, Group& group, Sessions& sessions, Monitors& monitors, Statistics& statistics,
               Timings& timings, const Self& self, const Time& now)
      : host_(host),
        state_(group.state()),
        sessions_(sessions),
        monitors_(monitors),
        statistics_(statistics),
        timings_(timings),
        self_(self),
        now_(now) {}

  // Tells the host that the session has new output. The host writes it to the socket at the end of the event loop
  // iteration.
  void report(Session& session) {
    if (session.output_reported || session.writer().size() == session.output_sent) return;
    session.output_reported = true;
    host_.output_ready(session);
  }

  // A scope guard to be placed around all code that writes a reply to a session's output.
  class Reply {
   public:
    Reply(ClientOutput& output, Session& session, bool silent)
        : output_(output), session_(session), silent_(silent), begin_(session.output().size()) {}
    Reply(const Reply&) = delete;
    Reply& operator=(const Reply&) = delete;
    ~Reply() { output_.end_reply(session_, silent_, begin_); }

   private:
    ClientOutput& output_;
    Session& session_;
    bool silent_;
    std::size_t begin_;
  };
  // Completes the reply that starts at offset `begin`. It is discarded if CLIENT REPLY suppresses it.
  [[gnu::always_inline]] void end_reply(Session& session, bool silent, std::size_t begin) {
    if (session.output_from(begin).starts_with('-') || inner_runs_.has_error()) count_errors(session, begin);
    session.traffic.replied(session.output().size() - begin);
    if (silent) session.output().resize(begin);
    report(session);
  }
  // Answers the request that is being dispatched. If the session has pending requests, the reply is queued after them.
  void answer(Session& session, const std::function<void(resp::Writer&)>& write);

  // The reply to a session's cross-shard commit can be withheld until the other shards have run their parts.
  void withhold_commit_reply(SessionId session) { withheld_[session].clear(); }
  // Call it when a commit has written its reply from offset `begin` on.
  void commit_replied(Session& session, std::size_t begin);
  [[nodiscard]] bool withholds_reply(SessionId session) const;
  // Ends the withholding, and returns the reply, which is empty if none was withheld.
  std::string release_reply(SessionId session);

  // Counts an accepted command in the statistics of the node and of the session.
  void count(Session& session, const commands::Command& command);
  [[nodiscard]] static bool is_own(const Session& session, const commands::Command& command);
  // Updates INFO's errorstats for the reply that starts at offset `begin`.
  void count_errors(const Session& session, std::size_t begin);
  // Updates INFO's commandstats for a blocked command that ended with an error.
  void count_failed(const commands::Command& command);
  // Records a command that ran for a client of this node in commandstats, COMMANDLOG and LATENCY, and returns its
  // duration in nanoseconds. Only the execution is timed (redis-semantics, "Node-local behaviour"). `reply` is used to
  // tell whether the command failed, or was refused because the user lost a permission after sending it.
  std::uint64_t executed(const Session& session, const commands::Command& command, Arguments arguments,
                         std::uint64_t begin_ns, std::string_view reply);
  // Reading the clock costs as much as a quick command, so the commands of a run are timed together if they are the
  // same, take constant time, and are small. `untimed` counts those that have run since the clock was read.
  //
  // Returns true if the caller may count the command as untimed instead of calling `executed`. `next` is the session's
  // next pending request.
  [[nodiscard]] bool may_stay_untimed(const Session& session, const commands::Command& command, Arguments arguments,
                                      std::string_view reply, const Pending& next, std::uint32_t untimed) const {
    if (next.command != &command || reply.size() > kUntimedBytesMax || reply.starts_with('-')) return false;
    std::size_t size = 0;
    for (const std::string_view argument : arguments) size += kArgumentOverheadMax + argument.size();
    return size <= kUntimedBytesMax && (untimed == 0 ? may_begin_untimed(session, command) : untimed < kUntimedMax);
  }
  // Gives `untimed` commands their part of the time since `begin_ns`, and returns the time at which that part ends. If
  // `shares` is larger than `untimed`, the rest belongs to the command that has just run.
  std::uint64_t time_untimed(const commands::Command& command, std::uint64_t begin_ns, std::uint32_t untimed,
                             std::uint32_t shares);
  // Records a blocked command that has now been served in the statistics, with no execution time.
  void executed_later(const Session& session, const commands::Command& command, Arguments arguments,
                      std::string_view reply) {
    executed(session, command, arguments, host_.measure_ns(), reply);
  }
  // Records a command that ran inside a transaction or a script in the statistics.
  void executed_inside(std::uint64_t session, const commands::Command& command, Arguments arguments,
                       std::uint64_t begin_ns, std::string_view reply);
  // Like `executed_inside`, for a command of a transaction, which HOTKEYS also charges to its keys.
  void executed_queued(std::uint64_t session, const commands::Command& command, Arguments arguments,
                       std::uint64_t begin_ns, std::string_view reply);
  // Sends the command to MONITOR clients. `session` is null if the client is connected to another node.
  void show(const Session* session, std::uint64_t node, std::uint32_t db, const commands::Command& command,
            Arguments arguments);

  [[nodiscard]] InnerRuns& inner_runs() { return inner_runs_; }

 private:
  static constexpr std::size_t kUntimedBytesMax = 1024;
  static constexpr std::size_t kArgumentOverheadMax = 16;  // in RESP
  static constexpr std::uint32_t kUntimedMax = 31;

  [[nodiscard]] bool may_begin_untimed(const Session& session, const commands::Command& command) const;

  Host& host_;
  const StateMachine& state_;
  Sessions& sessions_;
  Monitors& monitors_;
  Statistics& statistics_;
  Timings& timings_;
  const Self& self_;
  const Time& now_;
  InnerRuns inner_runs_{statistics_, timings_};
  std::map<SessionId, std::string> withheld_;
};

}  // namespace redraft::replica
