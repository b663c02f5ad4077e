#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "server/replica/proxy_link.h"
#include "server/replica/settings/secrets.h"

// The parts of a Session. The comment of each type names the code that writes it.

namespace redraft::replica {

// The mode set by CLIENT MAINT_NOTIFICATIONS: whether the client is notified of leadership transfers, and how the
// notification names the other node.
enum class Notices : std::uint8_t { kNone, kByAddress, kByHostname, kUnnamed };

// The mode set by CLIENT REPLY.
enum class ReplyMode : std::uint8_t { kOn, kOff, kSkip };

// The options that a client sets for its own connection. The handlers in `local/` write them.
struct ClientOptions {
  bool readonly = false;  // READONLY: a follower serves reads at the leader's read index
  bool asking = false;
  bool no_touch = false;
  bool follows_redirects = false;  // CLIENT CAPA REDIRECT
  bool import_source = false;      // CLIENT IMPORT-SOURCE: with import-mode, reads see expired keys
  Notices notices = Notices::kNone;
  ReplyMode reply_mode = ReplyMode::kOn;
  std::string library_name;
  std::string library_version;
};

// Facts about the session's ACL user, which `Users` keeps up to date.
struct Login {
  std::uint32_t user_id = 0;      // identifies the user in log entries
  bool restricted = false;        // the user may not do everything, so each command is checked
  bool waited_for_users = false;  // `StartupWait` has already made this session wait for the cluster's users
  std::string password_hash;      // of the password with which the client has logged in; empty if it gave none
};

// The state of a connection that came through a node's proxy port. Its client must see a single standalone Redis, so
// only the leader answers it. The classes in `clients/` write the flags, and `Sessions::link` sets `link`.
struct ProxyState {
  bool active = false;
  // One request was redirected, so all later ones are too, which keeps them in order.
  bool redirected = false;
  // One request was for another shard, so all later ones that use data are refused too, until the proxy resumes.
  bool misrouted = false;
  // The client may be active on other shards, so the proxy applies the idle timeout instead of this node.
  bool sharded = false;
  // A standalone proxy asks for the leader on this connection, which is not `active`.
  bool watches = false;
  // Another node passes on the bytes of a standalone proxy, which may only prove itself.
  bool is_relayed = false;
  std::uint64_t handshake_request = 0;  // the number of the request that has made the connection `active`
  // A confirmed mark follows this many bytes of the input, so the reads among them need no ReadIndex round.
  std::uint64_t marked_bytes = 0;
  std::unique_ptr<std::string> proof;     // this node's challenge, and after the proxy's proof this node's signature
  std::unique_ptr<ProvenSecrets> proven;  // once the proxy's proof has passed
  std::unique_ptr<LinkRequest> link_request;  // only with Hold::kBecomingLink
  std::unique_ptr<ProxyLink> link;
  std::unique_ptr<ProxySession> session;  // only with a link

  // Returns nullptr unless the client is proxied, and has begun a session.
  [[nodiscard]] MessageCursor* cursor() const { return link != nullptr && link->cursor ? &*link->cursor : nullptr; }
};

// The session's writes on their way through the log. The code that adds or removes pending requests maintains it.
struct WriteProgress {
  std::uint32_t pending = 0;     // the pending requests of kind kWrite
  std::uint32_t undecided = 0;   // the pending scripts that run as reads and may still become writes
  std::uint64_t last_batch = 0;  // the batch of the newest pending write
  std::uint64_t last_index = 0;  // the log index of the newest applied write, for WAIT
  std::uint64_t last_token = 0;  // the fencing token of that write, for CLIENT LASTINDEX
};

// The state of a session in a sharded cluster whose requests may have to wait for locks. `ShardGate` writes it.
struct ShardWait {
  // When a request began to wait. A new request starts a new wait.
  struct Start {
    std::uint64_t request = 0;  // the request's number on the connection
    std::uint64_t time_us = 0;
    std::uint64_t index = 0;  // the applied log index at that time
  };

  Start next;  // of the request that is being dispatched
  Start read;  // of the oldest pending read
  // How many locks this node had proposed when the session last had no pending reads.
  std::uint64_t locks_proposed = 0;
};

// The state of a session that is blocked in a command. `BlockedClients`, `Reads` and `LocalCommands` write it.
struct Blocking {
  std::uint64_t until_us = 0;  // the monotonic time at which the blocked command times out; 0 means never
  bool for_replicas = false;   // the session's last node-local command was WAIT or WAITAOF
};

// Counts a connection's traffic, for backpressure and CLIENT LIST.
class Traffic {
 public:
  void received(std::size_t bytes) {
    bytes_in_ += bytes;
    ++reads_;
  }
  // Returns true if the command is the first of a pipeline, which means the first since input was received.
  bool command_accepted() {
    ++commands_;
    const bool first = std::exchange(reads_at_last_command_, reads_) != reads_;
    pipelines_ += first ? 1U : 0U;
    return first;
  }
  void ran_inside(std::uint64_t commands) { inner_commands_ += commands; }
  void replied(std::size_t bytes) { recent_reply_ = std::max(bytes, recent_reply_ - recent_reply_ / 8); }
  // Records that the client has read nearly all of its replies.
  void caught_up() { bytes_in_when_caught_up_ = bytes_in_; }

  [[nodiscard]] std::uint64_t bytes_in() const { return bytes_in_; }
  [[nodiscard]] std::uint64_t bytes_in_since_caught_up() const { return bytes_in_ - bytes_in_when_caught_up_; }
  [[nodiscard]] std::uint64_t commands() const { return commands_; }
  // Like `commands`, but including those that ran inside transactions and scripts.
  [[nodiscard]] std::uint64_t executed() const { return commands_ + inner_commands_; }
  [[nodiscard]] std::uint64_t reads() const { return reads_; }
  [[nodiscard]] std::uint64_t pipelines() const { return pipelines_; }
  // Returns the size in bytes of the largest recent reply. It decays by an eighth with each reply.
  [[nodiscard]] std::size_t recent_reply() const { return recent_reply_; }

 private:
  std::uint64_t bytes_in_ = 0;
  std::uint64_t bytes_in_when_caught_up_ = 0;
  std::uint64_t commands_ = 0;
  std::uint64_t inner_commands_ = 0;
  std::uint64_t reads_ = 0;
  std::uint64_t reads_at_last_command_ = 0;
  std::uint64_t pipelines_ = 0;
  std::size_t recent_reply_ = 0;
};

}  // namespace redraft::replica
