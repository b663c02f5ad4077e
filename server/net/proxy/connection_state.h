#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/commands/command.h"

namespace redraft::proxy {

// What a client's connection has become by its commands, so that another connection can be brought to the same point:
// its user, database, name, subscriptions and open transaction.
class ConnectionState {
 public:
  using Arguments = std::span<const std::string_view>;
  struct Step {
    std::string request;
    std::size_t replies = 1;
    bool may_fail = false;
  };

  // Whether this command is any of this object's business: else `apply` may be left out.
  [[nodiscard]] bool concerns(const commands::Command& command) const;
  // The command is carried out.
  void apply(const commands::Command& command, Arguments arguments);
  // How many replies it gets here, before it is applied.
  [[nodiscard]] std::size_t replies_to(const commands::Command& command, Arguments arguments) const;

  [[nodiscard]] bool resp3() const { return protocol_ == "3"; }
  [[nodiscard]] bool subscribed() const;
  [[nodiscard]] bool monitors() const { return monitors_; }
  // It is told when what it has read changes (CLIENT TRACKING).
  [[nodiscard]] bool tracks() const { return !tracking_.empty(); }
  [[nodiscard]] bool in_transaction() const { return in_transaction_; }
  // The command would wait for EXEC.
  [[nodiscard]] bool queues(const commands::Command& command) const;
  [[nodiscard]] bool transaction_changes() const { return transaction_changes_; }
  // What it watched was lost with the connection: its next EXEC runs nothing.
  [[nodiscard]] bool watch_broken() const { return watch_broken_; }
  // The next command or transaction runs once, however often it is sent (CLIENT ONCE). What was watched makes another
  // one of it, and so does a transaction that is too long to be remembered.
  [[nodiscard]] bool has_id() const { return has_id_ && !watches_ && !transaction_spoiled_; }
  // Instead of `apply`: it was answered with an error, or is an EXEC that ran nothing.
  void failed(const commands::Command& command);

  // What its reads do depends on `login` alone.
  [[nodiscard]] bool reads_plainly() const { return !peculiar_ && !monitors_ && !tracks() && !subscribed(); }
  // Its user, protocol and database, as one step.
  [[nodiscard]] Step login() const;

  // Not if it names another connection of the last leader (CLIENT TRACKING with REDIRECT).
  [[nodiscard]] bool can_rebuild() const { return !tracks_for_another_; }
  // The connection is lost, and these make another one like it.
  [[nodiscard]] std::vector<Step> rebuild();

 private:
  enum Kind : std::uint8_t { kChannels, kPatterns, kShardChannels, kKinds };
  using Names = std::set<std::string, std::less<>>;

  void apply_hello(Arguments arguments);
  void apply_client(std::string_view subcommand, Arguments arguments);
  void subscribe(Kind kind, Arguments names);
  void unsubscribe(Kind kind, Arguments names);
  void queue(const commands::Command& command, Arguments arguments);
  void run_transaction();
  void end_transaction();
  void forget_id() {
    has_id_ = false;
    once_.clear();
  }

  std::string login_;  // AUTH as a request; empty: the default user
  std::string protocol_ = "2";
  std::string database_;
  std::set<std::pair<std::string, std::string>> details_;  // CLIENT subcommands by their names, as requests
  std::string tracking_;
  bool tracks_for_another_ = false;
  std::array<Names, kKinds> names_;
  bool silent_ = false;     // CLIENT REPLY OFF
  bool skips_one_ = false;  // CLIENT REPLY SKIP was the last command
  bool monitors_ = false;
  bool peculiar_ = false;  // CLIENT NO-TOUCH, or a change of which no reply has told whether it worked

  bool has_id_ = false;
  std::string once_;  // the request that brought the id, if it came before MULTI

  bool in_transaction_ = false;
  bool transaction_changes_ = false;
  bool transaction_spoiled_ = false;
  std::vector<std::string> transaction_;
  std::vector<std::vector<std::string>> queued_changes_;  // those of its commands that are about the connection
  std::size_t transaction_bytes_ = 0;
  bool watches_ = false;
  bool watch_broken_ = false;
};

}  // namespace redraft::proxy
