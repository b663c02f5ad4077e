#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "server/commands/acl.h"
#include "server/commands/command.h"
#include "server/replica/host.h"
#include "server/replica/listeners/sessions.h"
#include "server/replica/local/acl_log.h"
#include "server/replica/settings.h"
#include "server/replica/state/user_changes.h"
#include "server/store/store.h"

namespace redraft::replica {

// Who is connected and what they may do. Users are replicated state: an entry changes them on every node at once, and
// every command is checked twice, before it is proposed and when it is applied, so that none runs after the change that
// forbids it. ACL LOG is the node's own.
//
// Nobody does anything before this node knows who the users are. While it loads a directory it cannot know, since the
// log may have changed every password that a file names. Then clients are judged by users that are `expected`: those
// at the end of the log that is still to be applied, or, where no cluster is known yet, those of the node's own files.
class Users {
 public:
  using Arguments = std::span<const std::string_view>;

  // All outlive this. `applied`: those of the state. `close` ends a connection after its replies.
  Users(const Settings& settings, const commands::AclUsers& applied, Sessions& sessions, store::Breather& breather,
        std::function<void(Session&)> close)
      : settings_(settings), users_(applied), sessions_(sessions), breather_(breather), close_(std::move(close)) {}

  // By whom clients are judged.
  [[nodiscard]] const commands::AclUsers& present() const { return state_ == State::kExpected ? expected_ : users_; }
  [[nodiscard]] bool known() const { return state_ != State::kUnknown; }
  [[nodiscard]] local::AclLog& log() { return log_; }

  // The password was found right, or none is needed.
  void log_in(Session& session, std::string_view name);
  // As a new connection: "default", whom a password may protect.
  void log_out(Session& session);
  // It has left.
  void forget(const Session& session);

  // Why this session may not have that command, as a whole error line; empty when it may. Only asked for the few
  // sessions that are limited somehow.
  [[nodiscard]] std::string objection(const Session& session, const commands::Command& command, Arguments arguments,
                                      Time now);
  // A line in ACL LOG, if that session's user may not have the command: where the client is connected, so `session` is
  // null on the other nodes and when the log is replayed.
  void note_denial(const Session* session, const commands::Command& command, Arguments arguments,
                   std::string_view context, Time now);

  // One of the applied ones is new, different or gone.
  void changed(std::string_view name);
  // Any of them. `replaced`: those that ACL LOAD has made anew under the same name.
  void all_changed(const std::set<std::string>& replaced);

  // The directory is loaded. `log` is what its entries will change; they are not applied yet.
  void start(const store::Store& store, std::span<const UserChange> log, bool has_cluster);
  // This node belongs to a cluster that others founded, and has nothing of its state.
  void join_cluster();
  // Between two entries: everything that was in the log is applied now.
  void settle(const store::Store& store);
  // Between these two calls, `settle` and `adopt` do nothing: this node's configuration is yet to change the applied
  // users, or to be compared with them (ConfigSync). Call the first before `start`.
  void keep_provisional() { provisional_ = true; }
  void end_provisional(const store::Store& store);
  [[nodiscard]] bool settled() const { return state_ == State::kApplied; }
  // The state came as a snapshot.
  void adopt();

 private:
  enum class State : std::uint8_t { kUnknown, kExpected, kApplied };

  void follow_change(Session& session);
  void become(State state);
  void admit(Session& session);
  void judge_anew(Session& session, const commands::AclUsers& before);
  [[nodiscard]] bool may_listen(const Session& session) const;

  const Settings& settings_;
  const commands::AclUsers& users_;
  Sessions& sessions_;
  store::Breather& breather_;
  std::function<void(Session&)> close_;
  State state_ = State::kUnknown;
  bool provisional_ = false;
  commands::AclUsers expected_;  // in that state
  local::AclLog log_;
  std::set<std::pair<std::string, SessionId>> logged_in_;  // as whom, unless that is "default"
};

}  // namespace redraft::replica
