#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/command.h"

namespace redraft::proxy {

// Stands for any request that is not in the command table: a renamed command, one of a newer release, or a mistake.
inline constexpr commands::Command kUnknownCommand{.name = "unknown", .flags = commands::kWrite};

enum class ReplyMode : std::uint8_t { kOn, kOff, kSkip };

// The state that a client's commands have given its connection: user, database, name, reply mode, subscriptions,
// tracking, watched keys and open transaction. The proxy uses it to restore that state at a new leader.
class ConnectionState {
 public:
  using Arguments = std::span<const std::string_view>;
  static constexpr std::size_t kTransactionMax = std::size_t{16} << 20;  // a longer one is not kept for `rebuild`
  // Requests that restore a part of the state.
  struct Step {
    enum class Kind : std::uint8_t {
      kRequired,      // an error means that the client's connection cannot continue
      kMayFail,       // an error is ignored; the client learns of it from its next command or from EXEC
      kWatchCheck,    // the reply is a protocol::WatchCheck
      kMessageCheck,  // an error means that a subscriber has missed a message
    };
    std::string request;
    std::size_t replies = 1;
    Kind kind = Kind::kRequired;
  };
  // A queued command that changes this state when EXEC runs it.
  struct Change {
    std::size_t position;  // the command's zero-based position in the transaction
    std::vector<std::string> words;
  };
  // Describes a move of the connection to another leader, for `rebuild`.
  struct Move {
    bool reports_lost_watches = false;  // so that the leader stores the abort of EXEC under its CLIENT ONCE id
    // For a subscriber: a protocol::SetPosition, CheckMissed and ReplayMessages. Each may be empty.
    std::string set_position = {};
    std::string check_missed = {};
    std::string replay = {};
  };

  // Returns what to send in place of a request that Redis does not answer, or an empty string. The substitute needs the
  // same permissions and is answered, so the proxy always learns the outcome of a request.
  [[nodiscard]] static std::string substitute(const commands::Command& command, Arguments arguments);

  // ---- Requests. Each one is passed to `apply` or `fail`, unless `concerns` is false.
  [[nodiscard]] bool concerns(const commands::Command& command) const;
  void apply(const commands::Command& command, Arguments arguments);
  // Records that a request failed. `reply` is an error, or the null reply of an EXEC that ran nothing.
  void fail(const commands::Command& command, Arguments arguments, std::string_view reply);

  // These are the separate steps that `apply` performs for an EXEC. A caller that knows which of the queued commands
  // succeeded calls them instead of `apply`.
  [[nodiscard]] std::vector<Change> begin_exec();
  void run(const commands::Command& command, Arguments arguments);
  void end_request(const commands::Command& command);

  // ---- Notes: push messages from the leader to the proxy
  void keep_login_ticket(std::string_view user, std::string_view ticket) {
    login_ticket_ = {std::string(user), std::string(ticket)};
    gets_login_tickets_ = true;
  }
  void describe_watches(std::string_view description);
  void watches_verified(std::uint64_t index) { watch_.verified = index; }
  void break_watch();
  void note_leader_aborts() { watch_.leader_aborts = true; }
  void receive_invalidations() { receives_invalidations_ = true; }

  // ---- Queries
  [[nodiscard]] bool resp3() const { return resp3_; }
  [[nodiscard]] bool logged_in() const { return !login_.empty(); }
  [[nodiscard]] bool has_login_ticket() const { return !login_ticket_.ticket.empty(); }
  [[nodiscard]] bool gets_login_tickets() const { return gets_login_tickets_; }
  // Returns true if CLIENT REPLY suppresses the reply to the current request.
  [[nodiscard]] bool muted() const { return replies_off_ || skips_this_; }
  [[nodiscard]] bool subscribed() const;
  // Returns how many confirmations a command of the SUBSCRIBE family would get now, or 0 for any other command.
  [[nodiscard]] std::size_t confirmations(const commands::Command& command, Arguments arguments) const;
  [[nodiscard]] bool monitors() const { return monitors_; }
  // The message that makes the client flush its cache; empty if the client gets no invalidations.
  [[nodiscard]] std::string_view cache_flush() const;

  [[nodiscard]] bool in_transaction() const { return transaction_.open; }
  [[nodiscard]] bool queues(const commands::Command& command) const;
  [[nodiscard]] bool exec_writes() const { return transaction_.writes && !discards_exec(); }
  [[nodiscard]] bool transaction_has_script() const { return transaction_.has_script; }
  [[nodiscard]] bool transaction_has_local_reply() const { return transaction_.has_local_reply; }
  // The reply to an EXEC that runs nothing, because its watched keys were lost or a queued command was refused.
  [[nodiscard]] std::string reply_to_cancelled_exec() const;
  [[nodiscard]] bool transaction_changes_state() const { return !transaction_.changes.empty(); }
  // Returns true if a watched key may have changed without the current leader's knowledge, so the next EXEC must run
  // nothing.
  [[nodiscard]] bool watch_broken() const { return watch_.broken; }
  // Returns true if DISCARD is sent in place of that EXEC. An EXEC with an id is sent if the leader aborts it, which
  // stores the abort under the id.
  [[nodiscard]] bool discards_exec() const {
    return transaction_.open && watch_.broken && !(watch_.leader_aborts && has_id_);
  }
  // Returns true if the next command or transaction has an idempotency key (CLIENT ONCE) and can be resent unchanged.
  [[nodiscard]] bool has_id() const { return has_id_ && !watch_.active && !transaction_.aborted; }

  // Returns true if this connection's reads depend only on its user, protocol and database.
  [[nodiscard]] bool reads_plainly() const;
  // Returns the size of the transaction and the watched keys that are kept for `rebuild`. Names are not counted.
  [[nodiscard]] std::size_t memory() const { return transaction_.requests.size() + watch_.description.size(); }

  // ---- A change of leader
  [[nodiscard]] bool can_rebuild() const;
  // Returns the requests that restore this state on a new connection. If the watched keys cannot be restored, marks the
  // watch as broken, so that the next EXEC runs nothing.
  [[nodiscard]] std::vector<Step> rebuild(const Move& move);
  // Returns those of them that a leader needs after CLIENT PROXIED RETRY. Requires `keeps_transaction`.
  [[nodiscard]] std::vector<Step> rebuild_after_deferral();
  [[nodiscard]] bool keeps_transaction() const { return !transaction_.too_long; }

  // ---- Several shards, each with its own connection for the client
  // Returns the mode of CLIENT REPLY, and turns replies on.
  [[nodiscard]] ReplyMode take_reply_mode();
  [[nodiscard]] bool is_watching() const { return watch_.active || watch_.broken; }
  // Returns true if earlier requests determine how the next one runs.
  [[nodiscard]] bool is_prepared() const { return transaction_.open || !once_.empty() || !caching_.empty(); }
  // Returns those requests, or nothing if they were too long to keep.
  [[nodiscard]] std::optional<Step> preparation() const;
  [[nodiscard]] bool subscribes_to(std::string_view name, bool is_pattern) const;
  // Returns true for keyspace subscriptions, broadcast tracking and MONITOR.
  [[nodiscard]] bool needs_events_of_all_shards() const;
  // Copies the user, the protocol, the database and settings such as the name.
  void copy_login(const ConnectionState& from);
  // Call it before applying requests that no leader has seen. Even MONITOR and REDIRECT can then be rebuilt, once.
  void defer() { is_deferred_ = can_rebuild(); }
  // Returns the requests that give this connection the login, the tracking and the MONITOR mode of `wanted`.
  [[nodiscard]] std::vector<std::string> requests_to_match(const ConnectionState& wanted) const;
  // Returns the requests that add the channels and patterns of `wanted`.
  [[nodiscard]] std::vector<std::string> requests_to_subscribe(const ConnectionState& wanted) const;
  // Appends the requests that leave this connection with those subscriptions of `wanted` that can match events.
  void match_event_subscriptions(const ConnectionState& wanted, std::vector<std::string>& requests) const;

 private:
  enum Kind : std::uint8_t { kChannels, kPatterns, kShardChannels, kKinds };
  using Names = std::set<std::string, std::less<>>;
  struct LoginTicket {
    std::string user = {};
    std::string ticket = {};
  };
  struct Transaction {
    bool open = false;
    bool writes = false;
    bool has_script = false;
    bool has_local_reply = false;
    bool aborted = false;   // a command was refused, so EXEC will run nothing and no request is kept
    bool too_long = false;  // the transaction exceeded kTransactionMax, so `requests` was discarded
    std::size_t count = 0;
    std::string requests;
    std::vector<Change> changes;
  };
  struct Watch {
    bool active = false;
    bool broken = false;
    bool leader_aborts = false;  // the current leader knows that the watch is broken
    // The leader's notes about the keys, which only a leader reads. Each WATCH is followed by one.
    std::string description = {};
    std::size_t undescribed = 0;
    std::uint64_t verified = 0;  // the keys of the leader's shard are unchanged up to this log index
  };

  [[nodiscard]] std::vector<std::string_view> event_subscriptions(Kind kind) const;
  void hello(Arguments arguments);
  void client(const commands::Command& command, Arguments arguments);
  void track(Arguments arguments);
  void watch();
  void restore_watches(const Move& move, std::vector<Step>& steps);
  void restore_preparation(std::vector<Step>& steps) const;
  void reset();
  void subscribe(Kind kind, Arguments names);
  void unsubscribe(Kind kind, Arguments names);
  void queue(const commands::Command& command, Arguments arguments);
  void end_transaction();
  void forget_id();
  void remember(std::vector<std::string>& requests, std::string request);

  std::string login_;  // an AUTH request; empty for the default user
  LoginTicket login_ticket_;
  bool gets_login_tickets_ = false;
  bool resp3_ = false;
  std::string database_;
  std::map<std::string, std::string> settings_;  // requests such as CLIENT SETNAME, keyed by the setting's name
  std::optional<std::string> name_from_hello_;
  std::vector<std::string> replication_;  // REPLCONF requests
  std::array<Names, kKinds> names_;
  bool monitors_ = false;
  bool no_touch_ = false;
  bool import_source_ = false;
  bool incomplete_ = false;  // the connection may have state that this object does not know
  bool is_deferred_ = false;

  bool replies_off_ = false;
  bool skips_this_ = false;
  bool skips_next_ = false;

  // CLIENT TRACKING ON requests; several are kept because their prefixes accumulate.
  std::vector<std::string> tracking_;
  std::string caching_;  // a CLIENT CACHING request that applies to the next command
  bool redirects_tracking_ = false;
  bool broadcasts_ = false;              // tracking is in BCAST mode
  bool receives_invalidations_ = false;  // the connection receives the invalidations of another connection

  bool has_id_ = false;
  // The last request, if it was a CLIENT ONCE outside a transaction. It is kept even if the leader refused it.
  std::string once_;

  Transaction transaction_;
  Watch watch_;
};

}  // namespace redraft::proxy
