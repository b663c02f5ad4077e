#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "server/commands/acl.h"
#include "server/commands/command.h"
#include "server/replica/host.h"
#include "server/replica/local/acl_log.h"
#include "server/replica/settings/settings.h"
#include "server/replica/state/user_changes.h"
#include "server/replica/subscribers/sessions.h"
#include "server/store/store.h"

namespace redraft::replica {

// Authenticates clients and checks their permissions. Users are replicated state: an entry changes them on every node
// at the same point. Every command is checked twice, before it is proposed and when it is applied, so that none runs
// after a change that forbids it. ACL LOG is local to the node.
//
// No client may do anything before this node knows the ACL users. They are unknown while the data directory is loading,
// because the log may have changed any password that a configuration file sets. After loading, clients are checked
// against the `expected` users: the users that will exist once the whole log is applied or, if the node has no cluster
// yet, the users from its configuration files.
class Users {
 public:
  using Arguments = std::span<const std::string_view>;

  // All references must outlive this object. `applied` holds the users of the applied state. `close` closes a
  // connection after its pending replies, and `on_change` is called for a session whose user may have changed.
  Users(const Settings& settings, const commands::AclUsers& applied, Sessions& sessions, store::Breather& breather,
        std::function<void(Session&)> close, std::function<void(Session&)> on_change)
      : settings_(settings),
        users_(applied),
        sessions_(sessions),
        breather_(breather),
        close_(std::move(close)),
        on_change_(std::move(on_change)) {}

  // Returns the users against which clients are currently checked.
  [[nodiscard]] const commands::AclUsers& present() const { return state_ == State::kExpected ? expected_ : users_; }
  [[nodiscard]] bool known() const { return state_ != State::kUnknown; }
  [[nodiscard]] local::AclLog& log() { return log_; }

  // Logs the session in. The caller has verified the password, or none is needed.
  void log_in(Session& session, std::string_view name);
  // Resets the session to the state of a new connection: the user "default", which may require a password.
  void log_out(Session& session);
  // Called when the session has disconnected.
  void forget(const Session& session);
  // Returns true if the password or certificate with which the session has logged in is still valid.
  [[nodiscard]] bool could_log_in_again(const Session& session) const;
  // Treats the session like one whose user was deleted, so that the reads that it has queued do not run.
  static void deny_all(Session& session);

  // Returns the complete error text if this session may not run the command, and otherwise an empty string. It is
  // called only for the few sessions that are restricted in some way.
  [[nodiscard]] std::string check(const Session& session, const commands::Command& command, Arguments arguments,
                                  commands::AclDatabases databases, Time now);
  // Returns true if the rules of the session's user permit the command.
  [[nodiscard]] bool allows(const Session& session, const commands::Command& command, Arguments arguments,
                            commands::AclDatabases databases);
  // Adds an entry to ACL LOG if the session's user may not run the command. Only the client's own node does that, so
  // `session` is null on other nodes and during log replay. With a `store`, the prefixes of indexes are checked too.
  void note_denial(const Session* session, const commands::Command& command, Arguments arguments,
                   commands::AclDatabases databases, const store::Store* store, std::string_view context, Time now);

  // Called when an applied entry has created, modified or deleted this user.
  void changed(std::string_view name);
  // Called when any user may have changed. `replaced` names the users that ACL LOAD has recreated under the same name.
  void all_changed(const std::set<std::string>& replaced);

  // Called once the data directory is loaded. `log` holds the changes to users in the entries that are not applied yet.
  void start(const store::Store& store, std::span<const UserChange> log, bool has_cluster);
  // Called when this node joins a cluster that another node bootstrapped. The users become unknown until the cluster's
  // state arrives.
  void join_cluster();
  // Puts `users` in the place of the applied ones until `end_provisional`. Expected users stay as they are.
  void keep(commands::AclUsers users);
  // Switches from the expected users to the applied users. Called between two entries, once all entries that were in
  // the log at startup are applied.
  void settle(const store::Store& store);
  // From `keep_provisional` until `end_provisional`, `settle` and `adopt` do nothing, because ConfigSync has yet to
  // change the applied users. The node then misses revocations, so it must serve no data. Call `keep_provisional`
  // before `start`.
  void keep_provisional() { provisional_ = true; }
  void end_provisional(const store::Store& store);
  [[nodiscard]] bool settled() const { return state_ == State::kApplied; }
  // Called when a snapshot has replaced the state.
  void adopt();

 private:
  enum class State : std::uint8_t { kUnknown, kExpected, kApplied };

  void follow_change(Session& session);
  void become(State state);
  void admit(Session& session);
  void recheck(Session& session, const commands::AclUsers& before);
  [[nodiscard]] bool may_listen(const Session& session) const;

  const Settings& settings_;
  const commands::AclUsers& users_;
  Sessions& sessions_;
  store::Breather& breather_;
  std::function<void(Session&)> close_;
  std::function<void(Session&)> on_change_;
  State state_ = State::kUnknown;
  bool provisional_ = false;
  commands::AclUsers expected_;  // used in State::kExpected
  local::AclLog log_;
  // The user name and id of each session that is logged in as a user other than "default".
  std::set<std::pair<std::string, SessionId>> logged_in_;
};

}  // namespace redraft::replica
