#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ring.h"
#include "resp/parser.h"
#include "resp/reply_scanner.h"
#include "resp/writer.h"
#include "server/commands/command.h"
#include "server/commands/memory/memory_demand.h"
#include "server/commands/watch.h"
#include "server/proxy_protocol/refusals.h"
#include "server/replica/client_limits.h"
#include "server/replica/arrival_times.h"
#include "server/replica/host.h"
#include "server/replica/idempotency_key.h"
#include "server/replica/input.h"
#include "server/replica/session_id.h"
#include "server/replica/session_state.h"
#include "server/store/key_hashes.h"

namespace redraft::replica {

// Where a client comes from, as CLIENT LIST shows it. Set by the host at accept.
struct ClientAddress {
  std::string peer;   // "127.0.0.1:50412", or "/run/redraft.sock:0" for a unix socket
  std::string local;  // laddr
  int fd = -1;
  bool unix_socket = false;
  bool loopback = false;     // protected-mode lets these in
  bool own_process = false;  // a thread of this process: no password or rule counts
  bool tls = false;
  std::vector<std::string> certified_users = {};  // whom its certificate names; the first that exists is logged in
  // The connection is a stream of a proxy's link. A link from another process has proven `link_identities`.
  bool on_link = false;
  std::string link_identities = {};
};

// Why a session's next request stays unparsed in its buffer. Several may hold at once.
enum class Hold : std::uint16_t {
  kNone = 0,
  kOrder = 1,            // a node-local command waits until all earlier replies are written
  kBlocked = 2,          // a blocking command or WAIT has not been answered
  kNoLeader = 4,         // parked, up to leaderless-wait
  kBackpressure = 8,     // a write waits for room in the log pipeline
  kFragments = 16,       // a command larger than an entry is being proposed piece by piece
  kPaused = 32,          // a new leader waits for proxied clients to return
  kSlowReader = 64,      // the client does not read what it has asked for
  kMovingToProxy = 128,  // see Session::may_move_to_proxy
  kNoUsers = 256,        // this node does not know its users yet, up to leaderless-wait
  kMemory = 512,         // a write waits for eviction, or for the writes in flight to be applied
  kShards = 1024,        // the request waits for a locked key, or for other shards
  kOutcome = 2048,       // a proxy waits for the outcomes of earlier requests, or for earlier messages
  kBecomingLink = 4096,  // the host takes the connection over as a proxy's link
  kLeaving = 8192,       // no further request runs, and the input is discarded (Closer::dismiss)
  kBudget = 16384,       // a large request or reply waits for its turn (ClientBudget)
  kClientPause = 32768,  // CLIENT PAUSE
};

// A request whose reply is still to come, in the order of the connection's requests. Nothing overtakes the head.
struct Pending {
  enum class Kind : std::uint8_t {
    kWrite,  // in the log: answered at apply
    kRead,   // runs when its barrier is passed
    kReply,  // bytes that are ready but must wait their turn
  };
  Kind kind;
  bool cancelled = false;  // kRead: leadership was lost before the barrier; answer the redirect
  bool silent = false;     // CLIENT REPLY OFF or SKIP was in force when it came
  bool settled = false;    // kRead: the write behind it is being applied, and is its barrier
  // kWrite: applied, found nothing, and its waiter is in the store. kRead: ran, found nothing, and waits on this node.
  bool blocked = false;
  bool caching = false;     // CLIENT CACHING came before it
  bool may_wait = false;    // kWrite: a blocking command, so nothing behind it is taken before it is answered
  bool tries = false;       // kRead: a script that may turn out to write, and then becomes a kWrite
  bool has_id = false;      // CLIENT ONCE came before it
  bool refused = false;     // kRead: a refused write with an id; its only argument is the error
  bool simple = false;      // kRead: it was dispatched in a run, and can be executed in one
  bool prefetched = false;  // kRead: its keys are on their way into the cache
  const commands::Command* command = nullptr;
  std::uint64_t batch = 0;   // kWrite: its batch. kRead: runs at the apply of this batch (0: by its round)
  std::uint64_t round = 0;   // kRead: its read round (0: by its batch)
  std::uint64_t number = 0;  // the connection's command number
  std::uint32_t db = 0;
  std::size_t offset = 0;  // of the encoded arguments or reply in the session's arena
  std::size_t size = 0;
  store::KeyHashes key_hashes = {};  // kRead: of its first argument, if that is a key and was prefetched
};

// What MULTI queues: commands already checked, encoded back to back.
struct Transaction {
  bool open = false;
  bool aborted = false;          // an error while queueing: EXEC answers EXECABORT
  bool writes = false;           // one of the commands writes: the transaction is an entry
  bool data = false;             // one of them touches data: only the leader runs it
  bool needs_memory = false;     // one of them is refused when there is none, and EXEC with it
  bool scripts = false;          // one of them is a script that may write, and is refused alone
  bool calls_script = false;     // one of them is any script
  bool new_script = false;       // one of those scripts is on its way to the replicated cache
  bool local = false;            // one of them is the node's own, and must run once
  bool has_local_reply = false;  // only this node can produce the reply of one of them
  bool changes_data = false;     // one of them is a write command, which min-replicas-to-write may refuse
  bool needs_one_node = false;   // one of them fails commands::may_repeat_on_all_nodes
  std::uint32_t count = 0;       // of the commands queued, for CLIENT LIST
  // It may change the connection's database, user, protocol or subscriptions.
  bool changes_session = false;
  bool subscribes = false;
  bool has_key = false;  // in a sharded cluster: a queued command has a key, which has chosen this shard
  std::optional<std::uint32_t> selected_db;  // by the last valid SELECT among them, for ACL checks
  std::string commands;
  redraft::commands::MemoryDemand demand;  // of all queued commands
  std::uint64_t reply_bytes = 0;           // an estimate
  bool returns_values = false;             // the reply can be much larger than the request
};

// A queued node-local command that has a password among its arguments. The transaction, which may be logged, holds a
// marker in place of each secret, and only the client's own node knows the real arguments.
struct WithheldCommand {
  commands::CommandId id = commands::CommandId::kNone;
  std::vector<std::string> arguments;
};

// Returns true for the commands that begin, end or guard a transaction.
[[nodiscard]] constexpr bool controls_transaction(commands::CommandId id) {
  using commands::CommandId;
  return id == CommandId::kMulti || id == CommandId::kExec || id == CommandId::kDiscard || id == CommandId::kWatch ||
         id == CommandId::kUnwatch;
}

// A key under WATCH and what was seen of it after the read barrier.
struct Watched {
  std::string key;
  commands::WatchedKey seen;
  std::uint32_t shard = 0;    // the shard that `seen` refers to, if that is another one
  std::uint64_t request = 0;  // for another shard's key: the number of its WATCH

  void fields(auto& codec) { codec(key, seen.db, seen.absent, seen.deadline_ms, seen.index, shard); }
};

// What a client listens to (redis.io/commands/subscribe). Names in order, so that leaving all of them has one.
struct Subscriptions {
  using Names = std::set<std::string, std::less<>>;
  Names channels;
  Names patterns;
  Names shard_channels;
  [[nodiscard]] bool empty() const { return channels.empty() && patterns.empty() && shard_channels.empty(); }
};

// CLIENT TRACKING ON, redis.io/commands/client-tracking.
struct TrackingState {
  std::uint64_t redirect = 0;  // the client that gets the invalidations; 0: this one
  bool broadcast = false;
  bool opt_in = false;
  bool opt_out = false;
  bool no_loop = false;
  bool caching = false;                    // CLIENT CACHING was called for the next command
  bool broken_redirect = false;            // an invalidation could not be delivered: the other client is gone
  std::uint64_t read_after_batch = 0;      // the batch of the client's last write before its last read
  std::vector<std::string_view> prefixes;  // sorted; `Tracking` owns the bytes, once for all clients
};

// A connection's place in the memory budget of all clients (ClientBudget).
struct BudgetUse {
  enum class Turn : std::uint8_t { kNone, kGiven, kLastTry };
  Turn turn = Turn::kNone;
  StallWatch stall;               // of the bytes that it sends and receives
  std::size_t name_bytes = 0;     // of its channels and tracked prefixes
  std::size_t watched_bytes = 0;
  std::optional<resp::ReplyScanner> skipped;  // finds the end of a request that is too large
};

// One client connection as the replica sees it: bytes in, requests whose replies are outstanding, bytes out, and the
// state that Redis keeps per client. Owned by `Sessions`; lives until the host has closed it.
class Session {
 public:
  Session(std::uint64_t id, ClientAddress address)
      : id_(id), address_(std::move(address)), writer_(output_, resp::Writer::Protocol::kResp2) {}
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // ---- Identity

  // Grows with every connection of this start of the node.
  [[nodiscard]] SessionId id() const { return id_; }
  // The id that clients see. It differs from `id` for proxied clients, which keep theirs when the leader changes.
  [[nodiscard]] std::uint64_t client_id() const { return proxy.link != nullptr ? proxy.link->client_id : id_; }
  // Whether the client is to be told TLS ports. For a proxied client, `address().tls` is that of the proxy's link.
  [[nodiscard]] bool client_uses_tls() const {
    return proxy.link != nullptr ? proxy.link->client_uses_tls : address().tls;
  }
  [[nodiscard]] const ClientAddress& address() const { return address_; }
  // Returns false for this process's own connections, including the one on which its proxy port asks for the leader.
  [[nodiscard]] bool is_client() const {
    return !address_.own_process && (proxy.active || address_.peer != kProxySocketAddress);
  }
  // Returns true on the link of a standalone proxy, which is trusted no more than its clients are.
  [[nodiscard]] bool on_standalone_link() const { return is_from_standalone_proxy(address_.link_identities); }
  // Returns true on the link of a proxy port of this node's own group.
  [[nodiscard]] bool on_own_group_link() const {
    const std::string_view both = address_.link_identities;
    return address_.on_link && (both.empty() || both.substr(0, both.find(' ')) == both.substr(both.find(' ') + 1));
  }
  // Returns true if the client may use what a directive allows only with the value "local".
  [[nodiscard]] bool is_local() const { return (address_.loopback || address_.unix_socket) && !on_standalone_link(); }
  // Records that the client came through a proxy port from another machine.
  void mark_remote() { address_.loopback = address_.unix_socket = false; }
  // Replaces the addresses of the proxy's connection with those of the client's own. It never makes a client local.
  void set_client_address(std::string_view peer, std::string_view local) {
    address_.peer = peer;
    address_.local = local;
    address_.unix_socket = address_.unix_socket && peer.ends_with(":0");
  }
  // Returns the address of each stream of the link that this connection becomes.
  [[nodiscard]] ClientAddress address_of_streams() const {
    ClientAddress streams = address_;
    streams.certified_users.clear();
    streams.on_link = true;
    streams.link_identities = proxy.link_request->identities;
    return streams;
  }
  // Writes an error of this node itself. On a link it marks the errors that a proxy may act on, because a command can
  // return the same text.
  void write_own_error(resp::Writer& reply, std::string_view error) const {
    if (address_.on_link && protocol::needs_mark(error)) reply.raw(protocol::kNodeSpeaks);
    reply.error(error);
  }
  // Writes a -CLUSTERDOWN after which a proxy is to try another node. Its client gets any other -CLUSTERDOWN.
  void write_not_leader(resp::Writer& reply, std::string_view error) const {
    if (address_.on_link) reply.raw(protocol::kNodeSpeaks);
    reply.error(error);
  }
  // A proxied client cannot send READONLY, so only SYNC and PSYNC set that flag.
  [[nodiscard]] bool is_proxied_replica() const { return proxy.active && options.readonly; }
  // Returns true if notes (push messages for the proxy) may be sent on this connection. A proxied Redis replica gets
  // none: they would corrupt its replication stream, and it stays on this node when the leader changes.
  [[nodiscard]] bool accepts_notes() const { return proxy.link != nullptr && !is_proxied_replica(); }

  // ---- The host's side: the buffers and flags that the host and the replica share

  // Bytes to be written by the host, which erases what it has written from the front. `output_sent` counts from the
  // front what is already written, so that the host need not erase after every partial write.
  [[nodiscard]] std::string& output() { return output_; }
  [[nodiscard]] const std::string& output() const { return output_; }
  // Returns the output that was added since the buffer had the size `begin`.
  [[nodiscard]] std::string_view output_from(std::size_t begin) const {
    return std::string_view(output_).substr(std::min(begin, output_.size()));
  }
  [[nodiscard]] resp::Writer& writer() { return writer_; }
  [[nodiscard]] const resp::Writer& writer() const { return writer_; }
  [[nodiscard]] std::size_t unsent() const { return output_.size() - output_sent + output_at_host; }
  static constexpr std::size_t kUnsentMin = std::size_t{64} << 10;  // see Backpressure::unsent_allowance

  // The host writes these.
  void* host_client = nullptr;  // the host's own object for the connection, while that is open
  std::size_t output_sent = 0;
  std::size_t output_at_host = 0;  // bytes that the host has taken over and not written yet
  std::uint64_t bytes_out = 0;
  bool half_closed = false;   // half-closed: the host has read all that the client will ever send
  bool write_failed = false;  // the socket cannot be written to any more
  bool admin = false;         // one of the few that are admitted past maxclients
  // Its output waits for the link that it shares with other clients, and not for its own client. Set once a second.
  bool waits_for_link = false;
  bool is_queued_at_proxy = false;  // likewise, for the memory of its proxy

  // Both sides write these.
  bool output_reported = false;  // Host::output_ready was called in this turn
  bool notify_host_after_input =
      false;                  // call Host::output_ready after dispatching requests, even if there is no output
  bool input_drained = true;  // `input` holds no complete request
  bool evicted = false;       // the host closes the connection without its replies, as it does if the writer omits
  // With `redirect-mode proxy`, the first request shows whether the client is another node's proxy, which stays. Any
  // other client is held, and the host passes it on to this node's proxy.
  bool may_move_to_proxy = false;
  resp::RequestParser parser;
  Input input;

  // ---- Requests, which the parts of `ClientLayer` write

  [[nodiscard]] bool held() const { return holds_ != 0; }
  [[nodiscard]] bool held(Hold hold) const { return (holds_ & static_cast<std::uint16_t>(hold)) != 0; }
  void hold(Hold hold) { holds_ = static_cast<std::uint16_t>(holds_ | static_cast<std::uint16_t>(hold)); }
  void release(Hold hold) { holds_ = static_cast<std::uint16_t>(holds_ & ~static_cast<std::uint16_t>(hold)); }
  // Returns true if the session waits for no reply and can dispatch its next request.
  [[nodiscard]] bool idle() const { return pending.empty() && !held() && !closing; }
  [[nodiscard]] bool awaits_write() const { return !pending.empty() && pending.front().kind == Pending::Kind::kWrite; }
  // Returns the position in the input at which the request that is being dispatched ends.
  [[nodiscard]] std::uint64_t request_end() const { return traffic.bytes_in() - input.size() + parser.consumed(); }
  // No acknowledged write of this client is past that log index, on this node or at an earlier leader.
  [[nodiscard]] std::uint64_t writes_up_to() const {
    return std::max(writes.last_index, proxy.link != nullptr ? proxy.link->inherited_index : 0);
  }

  ArrivalTimes arrivals;
  Ring<Pending> pending;
  std::string arena;  // arguments and replies of `pending`, emptied when that is
  WriteProgress writes;
  ShardWait shard_wait;
  BudgetUse budget;
  std::uint64_t command_number = 0;  // of the request that was dispatched last, counted from 1
  bool silent = false;               // the request being dispatched gets no reply
  bool closing = false;              // no more input; close once `pending` is empty
  bool awaits_catalog = false;       // its change of users or settings is on its way to all shards
  ProxyState proxy;
  Traffic traffic;
  IdempotencyKey idempotency_key;
  Transaction transaction;
  std::map<std::string, WithheldCommand, std::less<>> withheld;  // by marker; kept until the command has run
  std::size_t withheld_bytes = 0;                                // the size of the arguments in `withheld`
  std::vector<Watched> watched;
  // Whether a watched key has changed while this node was not observing it, for example at an earlier leader.
  store::Change unobserved_change = store::Change::kNo;

  // ---- Blocking commands

  // Returns true if the client waits for something that may never happen. As in Redis, such a client is closed when it
  // half-closes its connection.
  [[nodiscard]] bool waits() const {
    return blocked_command != nullptr || (blocking.for_replicas && held(Hold::kBlocked));
  }
  // When the timeout of its newest request starts: now, unless the request was already blocked at an earlier leader.
  [[nodiscard]] std::uint64_t wait_began_us(std::uint64_t now_us) const {
    const ProxyLink* const link = proxy.link.get();
    const bool continues = link != nullptr && link->wait_began_us != 0 && link->wait_request == command_number;
    return continues ? link->wait_began_us : now_us;
  }
  // Returns true if the newest pending request is a logged command that blocks or may do so.
  [[nodiscard]] bool newest_request_may_block() const {
    return !pending.empty() && pending.back().kind == Pending::Kind::kWrite && pending.back().may_wait;
  }
  // Called when a read is answered. Does nothing unless that read had blocked.
  void end_blocked_read() {
    if (blocked_command == nullptr) return;
    blocked_command = nullptr;
    blocking.until_us = 0;
    release(Hold::kBlocked);
  }

  const commands::Command* blocked_command = nullptr;
  Blocking blocking;

  // ---- The connection state that CLIENT LIST shows (redis.io/commands/client-list). The host only reads it.

  [[nodiscard]] bool subscribed() const { return subscriptions != nullptr; }
  // Returns whether CLIENT CACHING was called, and resets that: it applies only to the next command or transaction.
  bool consume_caching() { return tracking != nullptr && std::exchange(tracking->caching, false); }
  // Returns the connection's memory, as ClientBudget, maxmemory-clients and CLIENT LIST's tot-mem count it.
  [[nodiscard]] std::size_t memory() const {
    constexpr std::size_t kPerPrefix = sizeof(std::string_view) + sizeof(SessionId);
    const std::size_t prefixes = tracking != nullptr ? tracking->prefixes.size() : 0;
    return sizeof(Session) + input.capacity() + arena.capacity() + output_.capacity() + output_at_host +
           transaction.commands.capacity() + withheld_bytes + pending.size() * sizeof(Pending) +
           watched.size() * 3 * sizeof(Watched) + budget.watched_bytes + prefixes * kPerPrefix + budget.name_bytes +
           parser.memory() + name.size() + options.library_name.size() + options.library_version.size();
  }

  std::uint32_t db = 0;
  bool authenticated = false;
  bool no_evict = false;
  bool monitor = false;
  bool redis_replica = false;  // SYNC or PSYNC was accepted
  Login login;
  ClientOptions options;
  std::string name;
  std::string user = "default";
  std::string_view last_command = "NULL";
  std::uint64_t connected_ms = 0;  // monotonic milliseconds
  std::uint64_t active_ms = 0;
  std::unique_ptr<Subscriptions> subscriptions;  // only while it listens to something
  std::unique_ptr<TrackingState> tracking;       // only while tracking is on

 private:
  std::uint64_t id_;
  ClientAddress address_;
  std::string output_;
  resp::Writer writer_;
  std::uint16_t holds_ = 0;
};

}  // namespace redraft::replica
